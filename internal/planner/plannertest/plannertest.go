// Package plannertest makes the objects that tests of decisions and of the speaker's loop begin with, and prints what comes of them.
package plannertest

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/service"
)

// Pool is a pool with these addresses.
func Pool(name string, addresses ...string) *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1beta1.IPAddressPoolSpec{Addresses: addresses}}
}

// Advertisement is an L2Advertisement.
func Advertisement(name string, spec v1beta1.L2AdvertisementSpec) *v1beta1.L2Advertisement {
	return &v1beta1.L2Advertisement{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}
}

// Config is a configuration without problems.
func Config(t interface{ Fatalf(string, ...any) }, pools []*v1beta1.IPAddressPool, advs ...*v1beta1.L2Advertisement) *config.Config {
	c, problems := config.New(config.Resources{Pools: pools, L2Advertisements: advs})
	if len(problems) > 0 {
		t.Fatalf("the test's configuration is bad: %v", problems)
	}
	return c
}

// On is an interface with these subnets on which both protocols work.
func On(name string, subnets ...string) network.Interface {
	i := network.Interface{Name: name, MAC: network.MAC{2, 0, 0, 0, 0, name[len(name)-1]}, ARP: true, NDP: true}
	for _, s := range subnets {
		i.Subnets = append(i.Subnets, netip.MustParsePrefix(s))
	}
	return i
}

// Alive is a member whose gossip goes by the first of its interfaces.
func Alive(node string, interfaces ...network.Interface) network.Member {
	m := network.Member{Node: node, Health: network.Health{Interfaces: interfaces}}
	if len(interfaces) > 0 && len(interfaces[0].Subnets) > 0 {
		m.Addr = netip.AddrPortFrom(interfaces[0].Subnets[0].Addr().Next(), 7947)
	}
	return m
}

// Key is the name of a Service of these tests.
func Key(name string) types.NamespacedName {
	return types.NamespacedName{Namespace: "web", Name: name}
}

// Node is a Node with these internal addresses.
func Node(name string, ips ...string) *corev1.Node {
	n := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{corev1.LabelHostname: name}},
		Status:     corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}
	for _, ip := range ips {
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: ip})
	}
	return n
}

// Service is a Service that Herald gave addresses from pool "lan".
func Service(name string, policy corev1.ServiceExternalTrafficPolicy, ips ...string) *corev1.Service {
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: name, Annotations: map[string]string{service.AnnotationPool: "lan"}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, ExternalTrafficPolicy: policy, Selector: map[string]string{"app": name}},
	}
	for _, ip := range ips {
		s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
	}
	return s
}

// Endpoint is an endpoint on a node, or on none when that is empty.
func Endpoint(node string, ready, serving *bool) discoveryv1.Endpoint {
	e := discoveryv1.Endpoint{Conditions: discoveryv1.EndpointConditions{Ready: ready, Serving: serving}}
	if node != "" {
		e.NodeName = &node
	}
	return e
}

// Slice is an EndpointSlice that Kubernetes' controller writes for a Service.
func Slice(name, svc string, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: name,
			Labels: map[string]string{discoveryv1.LabelServiceName: svc, discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"}},
		AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints:   endpoints,
	}
}

// ParseConfig reads documents "Kind name {spec}", the first being the oldest.
func ParseConfig(t testing.TB, lines ...string) *config.Config {
	t.Helper()
	var b strings.Builder
	for i, l := range lines {
		f := strings.SplitN(l, " ", 3)
		created := time.Date(2026, 1, 1, 0, 0, i, 0, time.UTC).Format(time.RFC3339)
		fmt.Fprintf(&b, "---\napiVersion: heraldlb.io/v1beta1\nkind: %s\nmetadata: {name: %s, creationTimestamp: %q}\nspec: %s\n", f[0], f[1], created, f[2])
	}
	r, problems := config.Parse("cm", map[string]string{"config": b.String()})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	c, problems := config.New(r)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	return c
}

// Routes prints changes, as "prefix: peers attributes", sorted.
func Routes(changed map[netip.Prefix][]network.Route) []string {
	var out []string
	for prefix, routes := range changed {
		line := prefix.String() + ":"
		for _, r := range routes {
			line += " " + strings.Join(r.Peers, "+")
			if r.Peers == nil {
				line += "all"
			}
			if r.LocalPref.Set {
				line += fmt.Sprintf(" pref=%d", r.LocalPref.Value)
			}
			if len(r.Communities.Standard) > 0 {
				line += fmt.Sprintf(" communities=%v", r.Communities.Standard)
			}
		}
		out = append(out, line)
	}
	slices.Sort(out)
	return out
}

// Announcements prints announcements, as "web/shop Owner L2 eth0".
func Announcements(announcements []v1beta1.Announcement) string {
	var out []string
	for _, a := range announcements {
		words := []string{a.Namespace + "/" + a.Name, string(a.Role), string(a.Protocol), strings.Join(a.Interfaces, "+"), strings.Join(a.Peers, "+"), a.Reason, a.Message}
		out = append(out, strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " "))
	}
	return strings.Join(out, ", ")
}
