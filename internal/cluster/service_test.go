package cluster

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/service"
)

// read is a Service with its EndpointSlices.
func read(svc *corev1.Service, observes bool, slices ...*discoveryv1.EndpointSlice) Service {
	var endpoints []Endpoints
	for _, s := range slices {
		endpoints = append(endpoints, EndpointsOf(s, "n1"))
	}
	return ServiceOf(svc, observes).With(endpoints)
}

func TestNodesThatCanServeAService(t *testing.T) {
	yes, no := new(bool), new(bool)
	*yes = true
	ready := func(node string) discoveryv1.Endpoint { return endpoint(node, yes, yes) }
	terminating := func(node string) discoveryv1.Endpoint {
		e := endpoint(node, no, nil)
		e.Conditions.Terminating = yes
		return e
	}
	down := func(node string) discoveryv1.Endpoint { return endpoint(node, no, no) }
	for _, tc := range []struct {
		name           string
		endpoints      []discoveryv1.Endpoint
		cluster, local string // nodes of n1, n2 that can serve under each policy
	}{
		{"without endpoint no node can serve it", nil, "[]", "[]"},
		{"a ready endpoint serves all nodes, and its own under Local", []discoveryv1.Endpoint{ready("n1"), down("n2")}, "[n1 n2]", "[n1]"},
		{"an endpoint that is not ready serves no traffic", []discoveryv1.Endpoint{down("n1")}, "[]", "[]"},
		{"even if its condition serving is true", []discoveryv1.Endpoint{endpoint("n1", no, yes)}, "[]", "[]"},
		{"a condition that is not set means ready", []discoveryv1.Endpoint{endpoint("n2", nil, nil)}, "[n1 n2]", "[n2]"},
		{"one that terminates serves when none is ready", []discoveryv1.Endpoint{terminating("n2"), down("n1")}, "[n1 n2]", "[n2 ends]"},
		{"and on its node under Local when one is elsewhere", []discoveryv1.Endpoint{terminating("n2"), ready("n1")}, "[n1 n2]", "[n1 n2 ends]"},
		{"but not beside a ready one there", []discoveryv1.Endpoint{terminating("n2"), ready("n2")}, "[n1 n2]", "[n2]"},
		{"an endpoint without a node chooses none", []discoveryv1.Endpoint{ready("")}, "[n1 n2]", "[n1 n2]"},
		{"unless another one does", []discoveryv1.Endpoint{ready(""), ready("n1")}, "[n1 n2]", "[n1]"},
		{"nor does it serve when it is not ready", []discoveryv1.Endpoint{down("")}, "[]", "[]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for policy, want := range map[corev1.ServiceExternalTrafficPolicy]string{
				corev1.ServiceExternalTrafficPolicyCluster: tc.cluster,
				corev1.ServiceExternalTrafficPolicyLocal:   tc.local,
			} {
				// The endpoints are spread over two slices, as those of a large or dual-stack Service are.
				half := len(tc.endpoints) / 2
				c := read(lbService("shop", policy, "192.0.2.100"), false,
					slice("a", "shop", tc.endpoints[:half]...), slice("b", "shop", tc.endpoints[half:]...))
				got := map[string]bool{}
				for _, n := range []string{"n1", "n2"} {
					switch {
					case c.IPv4.endsOn(n):
						got[n+" ends"] = true
					case c.IPv4.ServedBy(n):
						got[n] = true
					}
				}
				if s := fmt.Sprint(slices.Sorted(maps.Keys(got))); s != want {
					t.Errorf("%s: %s can serve, want %s", policy, s, want)
				}
			}
		})
	}
}

// kube-proxy forwards IPv6 only to IPv6 endpoints.
func TestEachFamilyIsServedByItsOwnEndpoints(t *testing.T) {
	v4, v6 := slice("a", "shop", endpoint("n1", nil, nil)), slice("b", "shop", endpoint("n2", nil, nil))
	v6.AddressType = discoveryv1.AddressTypeIPv6
	c := read(lbService("shop", corev1.ServiceExternalTrafficPolicyLocal, "192.0.2.100", "2001:db8::100"), false, v4, v6)
	for addr, want := range map[string]string{"192.0.2.100": "n1", "2001:db8::100": "n2"} {
		for _, n := range []string{"n1", "n2"} {
			if serves := c.Of(netip.MustParseAddr(addr)).ServedBy(n); serves != (n == want) {
				t.Errorf("%s serves %s: %v", n, addr, serves)
			}
		}
	}
}

func TestPortsThatOtherNodesTry(t *testing.T) {
	admit := func(clients ...string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = clients }
	}
	for _, c := range []struct {
		name string
		edit func(*corev1.Service)
		want []uint16
	}{
		{"the TCP ports", func(*corev1.Service) {}, []uint16{80, 443}},
		{"none, as its owner wants", func(s *corev1.Service) { s.Annotations[service.AnnotationTry] = "false" }, nil},
		{"none, because it admits no nodes", admit("203.0.113.0/24"), nil},
		{"the same if it admits nodes", admit("203.0.113.0/24", " 192.0.2.0/24"), []uint16{80, 443}},
	} {
		svc := lbService("shop", corev1.ServiceExternalTrafficPolicyCluster, "192.0.2.100")
		svc.Spec.Ports = []corev1.ServicePort{{Port: 53, Protocol: corev1.ProtocolUDP}, {Port: 80, Protocol: corev1.ProtocolTCP}, {Port: 443}}
		c.edit(svc)
		if got := read(svc, false).PortsFor(netip.MustParseAddr("192.0.2.11")); !slices.Equal(got, c.want) {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

// In a large cluster, the addresses of all pods would need much memory.
func TestSpeakerOnlyKnowsThePodsOfItsNode(t *testing.T) {
	here, elsewhere, outside := endpoint("n1", new(bool), nil), endpoint("n2", nil, nil), endpoint("", nil, nil)
	here.Addresses, elsewhere.Addresses, outside.Addresses = []string{"10.244.1.2"}, []string{"10.244.2.2"}, []string{"198.51.100.1"}
	c := read(lbService("shop", corev1.ServiceExternalTrafficPolicyCluster, "192.0.2.100"), false, slice("a", "shop", here, elsewhere, outside))
	if got := fmt.Sprint(c.Pods); got != "map[10.244.1.2:n1]" {
		t.Errorf("n1 knows %s", got)
	}
}

func TestUDPSocketsOfPods(t *testing.T) {
	svc := lbService("pbx", corev1.ServiceExternalTrafficPolicyLocal, "192.0.2.100")
	svc.Spec.Ports = []corev1.ServicePort{{Name: "sip", Port: 5060, Protocol: corev1.ProtocolUDP}, {Name: "old", Port: 6060, Protocol: corev1.ProtocolUDP},
		{Name: "web", Port: 80, Protocol: corev1.ProtocolTCP}, {Name: "rtp", Port: 7078, Protocol: corev1.ProtocolUDP}}
	here, elsewhere := endpoint("n1", nil, nil), endpoint("n2", nil, nil)
	here.Addresses, elsewhere.Addresses = []string{"10.244.1.2"}, []string{"10.244.2.2"}
	starting := endpoint("n1", new(bool), nil)
	starting.Addresses = []string{"10.244.1.3"}
	here.Addresses = append(here.Addresses, "10.244.1.4") // kube-proxy ignores it
	s := slice("a", "pbx", starting, here, elsewhere)
	for _, p := range []struct {
		name     string
		target   int32
		protocol corev1.Protocol
	}{{"sip", 15060, corev1.ProtocolUDP}, {"old", 15060, corev1.ProtocolUDP}, {"web", 8080, corev1.ProtocolTCP}, {"rtp", 7078, corev1.ProtocolUDP}} {
		s.Ports = append(s.Ports, discoveryv1.EndpointPort{Name: &p.name, Port: &p.target, Protocol: &p.protocol})
	}
	if got := fmt.Sprint(read(svc, false, s).Servers); got != "map[10.244.1.2:7078:7078 10.244.1.2:15060:5060]" {
		t.Errorf("n1 knows %s", got)
	}
}

// Users can write EndpointSlices with the addresses of any pods. Otherwise, a Service with the egress policy Required could cut off these pods.
func TestPodsOfAServiceAreThoseThatItSelects(t *testing.T) {
	here := endpoint("n1", nil, nil)
	here.Addresses = []string{"10.244.1.2"}
	for name, edit := range map[string]func(*corev1.Service, *discoveryv1.EndpointSlice){
		"a user has written the slice": func(_ *corev1.Service, s *discoveryv1.EndpointSlice) { delete(s.Labels, discoveryv1.LabelManagedBy) },
		"the Service selects no pods":  func(svc *corev1.Service, _ *discoveryv1.EndpointSlice) { svc.Spec.Selector = nil },
		"a finalizer keeps the slice from being corrected": func(_ *corev1.Service, s *discoveryv1.EndpointSlice) {
			s.DeletionTimestamp, s.Finalizers = &metav1.Time{}, []string{"example.com/stay"}
		},
		"it is a copy of a user's Endpoints": func(_ *corev1.Service, s *discoveryv1.EndpointSlice) {
			s.Labels[discoveryv1.LabelManagedBy] = "endpointslicemirroring-controller.k8s.io"
		},
	} {
		svc, written := lbService("shop", corev1.ServiceExternalTrafficPolicyCluster, "192.0.2.100"), slice("a", "shop", here)
		edit(svc, written)
		c := read(svc, false, written)
		if len(c.Pods) > 0 || !c.IPv4.HasEndpoint() {
			t.Errorf("%s: its pods are %v, and it has endpoints: %v", name, c.Pods, c.IPv4.HasEndpoint())
		}
	}
}

// Cilium's gateways are Services without a selector, of which some versions write no EndpointSlice.
func TestServiceWithoutEndpointSlicesFitsAnyNode(t *testing.T) {
	for _, policy := range []corev1.ServiceExternalTrafficPolicy{corev1.ServiceExternalTrafficPolicyCluster, corev1.ServiceExternalTrafficPolicyLocal} {
		svc := lbService("gateway", policy, "192.0.2.100")
		svc.Spec.Selector = nil
		if c := read(svc, false); !c.IPv4.ServedBy("n1") || !c.IPv4.ServedBy("n2") {
			t.Errorf("%s: it is not announced: %+v", policy, c)
		}
		if c := read(svc, false, slice("a", "gateway")); c.IPv4.HasEndpoint() {
			t.Errorf("%s: its EndpointSlice has no endpoint, and it is announced: %+v", policy, c)
		}
		svc.Spec.Selector = map[string]string{"app": "gateway"}
		if c := read(svc, false); c.IPv4.HasEndpoint() {
			t.Errorf("%s: its pods are not there yet, and it is announced: %+v", policy, c)
		}
	}
}

func TestForeignAddressIsNotAnnounced(t *testing.T) {
	svc := lbService("shop", corev1.ServiceExternalTrafficPolicyCluster, "192.0.2.100")
	svc.Annotations = nil
	if c := read(svc, false); len(c.Held) != 0 {
		t.Errorf("it adds %v", c.Held)
	}
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.100 from pool lan"}}
	if c := read(svc, false); len(c.Held) != 1 {
		t.Errorf("with the condition it adds %v", c.Held)
	}
}

func TestOnlyWhatHeraldGaveIsAnnounced(t *testing.T) {
	ready := slice("a", "shop", endpoint("n1", nil, nil))
	for _, c := range []struct {
		name     string
		edit     func(*corev1.Service)
		observes bool
		want     string
	}{
		{"what Herald gave", func(s *corev1.Service) { s.Annotations[service.AnnotationAllocated] = "192.0.2.1,192.0.2.2" }, false, "[192.0.2.1 192.0.2.2]"},
		{"not what another client added", func(s *corev1.Service) { s.Annotations[service.AnnotationAllocated] = "192.0.2.2" }, false, "[192.0.2.2]"},
		{"not what another client wrote in its place", func(s *corev1.Service) { s.Annotations[service.AnnotationAllocated] = "192.0.2.100" }, false, "[]"},
		{"what an older release gave, which lists no addresses", func(*corev1.Service) {}, false, "[192.0.2.1 192.0.2.2]"},
		{"what Herald gave, even if its annotations were removed", func(s *corev1.Service) {
			s.Annotations = nil
			s.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.1 and 192.0.2.2 from pool lan"}}
		}, false, "[192.0.2.1 192.0.2.2]"},
		{"not what another client wrote in place of what an older release gave", func(s *corev1.Service) {
			s.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.10 and 192.0.2.2 from pool lan"}}
		}, false, "[192.0.2.2]"},
		{"what Herald gave, though Git has an old record of it", func(s *corev1.Service) {
			s.Annotations = map[string]string{service.AnnotationPool: "old", service.AnnotationAllocated: "192.0.2.170"}
			s.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.1 and 192.0.2.2 from pool lan"}}
		}, false, "[192.0.2.1 192.0.2.2]"},
		{"not what Herald left to another load balancer", func(s *corev1.Service) {
			s.Annotations = nil
			s.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionFalse, Reason: "ServedByOther"}}
		}, false, "[]"},
		{"not what another load balancer wrote, though Git has Herald's annotation", func(s *corev1.Service) {
			s.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "helm"}, {Subresource: "status", Manager: "another-load-balancer"}}
		}, false, "[]"},
		{"all, by a speaker that only observes", func(s *corev1.Service) { s.Annotations = nil }, true, "[192.0.2.1 192.0.2.2]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			svc := lbService("shop", corev1.ServiceExternalTrafficPolicyCluster, "192.0.2.1", "192.0.2.2")
			c.edit(svc)
			if got := fmt.Sprint(read(svc, c.observes, ready).addrs()); got != c.want {
				t.Errorf("it announces %s, want %s", got, c.want)
			}
		})
	}
}

func TestHintsSayWhetherANodeUsesOnlyItsOwnPods(t *testing.T) {
	const mode, deprecated = corev1.AnnotationTopologyMode, corev1.DeprecatedAnnotationTopologyAwareHints
	pod := func(node string, ready bool, hints ...string) discoveryv1.Endpoint {
		e := endpoint(node, &ready, &ready)
		e.Hints = &discoveryv1.EndpointHints{}
		for _, name := range hints {
			e.Hints.ForNodes = append(e.Hints.ForNodes, discoveryv1.ForNode{Name: name})
		}
		return e
	}
	type pods = []discoveryv1.Endpoint
	hinted, plain := pods{pod("n1", true, "n1"), pod("n2", true, "n2")}, pods{pod("n1", true), pod("n2", true)}
	for _, c := range []struct {
		story       string
		pods        pods
		annotations map[string]string
		byHand      bool // the Service has no selector
		now, soon   bool
	}{
		{story: "all pods have hints", pods: hinted, now: true, soon: true},
		{story: "a pod that is not ready needs none", pods: append(pods{pod("n3", false)}, hinted...), now: true, soon: true},
		{story: "Kubernetes has not written them yet", pods: plain, soon: true},
		{story: "no pod is ready", pods: pods{pod("n1", false)}, soon: true},
		{story: "an annotation prevents them", pods: plain, annotations: map[string]string{mode: "Auto"}},
		{story: "so does its predecessor", pods: plain, annotations: map[string]string{deprecated: "auto"}},
		{story: "which has precedence", pods: plain, annotations: map[string]string{deprecated: "Disabled", mode: "Auto"}, soon: true},
		{story: "they are not removed yet", pods: hinted, annotations: map[string]string{mode: "Auto"}, now: true, soon: true},
		{story: "a user writes endpoints with hints", pods: hinted, byHand: true, now: true, soon: true},
		{story: "one of them has none", pods: append(pods{pod("n3", true)}, hinted...), byHand: true},
		{story: "one of them is for another node", pods: pods{pod("n1", true, "n1", "n2"), pod("n2", true, "n2")}, byHand: true},
	} {
		svc := lbService("shop", corev1.ServiceExternalTrafficPolicyCluster, "192.0.2.100")
		svc.Spec.TrafficDistribution = new(corev1.ServiceTrafficDistributionPreferSameNode)
		maps.Copy(svc.Annotations, c.annotations)
		if c.byHand {
			svc.Spec.Selector = nil
		}
		got := read(svc, true, &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4, Endpoints: c.pods})
		if got.IPv4.SameNode != c.now || got.SameNode != c.soon {
			t.Errorf("%s: SameNode is %t now and %t soon, want %t and %t", c.story, got.IPv4.SameNode, got.SameNode, c.now, c.soon)
		}
	}
}
