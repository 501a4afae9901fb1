package cluster

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

// Service has the addresses of a Service, and the nodes that can serve its traffic.
type Service struct {
	UID               types.UID
	CreationTimestamp time.Time // by the API server's clock

	Held       []service.Held // those that speakers announce
	OnNodes    []netip.Addr   // the addresses of nodes that it uses. Speakers only try them
	Labels     labels.Set     // advertisements select the Service by them
	IPv4, IPv6 Backends       // kube-proxy forwards each family to endpoints of the same family
	Affinity   bool           // all connections of a client go to one endpoint
	SameNode   bool           // the Backends of a family have SameNode, or Kubernetes is about to write the hints for that
	Ports      []int32
	Protocols  Protocols
	Listed     []Listed // all endpoints, sorted by address

	TCPPorts []uint16       // that other nodes may try
	Clients  []netip.Prefix // that may connect; nil for all
	Checks   Checks

	// Egress is what the Service requests for connections of its pods out of the cluster; "" if the pool decides.
	Egress v1beta1.EgressPolicy
	Pods   map[netip.Addr]string // the node of each pod. A speaker only knows those of its node
	// Servers are the UDP sockets of these pods to which the Service forwards packets, with the Service's port.
	Servers map[netip.AddrPort]uint16

	udp      map[string]uint16 // its UDP ports, by name
	local    bool              // externalTrafficPolicy is Local
	selector bool              // it has one
	hinted   bool              // see getsNodeHints
}

// Checks is what the condition of a Service says about its reachability checks.
type Checks uint8

const (
	ChecksPass         Checks = iota // or there were none yet
	ChecksInconclusive               // the Service may work at a port that is not tried
	ChecksFail
)

func checksOf(reachable *metav1.Condition) Checks {
	switch {
	case reachable == nil || reachable.Status == metav1.ConditionTrue:
		return ChecksPass
	case reachable.Status == metav1.ConditionFalse:
		return ChecksFail
	}
	return ChecksInconclusive
}

// Backends are the nodes that can serve the traffic of one address family.
type Backends struct {
	Anywhere    bool                // all nodes can serve it alike
	Nodes       map[string]int      // the number of endpoints by node, if externalTrafficPolicy is Local
	Terminating map[string]struct{} // nodes whose endpoints are all terminating

	// With externalTrafficPolicy Cluster, Used has the node of each endpoint that kube-proxy uses: the ready ones, or else those that
	// terminate. Unready has the node of each endpoint that may become ready. Both are sorted.
	Used, Unready []string
	// Replaced are those of Used whose pods are all being replaced.
	Replaced []string
	// SameNode: a node with ready endpoints uses no others. kube-proxy learns that from the hints of the endpoints, and ignores
	// the Service's trafficDistribution.
	SameNode bool
	// Identity changes when an endpoint is added or removed, but not with its conditions. It is 0 without endpoints.
	Identity uint64
}

// Of returns the nodes that can serve the traffic to an address.
func (s Service) Of(addr netip.Addr) Backends {
	if addr.Is4() {
		return s.IPv4
	}
	return s.IPv6
}

// ServiceOf returns the Service of an API object, without its endpoints. It ignores addresses that Herald did not assign: such an
// address may belong to a node, or another implementation announces it. If observes is true, it includes them, because the controller then
// assigns none.
func ServiceOf(svc *corev1.Service, observes bool) Service {
	addresses := service.AddressesOf(svc)
	out := Service{
		UID: svc.UID, CreationTimestamp: svc.CreationTimestamp.Time, Labels: svc.Labels,
		Held: addresses.From(service.Virtual), OnNodes: addresses.From(service.OnNode).Addrs(),
		Affinity: svc.Spec.SessionAffinity == corev1.ServiceAffinityClientIP,
		hinted:   getsNodeHints(svc),
		local:    svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal,
		selector: len(svc.Spec.Selector) > 0,
	}
	if observes {
		out.Held = addresses.From(service.Virtual, service.Foreign)
	}
	out.Egress, _ = service.Egress(svc)
	out.Protocols = protocolsOf(svc.Spec.Ports)
	for _, p := range svc.Spec.Ports {
		out.Ports = append(out.Ports, p.Port)
		isTCP := p.Protocol == "" || p.Protocol == corev1.ProtocolTCP
		if p.Protocol == corev1.ProtocolUDP {
			if out.udp == nil {
				out.udp = map[string]uint16{}
			}
			out.udp[p.Name] = uint16(p.Port)
		}
		if svc.Annotations[service.AnnotationTry] != "false" && isTCP {
			out.TCPPorts = append(out.TCPPorts, uint16(p.Port))
		}
	}
	for _, text := range svc.Spec.LoadBalancerSourceRanges {
		if p, err := netip.ParsePrefix(strings.TrimSpace(text)); err == nil {
			out.Clients = append(out.Clients, p)
		}
	}
	out.Checks = checksOf(service.Reachable(svc))
	return out
}

// getsNodeHints reports whether Kubernetes gives each ready endpoint of a Service the hint for its own node. Addresses must not
// follow pods while these hints are still missing, or while no pod is ready.
func getsNodeHints(svc *corev1.Service) bool {
	asks := ptr.Deref(svc.Spec.TrafficDistribution, "") == corev1.ServiceTrafficDistributionPreferSameNode
	return asks && len(svc.Spec.Selector) > 0 && TopologyAnnotation(svc) == ""
}

// TopologyAnnotation returns the annotation because of which Kubernetes ignores the trafficDistribution of a Service, or "".
func TopologyAnnotation(svc *corev1.Service) string {
	name := corev1.DeprecatedAnnotationTopologyAwareHints // it has precedence
	if _, isSet := svc.Annotations[name]; !isSet {
		name = corev1.AnnotationTopologyMode
	}
	if mode := svc.Annotations[name]; mode != "Auto" && mode != "auto" {
		return ""
	}
	return name
}

// PortsFor returns the TCP ports that client may try. There are none if the Service admits no connection from it.
func (s Service) PortsFor(client netip.Addr) []uint16 {
	if len(s.Clients) > 0 && !slices.ContainsFunc(s.Clients, func(p netip.Prefix) bool { return p.Contains(client) }) {
		return nil
	}
	return s.TCPPorts
}

// With returns the Service with its endpoints.
func (s Service) With(endpoints []Endpoints) Service {
	// Without a selector, Kubernetes' controller does not check who the pods are. Other Services' pods do not wait for an address.
	if s.selector && (len(s.Held) > 0 || s.Egress == v1beta1.EgressRequired) {
		s.Pods, s.Servers = podsIn(endpoints), serversIn(endpoints, s.udp)
	}
	if len(s.Held) > 0 {
		s.Listed = listedIn(endpoints)
	}
	if len(endpoints) == 0 && !s.selector {
		// What serves it is not in the Kubernetes API. Cilium's gateways are an example.
		s.IPv4.Anywhere, s.IPv6.Anywhere = true, true
		return s
	}
	s.IPv4, s.IPv6 = backendsIn(endpoints, discoveryv1.AddressTypeIPv4, s.local), backendsIn(endpoints, discoveryv1.AddressTypeIPv6, s.local)
	s.SameNode = s.IPv4.SameNode || s.IPv6.SameNode || s.hinted
	return s
}

// HasEndpoint reports whether any node can serve the traffic.
func (b Backends) HasEndpoint() bool { return b.Anywhere || len(b.Nodes) > 0 }

// ServedBy reports whether a node can serve traffic that reaches it.
func (b Backends) ServedBy(node string) bool {
	_, ok := b.Nodes[node]
	return b.Anywhere || ok
}

// endsOn reports whether all endpoints on a node are terminating.
func (b Backends) endsOn(node string) bool {
	_, ok := b.Terminating[node]
	return ok
}

func (s Service) equal(o Service) bool {
	return s.UID == o.UID && s.Affinity == o.Affinity && s.Egress == o.Egress && maps.Equal(s.Pods, o.Pods) && maps.Equal(s.Servers, o.Servers) && slices.Equal(s.Ports, o.Ports) &&
		slices.Equal(s.TCPPorts, o.TCPPorts) && slices.Equal(s.Clients, o.Clients) && s.Checks == o.Checks &&
		s.Protocols == o.Protocols && s.local == o.local &&
		slices.Equal(s.Listed, o.Listed) && s.SameNode == o.SameNode && maps.Equal(s.udp, o.udp) && slices.Equal(s.OnNodes, o.OnNodes) &&
		slices.Equal(s.Held, o.Held) && s.IPv4.equal(o.IPv4) && s.IPv6.equal(o.IPv6) && maps.Equal(s.Labels, o.Labels)
}

func (b Backends) equal(o Backends) bool {
	return b.Anywhere == o.Anywhere && maps.Equal(b.Nodes, o.Nodes) && maps.Equal(b.Terminating, o.Terminating) &&
		slices.Equal(b.Used, o.Used) && slices.Equal(b.Unready, o.Unready) && slices.Equal(b.Replaced, o.Replaced) &&
		b.SameNode == o.SameNode && b.Identity == o.Identity
}

// addrs returns the addresses, each once.
func (s Service) addrs() []netip.Addr {
	var out []netip.Addr
	for _, h := range s.Held {
		if !slices.Contains(out, h.Addr) {
			out = append(out, h.Addr)
		}
	}
	return out
}
