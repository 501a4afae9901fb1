package report

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/service"
)

// unserved is a cluster with the pool lan, a node, and the Service web, which gets no address. The Service first is older.
type unserved struct {
	controller.Cluster
	pools []*v1beta1.IPAddressPool
}

func (u *unserved) pool() *v1beta1.IPAddressPoolSpec { return &u.pools[0].Spec }
func (u *unserved) web() *corev1.Service             { return &u.Services[0] }
func (u *unserved) first() *corev1.Service           { return &u.Services[1] }
func (u *unserved) request(annotation, value string) { u.web().Annotations[annotation] = value }
func (u *unserved) addFirst()                        { u.Services = append(u.Services, loadBalancer("first")) }
func (u *unserved) deleteFirst()                     { u.Services = u.Services[:1] }
func (u *unserved) addPool(name string, entry ...string) {
	u.pools = append(u.pools, poolOf(name, entry...))
}

func (u *unserved) useDHCP() {
	*u.pool() = v1beta1.IPAddressPoolSpec{DHCP: &v1beta1.PoolDHCP{MaxLeases: new(int32(1))}}
}

func (u *unserved) useNodes(ports ...string) {
	*u.pool() = v1beta1.IPAddressPoolSpec{Nodes: &v1beta1.PoolNodes{Ports: ports}}
	u.Nodes[0].Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
}

func (u *unserved) requestNewPool() {
	u.addPool("new", "198.51.100.1", "2001:db8::1")
	u.request(service.AnnotationAddressPool, "new")
}

// requests returns a function that sets an annotation of the Service web.
func requests(annotation, value string) func(*unserved) {
	return func(u *unserved) { u.request(annotation, value) }
}

// remedy returns what heraldctl status advises if the Service web is refused for a reason.
func (u *unserved) remedy(reason string) string {
	web := u.web().DeepCopy()
	web.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionFalse, Reason: reason}}
	s := &Snapshot{Resources: config.Resources{Pools: u.pools}, Services: []corev1.Service{*web}}
	st := state(s)
	return keep(findings(s, &st), func(f Finding) bool { return f.Service() != "" && f.Reason == reason })[0].Remedy
}

func loadBalancer(name string) corev1.Service {
	svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Annotations: map[string]string{}}}
	svc.CreationTimestamp = metav1.NewTime(now)
	if name == "first" {
		svc.CreationTimestamp = metav1.NewTime(now.AddDate(0, 0, -1))
	}
	svc.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}, Ports: []corev1.ServicePort{{Port: 80, Protocol: corev1.ProtocolTCP}}}
	return svc
}

func poolOf(name string, entries ...string) *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1beta1.IPAddressPoolSpec{Addresses: entries}}
}

// refusal returns why a controller gives the Service web no address.
func (u *unserved) refusal() string {
	r := config.Resources{Pools: u.pools}
	cfg, _ := config.New(r)
	leases, why := controller.NewSurvey("", cfg, r, u.Cluster).Holding(types.NamespacedName{Namespace: "default", Name: "web"})
	if why != nil && why.Reason == ipam.WaitingForDHCP { // it has placed its order
		return ""
	}
	if why != nil {
		return string(why.Reason)
	}
	if len(leases) == 0 {
		return "no reason"
	}
	return ""
}

// Each clause of the remedies is followed to the letter, and nothing else is done.
func TestServicesGetAnAddressWhenUsersFollowTheAdvice(t *testing.T) {
	type advice map[string]func(*unserved)
	no, yes, one, two := false, true, int32(1), int32(2)
	onlyFor := func(namespace string) *v1beta1.ServiceAllocation {
		return &v1beta1.ServiceAllocation{Namespaces: []string{namespace}}
	}
	cases := map[string]struct {
		because func(*unserved)
		advice
	}{
		"NoPools": {func(u *unserved) { u.pools[0] = poolOf("lan", "192.0.2.300") }, advice{
			"create an IPAddressPool":          func(u *unserved) { u.addPool("new", "198.51.100.1") },
			"or fix one that is not accepted:": func(u *unserved) { u.pool().Addresses = []string{"192.0.2.30"} },
		}},
		"NoEligiblePool": {func(u *unserved) { u.pool().AutoAssign, u.pool().ServiceAllocation = &no, nil }, advice{
			"request a pool with the annotation " + service.AnnotationAddressPool: func(u *unserved) { u.request(service.AnnotationAddressPool, "lan") },
			"or change serviceAllocation or autoAssign of a pool":                 func(u *unserved) { u.pool().AutoAssign = &yes },
		}},
		"FamilyUnavailable": {func(u *unserved) { u.web().Spec.IPFamilies[0] = corev1.IPv6Protocol }, advice{
			"add addresses of this family to a pool":   func(u *unserved) { u.pool().Addresses = append(u.pool().Addresses, "2001:db8::1") },
			"or change spec.ipFamilies of the Service": func(u *unserved) { u.web().Spec.IPFamilies[0] = corev1.IPv4Protocol },
		}},
		"PrefixUnknown": {func(u *unserved) {
			u.web().Spec.IPFamilies[0] = corev1.IPv6Protocol
			u.pool().Addresses, u.pool().PrefixWithin = []string{"::1:0/112"}, "fd00::/8"
			u.Nodes[0].Status.Addresses = append(u.Nodes[0].Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "2001:db8:1::11"})
		}, advice{
			"check the IPv6 addresses of the nodes": func(u *unserved) { u.Nodes[0].Status.Addresses[1].Address = "fd00:1::11" },
			"and spec.prefixWithin of the pool":     func(u *unserved) { u.pool().PrefixWithin = "2001:db8::/32" },
		}},
		"PoolExhausted": {(*unserved).addFirst, advice{
			"add addresses to a pool":    func(u *unserved) { u.pool().Addresses = append(u.pool().Addresses, "192.0.2.31") },
			"or delete unused Services:": (*unserved).deleteFirst,
		}},
		"QuotaExceeded": {func(u *unserved) {
			u.pool().Addresses, u.pool().NamespaceQuota = []string{"192.0.2.30/31"}, &one
			u.addFirst()
		}, advice{
			"raise spec.namespaceQuota of the pool": func(u *unserved) { u.pool().NamespaceQuota = &two },
			"or delete Services of this namespace":  (*unserved).deleteFirst,
		}},
		"PoolDraining": {func(u *unserved) { u.pool().Drain = true }, advice{
			"set spec.drain: false on the pool": func(u *unserved) { u.pool().Drain = false },
			"or add another pool":               func(u *unserved) { u.addPool("new", "198.51.100.1") },
		}},
		"PoolNotFound": {func(u *unserved) { u.request(service.AnnotationAddressPool, "new") }, advice{
			"create the pool": func(u *unserved) { u.addPool("new", "198.51.100.1") },
			"or request another one with the annotation " + service.AnnotationAddressPool: func(u *unserved) { u.request(service.AnnotationAddressPool, "lan") },
		}},
		"PoolNotAccepted": {func(u *unserved) {
			u.addPool("new", "192.0.2.300")
			u.request(service.AnnotationAddressPool, "new")
		}, advice{
			"check why the pool is not accepted:": func(u *unserved) { u.pools[1].Spec.Addresses[0] = "198.51.100.1" },
		}},
		"PoolNotAllowed": {func(u *unserved) {
			u.addPool("theirs", "198.51.100.1")
			u.pools[1].Spec.ServiceAllocation = onlyFor("another")
			u.request(service.AnnotationAddressPool, "theirs")
		}, advice{
			"request another pool":                        func(u *unserved) { u.request(service.AnnotationAddressPool, "lan") },
			"or change the serviceAllocation of this one": func(u *unserved) { u.pools[1].Spec.ServiceAllocation = onlyFor("default") },
		}},
		"AddressOutsidePool": {func(u *unserved) { u.request(service.AnnotationAddresses, "198.51.100.1") }, advice{
			"request an address of a pool:": func(u *unserved) { u.request(service.AnnotationAddresses, "192.0.2.30") },
		}},
		"AddressInUse": {func(u *unserved) {
			u.pool().Addresses = []string{"192.0.2.30/31"}
			u.addFirst()
			u.first().Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.30"}}
			u.request(service.AnnotationAddresses, "192.0.2.30")
		}, advice{
			"request another address":          func(u *unserved) { u.request(service.AnnotationAddresses, "192.0.2.31") },
			"or find the Service that has it:": (*unserved).deleteFirst,
		}},
		"AddressUsed": {func(u *unserved) {
			u.pool().Addresses = []string{"192.0.2.10", "192.0.2.30"}
			u.request(service.AnnotationAddresses, "192.0.2.10")
		}, advice{
			"request another address":                   func(u *unserved) { u.request(service.AnnotationAddresses, "192.0.2.30") },
			"or change the address of its current user": func(u *unserved) { u.Nodes[0].Status.Addresses[0].Address = "192.0.2.11" },
		}},
		"WaitingForNodes": {func(u *unserved) {
			u.useNodes("80")
			u.Speakers = []v1beta1.Speaker{{ObjectMeta: u.Nodes[0].ObjectMeta}}
		}, advice{
			"start the speakers, or upgrade them": func(u *unserved) { u.Speakers[0].Status.ServiceProxy = v1beta1.ProxyOther },
		}},
		"ServedByOther": {func(u *unserved) {
			u.web().Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.1"}}
		}, advice{
			"clear its address:": func(u *unserved) { u.web().Status.LoadBalancer.Ingress = nil },
		}},
		"SharingConflict": {func(u *unserved) {
			u.pool().Addresses = []string{"192.0.2.30/31"}
			u.addFirst()
			for i := range u.Services {
				u.Services[i].Annotations = map[string]string{service.AnnotationAllowSharedIP: "key", service.AnnotationAddresses: "192.0.2.30"}
			}
		}, advice{
			"change what the message names in one of the two Services": func(u *unserved) { u.first().Spec.Ports[0].Port = 81 },
			"or request another address for it":                        func(u *unserved) { u.request(service.AnnotationAddresses, "192.0.2.31") },
		}},
		"PoolExhausted with DHCP": {func(u *unserved) { u.useDHCP(); u.addFirst() }, advice{
			"raise spec.dhcp.maxLeases":  func(u *unserved) { u.pool().DHCP.MaxLeases = &two },
			"or delete unused Services:": (*unserved).deleteFirst,
		}},
		"FamilyUnavailable with DHCP": {func(u *unserved) { u.useDHCP(); u.web().Spec.IPFamilies[0] = corev1.IPv6Protocol }, advice{
			"use a pool that lists IPv6 addresses": (*unserved).requestNewPool,
			"or change spec.ipFamilies":            func(u *unserved) { u.web().Spec.IPFamilies[0] = corev1.IPv4Protocol },
		}},
		"AddressOutsidePool with DHCP": {func(u *unserved) { u.useDHCP(); u.web().Spec.LoadBalancerIP = "0.0.0.0" }, advice{
			"remove the requested address": func(u *unserved) { u.web().Spec.LoadBalancerIP = "" },
		}},
		"AddressOutsidePool with nodes": {func(u *unserved) { u.useNodes("80"); u.web().Spec.LoadBalancerIP = "192.0.2.10" }, advice{
			"remove the requested address": func(u *unserved) { u.web().Spec.LoadBalancerIP = "" },
		}},
		"PortNotAllowed": {func(u *unserved) { u.useNodes("81") }, advice{
			"use another port":           func(u *unserved) { u.web().Spec.Ports[0].Port = 81 },
			"or request another pool":    (*unserved).requestNewPool,
			"add it to spec.nodes.ports": func(u *unserved) { u.useNodes("80", "81") },
		}},
		"PortInUse": {func(u *unserved) { u.useNodes("80", "81"); u.addFirst() }, advice{
			"use another port":        func(u *unserved) { u.web().Spec.Ports[0].Port = 81 },
			"or request another pool": (*unserved).requestNewPool,
		}},
		"NoNodes": {func(u *unserved) {
			u.useNodes("80")
			u.pool().Nodes.Selectors = []metav1.LabelSelector{{MatchLabels: map[string]string{"edge": "true"}}}
		}, advice{
			"correct spec.nodes.selectors": func(u *unserved) { u.pool().Nodes.Selectors = nil },
			"or label a node":              func(u *unserved) { u.Nodes[0].Labels = map[string]string{"edge": "true"} },
		}},
		"ProxyUsesIPVS": {func(u *unserved) {
			u.useNodes("80")
			u.Speakers = []v1beta1.Speaker{{ObjectMeta: u.Nodes[0].ObjectMeta}}
			u.Speakers[0].Status.ServiceProxy = v1beta1.ProxyIPVS
		}, advice{
			"use another pool":                  (*unserved).requestNewPool,
			"or run kube-proxy in another mode": func(u *unserved) { u.Speakers[0].Status.ServiceProxy = v1beta1.ProxyOther },
		}},
		"InvalidAddress": {requests(service.AnnotationAddresses, "192.0.2.30/32"), advice{
			"write it like 192.0.2.10": requests(service.AnnotationAddresses, "192.0.2.30"),
		}},
		"TooManyAddresses": {func(u *unserved) {
			u.pool().Addresses = []string{"192.0.2.32/27"}
			u.request(service.AnnotationAddressPool, "lan"+strings.Repeat(",lan", 16))
		}, advice{
			"request at most 16": requests(service.AnnotationAddressPool, "lan"+strings.Repeat(",lan", 15)),
		}},
		"ConflictingAddresses": {func(u *unserved) {
			u.request(service.AnnotationAddresses, "192.0.2.30")
			u.web().Spec.LoadBalancerIP = "192.0.2.31"
		}, advice{
			"keep only one request": func(u *unserved) { u.web().Spec.LoadBalancerIP = "" },
		}},
		"FamilyMismatch": {func(u *unserved) {
			u.addPool("new", "2001:db8::1")
			u.request(service.AnnotationAddresses, "2001:db8::1")
		}, advice{
			"request an address of the Service's family": requests(service.AnnotationAddresses, "192.0.2.30"),
			"or change its spec.ipFamilies":              func(u *unserved) { u.web().Spec.IPFamilies[0] = corev1.IPv6Protocol },
		}},
		"InvalidPool": {requests(service.AnnotationAddressPool, "my lan"), advice{
			"name an existing pool": requests(service.AnnotationAddressPool, "lan"),
		}},
		"InvalidNamespace": {func(u *unserved) {
			u.request(service.AnnotationAllowSharedIP, "key")
			u.request(service.AnnotationAllowSharedNamespaces, "a b")
		}, advice{
			"write names with commas": requests(service.AnnotationAllowSharedNamespaces, "a,b"),
			"or *":                    requests(service.AnnotationAllowSharedNamespaces, "*"),
		}},
	}
	for name, c := range cases {
		reason, _, _ := strings.Cut(name, " ")
		for clause, follow := range c.advice {
			u := &unserved{pools: []*v1beta1.IPAddressPool{poolOf("lan", "192.0.2.30")}}
			u.Services = []corev1.Service{loadBalancer("web")}
			u.Nodes = []corev1.Node{{ObjectMeta: metav1.ObjectMeta{Name: "n1"}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.10"}}}}}
			c.because(u)
			if got := u.refusal(); got != reason {
				t.Errorf("%s: the Service is refused because of %q", reason, got)
				continue
			}
			if remedy := u.remedy(reason); !strings.Contains(remedy, clause) {
				t.Errorf("%s: the advice %q does not say %q", reason, remedy, clause)
			}
			if follow(u); u.refusal() != "" {
				t.Errorf("%s: after the advice %q, the Service is refused because of %s", reason, clause, u.refusal())
			}
		}
	}
}
