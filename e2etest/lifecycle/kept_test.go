package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/service"
)

// allKinds has an object of each kind, with fields that the earliest build knows.
const allKinds = `
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, labels: {on: lan}, annotations: {heraldlb.io/allow-release: "true"}}
spec: {addresses: [192.0.2.100-192.0.2.139, "2001:db8:1::1:0/120"], exclude: [192.0.2.130-192.0.2.139], serviceAllocation: {priority: 1}}
---
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: reserved, labels: {on: lan}, annotations: {heraldlb.io/allow-release: "true"}}
spec: {addresses: [192.0.2.192/28], autoAssign: false, avoidBuggyIPs: true, namespaceQuota: 5}
---
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: routed, annotations: {heraldlb.io/allow-release: "true"}}
spec: {addresses: [203.0.113.0/24, "2001:db8:9::/112"], autoAssign: false}
---
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: narrowed, labels: {on: lan}, annotations: {heraldlb.io/allow-release: "true"}}
spec: {addresses: [192.0.2.144/31], autoAssign: false}
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan}
spec: {ipAddressPoolSelectors: [{matchLabels: {on: lan}}], interfaces: [eth*], preferredNodeSelectors: [{weight: 10, preference: {matchLabels: {kubernetes.io/hostname: n2}}}]}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: routed}
spec: {ipAddressPools: [routed], peers: [router], communities: [site, "64512:100"], localPref: 150}
---
apiVersion: heraldlb.io/v1beta1
kind: Community
metadata: {name: names}
spec: {communities: [{name: site, value: "64512:300"}]}
---
apiVersion: heraldlb.io/v1beta1
kind: BFDProfile
metadata: {name: fast}
spec: {receiveInterval: 100, transmitInterval: 100, detectMultiplier: 5}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: router}
spec: {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, holdTime: 1m30s, connectTime: 2s, families: [IPv4, IPv6], gracefulRestart: {restartTime: 1m}}
`

// otherNamespace has the same application as the default one.
const otherNamespace = "kept"

// moves is a Service that requests another address while an earlier build runs, in a pool that then loses this address.
const moves = "moves"

// manyKinds are Services that ask for addresses in each way that an earlier build knows.
func manyKinds(commit string) (all []corev1.Service) {
	add := func(name string, annotations map[string]string, change func(*corev1.ServiceSpec)) {
		// Services that share an address need ports of their own.
		port := int32(7100 + len(all))
		svc := corev1.Service{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}, ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: annotations, Labels: map[string]string{"test": "kept"}}}
		svc.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "testapp"}, Ports: []corev1.ServicePort{{Port: port, TargetPort: intstr.FromInt32(app.StreamPort)}}}
		if change != nil {
			change(&svc.Spec)
		}
		all = append(all, svc)
	}
	dual, class := corev1.IPFamilyPolicyRequireDualStack, "heraldlb.io/herald"
	dualStack := func(s *corev1.ServiceSpec) { s.IPFamilyPolicy = &dual }
	local := func(s *corev1.ServiceSpec) { s.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal }
	add("plain", nil, nil)
	add("dual-stack", nil, dualStack)
	add("local", nil, local)
	add("classed", nil, func(s *corev1.ServiceSpec) { s.LoadBalancerClass = &class })
	add("field", nil, func(s *corev1.ServiceSpec) { s.LoadBalancerIP = "192.0.2.120" })
	add("annotation", map[string]string{"heraldlb.io/addresses": "192.0.2.121,2001:db8:1::1:21"}, dualStack)
	add("shares", map[string]string{"heraldlb.io/allow-shared-ip": "key", "heraldlb.io/addresses": "192.0.2.122"}, nil)
	add("shares-too", map[string]string{"heraldlb.io/allow-shared-ip": "key", "heraldlb.io/addresses": "192.0.2.122"}, nil)
	add("metallb-pool", map[string]string{"metallb.io/address-pool": "reserved"}, nil)
	add("metallb-address", map[string]string{"metallb.universe.tf/loadBalancerIPs": "192.0.2.200"}, nil)
	add("routed", map[string]string{"heraldlb.io/address-pool": "routed"}, dualStack)
	add("routed-local", map[string]string{"heraldlb.io/address-pool": "routed"}, local)
	add(moves, map[string]string{"heraldlb.io/address-pool": "narrowed"}, func(s *corev1.ServiceSpec) { s.LoadBalancerIP = "192.0.2.144" })
	addBoth := func(name, key, address string) {
		for _, namespace := range []string{metav1.NamespaceDefault, otherNamespace} {
			annotations := map[string]string{"heraldlb.io/allow-shared-ip": key, "heraldlb.io/allow-shared-namespaces": "*"}
			if address != "" {
				annotations["heraldlb.io/addresses"] = address
			}
			add(name+"-"+namespace, annotations, local)
			all[len(all)-1].Namespace = namespace
		}
	}
	addBoth("local-any", "any", "")
	if !strings.HasPrefix(commit, "dba37c9") { // which refuses this
		addBoth("local-same", "same", "192.0.2.123")
	}
	return all
}

// standing is what users see of the Services: their addresses, and those conditions that are True. Earlier builds have no condition Reachable.
func standing(ctx context.Context) (map[string]string, error) {
	list, err := kube.CoreV1().Services("").List(ctx, metav1.ListOptions{LabelSelector: "test=kept"})
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, svc := range list.Items {
		var conditions []string
		for _, c := range svc.Status.Conditions {
			if c.Status == metav1.ConditionTrue && c.Type != service.ConditionReachable {
				conditions = append(conditions, strings.TrimPrefix(c.Type, "heraldlb.io/"))
			}
		}
		slices.Sort(conditions)
		out[svc.Name] = addresses(&svc) + " " + strings.Join(conditions, " ")
	}
	return out, nil
}

// An upgrade, the way back and another upgrade take nothing away, whatever Services ask for and wherever the configuration is.
func TestNothingIsLostBetweenBuilds(t *testing.T) {
	t.Cleanup(func() { begin(t).kubectl("delete", "--ignore-not-found", "--wait", "namespace", otherNamespace) })
	begin(t).kubectl("create", "namespace", otherNamespace)
	if err := serveIn(t.Context(), otherNamespace); err != nil {
		t.Fatal(err)
	}
	for _, commit := range parts.EarlierBuilds {
		earlier := build(t, commit)
		t.Run(commit[:7]+" with objects", func(t *testing.T) {
			nothingIsLost(t, commit, earlier.Manifest, defaultManifest(), configureObjects, "Allocated", "Announced")
		})
		t.Run(commit[:7]+" with a ConfigMap", func(t *testing.T) { // speakers report only in objects
			nothingIsLost(t, commit, earlier.ConfigMap, filepath.Join(root, "manifests", "herald-configmap.yaml"), configureConfigMap, "Allocated")
		})
	}
}

func configureObjects(s *transcript, configuration string) { s.apply([]byte(configuration)) }

func configureConfigMap(s *transcript, configuration string) {
	s.t.Helper()
	s.apply(toJSON(s.t, corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Name: "herald-config", Namespace: install.Namespace},
		Data:       map[string]string{"configuration.yaml": configuration},
	}))
}

// apply applies objects. It uses no server-side apply, which may merge lists if their type in the CRD has changed since.
func (s *transcript) apply(objects []byte) {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "objects.yaml")
	if err := os.WriteFile(path, objects, 0o644); err != nil {
		s.t.Fatal(err)
	}
	s.kubectl("apply", "-f", path)
}

func toJSON(t *testing.T, object any) []byte {
	t.Helper()
	text, err := json.Marshal(object)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func nothingIsLost(t *testing.T, commit, before, after string, configure func(*transcript, string), conditions ...string) {
	without(t)
	services := manyKinds(commit)
	t.Cleanup(func() {
		s := begin(t)
		s.kubectl("delete", "--wait", "--all-namespaces", "service", "--selector", "test=kept")
		s.kubectl("delete", "--ignore-not-found", "-f", after)
		without(t)
	})
	s := begin(t)
	s.kubectl("apply", "--server-side", "-f", before)
	configure(s, allKinds)
	s.apply(toJSON(t, corev1.ServiceList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "List"}, Items: services}))
	s.running(parts.ImageTag)
	var had map[string]string
	wait.Within(s.t, patience, func(ctx context.Context) (err error) {
		had, err = standing(ctx)
		for name, is := range had {
			if !strings.HasSuffix(is, " "+strings.Join(conditions, " ")) {
				return fmt.Errorf("service %s: %s, want %v", name, is, conditions)
			}
		}
		return err
	})
	s.say("%d Services have addresses", len(had))
	held := s.hold(services, had)

	s.change("upgrade", after, "dev", had)
	s.change("way back", before, parts.ImageTag, had)
	s.unbroken(moves, held[moves])
	delete(held, moves)
	s.kubectl("patch", "service", moves, "--patch", `{"spec":{"loadBalancerIP":"192.0.2.145"}}`)
	had[moves] = strings.Replace(had[moves], "192.0.2.144", "192.0.2.145", 1)
	s.keep("request for another address", had)
	configure(s, strings.Replace(allKinds, "192.0.2.144/31", "192.0.2.144/32", 1))
	s.keep("change of the pool", had)
	s.change("second upgrade", after, "dev", had)
	for name, h := range held {
		s.unbroken(name, h)
	}
}

// change applies the manifest of a build and sees that the Services keep what they had.
func (s *transcript) change(step, manifest, tag string, had map[string]string) {
	s.t.Helper()
	defer s.follow(had)()
	s.kubectl("apply", "--server-side", "-f", manifest)
	s.running(tag)
	s.keep(step, had)
}

// unbroken fails the test if a connection to a Service broke.
func (s *transcript) unbroken(service string, h *probe.Holder) {
	s.t.Helper()
	if r := h.Stop(); len(r.Breaks) > 0 {
		s.t.Errorf("%d of %d connections to %s broke, the first after %v with %v", len(r.Breaks), len(r.Connections), service, r.Breaks[0].At.Sub(s.start), r.Breaks[0].Err)
	}
}

// hold establishes connections to each Service.
func (s *transcript) hold(services []corev1.Service, had map[string]string) map[string]*probe.Holder {
	s.t.Helper()
	held := map[string]*probe.Holder{}
	for _, svc := range services {
		address, _, _ := strings.Cut(had[svc.Name], " ")
		host := "client"
		if strings.HasPrefix(address, "203.") {
			host = "remote"
			s.routed(netip.MustParseAddr(address))
		} else {
			s.owner(netip.MustParseAddr(address)) // speakers of the earliest build that start together can disagree for ten seconds
		}
		held[svc.Name] = s.holdAt(host, fmt.Sprintf("%s:%d", address, svc.Spec.Ports[0].Port))
	}
	return held
}

// holdAt establishes connections from a host to an address and port.
func (s *transcript) holdAt(host, at string) (h *probe.Holder) {
	s.t.Helper()
	wait.Within(s.t, patience, func(context.Context) (err error) {
		h, err = probe.Hold(s.t.Context(), probe.HoldConfig{Dial: cluster.Dialer(host), Address: at, Count: 3})
		return err
	})
	s.t.Cleanup(func() { h.Stop() })
	return h
}

// routed waits until the router has all nodes as next hops of an address. While it gets more, it moves connections to other nodes.
func (s *transcript) routed(a netip.Addr) {
	s.t.Helper()
	hops := s.nextHops(a)
	defer hops.Stop()
	wait.Within(s.t, patience, func(ctx context.Context) error {
		_, err := hops.Wait(ctx, func(now []netip.Addr) bool { return len(now) == nodes })
		return err
	})
}

// follow sees each change of the Services until the returned function is called, which fails the test when one had other addresses, if only
// for a moment.
func (s *transcript) follow(had map[string]string) (stop func()) {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	changes, err := kube.CoreV1().Services("").Watch(ctx, metav1.ListOptions{LabelSelector: "test=kept"})
	if err != nil {
		cancel()
		s.t.Fatal(err)
	}
	var others []string
	var following sync.WaitGroup
	following.Go(func() {
		for event := range changes.ResultChan() {
			svc, ok := event.Object.(*corev1.Service)
			if !ok {
				continue // the API server ends the watch
			}
			if now := addresses(svc); now == "" || !strings.HasPrefix(had[svc.Name], now+" ") {
				others = append(others, svc.Name+": "+now)
			}
		}
	})
	return func() {
		cancel()
		following.Wait()
		if len(others) > 0 {
			s.t.Errorf("Services had other addresses: %v", others)
		}
	}
}

func addresses(svc *corev1.Service) string {
	var all []string
	for _, in := range svc.Status.LoadBalancer.Ingress {
		all = append(all, in.IP)
	}
	return strings.Join(all, " ")
}

// settling is how long the Services have to stay as they are after a step.
const settling = 5 * time.Second

// keep waits until the Services are as they were, and sees them stay so.
func (s *transcript) keep(step string, had map[string]string) {
	s.t.Helper()
	same := time.Now()
	wait.Within(s.t, patience, func(ctx context.Context) error {
		now, err := standing(ctx)
		if err == nil && !maps.Equal(now, had) {
			same = time.Now()
			err = fmt.Errorf("after the %s the Services are %v, and were %v", step, now, had)
		}
		if err == nil && time.Since(same) < settling {
			err = fmt.Errorf("after the %s the Services have been as before for %v", step, time.Since(same))
		}
		return err
	})
	s.say("%s: all Services are as before", step)
}
