package cluster

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"heraldlb.io/herald/internal/election"
)

// Endpoints has what Herald reads from an EndpointSlice.
type Endpoints struct {
	Service  types.NamespacedName
	Family   discoveryv1.AddressType
	All      []Endpoint
	Identity uint64 // see Backends
	Listed   []Listed
	UDP      map[string]uint16 // the target ports, by the names of the Service's ports, if there are pods on the speaker's own node

	APIServers []netip.AddrPort // all endpoints, ready or not, if Service is APIService
}

// APIService is the Service whose endpoints are the API servers.
var APIService = types.NamespacedName{Namespace: corev1.NamespaceDefault, Name: "kubernetes"}

type Endpoint struct {
	Node        string // "" if it is outside of the cluster, such as a virtual machine
	Ready       bool
	Unready     bool       // it is neither ready nor being deleted
	Terminating bool       // it still serves: kube-proxy uses it if no endpoint of its node is ready (KEP-1669)
	Pod         netip.Addr // its address, if it is a pod on the speaker's own node

	template   uint64 // see templateOf
	forOwnNode bool   // its hints name its own node, and no other
}

// Listed is an endpoint in any condition. Its pod exists, and may have connections.
type Listed struct {
	Addr    netip.Addr
	Node    string
	Serves  bool // kube-proxy can use it
	Deleted bool // its pod is ending
}

// byController is the value of the label discoveryv1.LabelManagedBy on EndpointSlices for the pods that a Service selects.
const byController = "endpointslice-controller.k8s.io"

// isCorrected reports whether Kubernetes' controller makes an EndpointSlice list only the pods that its Service selects. Users can
// write slices with any address (CVE-2021-25740), and with any label. The controller corrects or deletes those with its own label,
// but ignores a slice that is being deleted, which a finalizer keeps for ever.
func isCorrected(s *discoveryv1.EndpointSlice) bool {
	return s.Labels[discoveryv1.LabelManagedBy] == byController && s.DeletionTimestamp == nil
}

// EndpointsOf returns the Endpoints of an API object for the speaker of the node self. Conditions that are not set count as true.
func EndpointsOf(s *discoveryv1.EndpointSlice, self string) Endpoints {
	out := Endpoints{Service: types.NamespacedName{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}, Family: s.AddressType}
	listsPods := isCorrected(s)
	for _, e := range s.Endpoints {
		is := Endpoint{Node: ptr.Deref(e.NodeName, ""), Ready: ptr.Deref(e.Conditions.Ready, true), template: templateOf(e)}
		is.Unready = !is.Ready && !ptr.Deref(e.Conditions.Terminating, false)
		is.Terminating = !is.Ready && !is.Unready && ptr.Deref(e.Conditions.Serving, true)
		is.forOwnNode = e.Hints != nil && slices.Equal(e.Hints.ForNodes, []discoveryv1.ForNode{{Name: is.Node}})
		out.Identity += identityOf(e)
		if addr := addressOf(e); addr.IsValid() {
			out.Listed = append(out.Listed, Listed{
				Addr: addr, Node: is.Node, Serves: is.Ready || is.Terminating, Deleted: ptr.Deref(e.Conditions.Terminating, false),
			})
			if listsPods && is.Node != "" && is.Node == self {
				is.Pod = addr
			}
		}
		out.All = append(out.All, is)
	}
	if slices.ContainsFunc(out.All, func(e Endpoint) bool { return e.Pod.IsValid() }) {
		out.UDP = udpPorts(s.Ports)
	}
	if out.Service == APIService {
		out.APIServers = socketsIn(s)
	}
	return out
}

// addressOf returns the address of an endpoint, or the zero Addr. kube-proxy uses only the first one.
func addressOf(e discoveryv1.Endpoint) (addr netip.Addr) {
	if len(e.Addresses) > 0 {
		addr, _ = netip.ParseAddr(e.Addresses[0])
	}
	return addr
}

// socketsIn returns each address of an EndpointSlice with each of its ports.
func socketsIn(s *discoveryv1.EndpointSlice) (all []netip.AddrPort) {
	for _, e := range s.Endpoints {
		for _, text := range e.Addresses {
			for _, p := range s.Ports {
				if addr, err := netip.ParseAddr(text); err == nil && p.Port != nil {
					all = append(all, netip.AddrPortFrom(addr, uint16(*p.Port)))
				}
			}
		}
	}
	return all
}

// identityOf returns a hash of an endpoint. That of a pod stays the same if it gets another address, as after a reboot.
func identityOf(e discoveryv1.Endpoint) uint64 {
	name := strings.Join(e.Addresses, " ")
	if e.TargetRef != nil {
		name = e.TargetRef.Name + " " + string(e.TargetRef.UID)
	}
	return election.Mix(election.HashName(ptr.Deref(e.NodeName, "") + " " + name))
}

// templateOf returns a hash of a pod's name without its last part. It is the same for the pods of one ReplicaSet.
func templateOf(e discoveryv1.Endpoint) uint64 {
	if e.TargetRef == nil {
		return 0
	}
	return election.HashName(e.TargetRef.Name[:strings.LastIndex(e.TargetRef.Name, "-")+1])
}

// EndpointsByService returns the Endpoints of API objects for a program that is not a speaker.
func EndpointsByService(all []discoveryv1.EndpointSlice) map[types.NamespacedName][]Endpoints {
	out := map[types.NamespacedName][]Endpoints{}
	for i := range all {
		e := EndpointsOf(&all[i], "")
		out[e.Service] = append(out[e.Service], e)
	}
	return out
}

func udpPorts(ports []discoveryv1.EndpointPort) map[string]uint16 {
	out := map[string]uint16{}
	for _, p := range ports {
		if p.Protocol != nil && *p.Protocol == corev1.ProtocolUDP && p.Port != nil && p.Name != nil {
			out[*p.Name] = uint16(*p.Port)
		}
	}
	return out
}

func listedIn(all []Endpoints) (out []Listed) {
	for _, s := range all {
		out = append(out, s.Listed...)
	}
	slices.SortFunc(out, byAddr)
	return out
}

func byAddr(x, y Listed) int { return x.Addr.Compare(y.Addr) }

// podsIn returns the pods on the speaker's own node, whether or not they are ready.
func podsIn(slices []Endpoints) map[netip.Addr]string {
	var out map[netip.Addr]string
	for _, s := range slices {
		for _, e := range s.All {
			if !e.Pod.IsValid() {
				continue
			}
			if out == nil {
				out = map[netip.Addr]string{}
			}
			out[e.Pod] = e.Node
		}
	}
	return out
}

// serversIn maps the UDP sockets of a pod on the speaker's own node to the ports of its Service, which are given by name. It takes
// the first pod of each family that serves, because only one can send from these ports. All pods could have millions of sockets.
func serversIn(all []Endpoints, ports map[string]uint16) map[netip.AddrPort]uint16 {
	var out map[netip.AddrPort]uint16
	found := map[discoveryv1.AddressType]bool{}
	for _, s := range all {
		i := slices.IndexFunc(s.All, func(e Endpoint) bool { return e.Pod.IsValid() && (e.Ready || e.Terminating) })
		if i < 0 || found[s.Family] {
			continue
		}
		found[s.Family] = true
		for name, target := range s.UDP {
			port, known := ports[name]
			at := netip.AddrPortFrom(s.All[i].Pod, target)
			if other, has := out[at]; !known || has && other < port {
				continue
			}
			if out == nil {
				out = map[netip.AddrPort]uint16{}
			}
			out[at] = port
		}
	}
	return out
}

// backendsIn returns the nodes with endpoints of a family.
func backendsIn(all []Endpoints, family discoveryv1.AddressType, local bool) (b Backends) {
	var endpoints []Endpoint
	for _, s := range all {
		if s.Family == family {
			endpoints = append(endpoints, s.All...)
			b.Identity += s.Identity
		}
	}
	serves := func(e Endpoint) bool { return e.Ready || e.Terminating }
	serving := nodesOf(endpoints, serves)
	ready := nodesOf(endpoints, func(e Endpoint) bool { return e.Ready })
	if !local || len(serving) == 0 {
		b.Anywhere = slices.ContainsFunc(endpoints, serves) // also outside of the cluster
		b.Unready = nodesOf(endpoints, func(e Endpoint) bool { return e.Unready })
		b.Used = ready
		if len(ready) == 0 {
			b.Used = serving
		}
		b.Replaced = replacedAmong(b.Used, endpoints)
		lacksHint := func(e Endpoint) bool { return e.Ready && !e.forOwnNode } // kube-proxy then ignores all hints for nodes
		b.SameNode = len(ready) > 0 && !slices.ContainsFunc(endpoints, lacksHint)
		return b
	}
	b.Nodes, b.Terminating = map[string]int{}, map[string]struct{}{}
	for _, node := range serving {
		b.Nodes[node]++
		if _, hasReady := slices.BinarySearch(ready, node); !hasReady {
			b.Terminating[node] = struct{}{}
		}
	}
	return b
}

// replacedAmong returns the nodes whose pods are all being replaced. A pod is if it is deleted, or if a rolling update has begun
// to delete the pods of its ReplicaSet.
func replacedAmong(nodes []string, endpoints []Endpoint) []string {
	shrinks := map[uint64]bool{} // by template
	for _, e := range endpoints {
		if !e.Ready && !e.Unready {
			shrinks[e.template] = true
		}
	}
	if len(shrinks) == 0 {
		return nil
	}
	rolls := slices.ContainsFunc(endpoints, func(e Endpoint) bool { return !shrinks[e.template] })
	lasting := nodesOf(endpoints, func(e Endpoint) bool { return e.Ready && !(rolls && shrinks[e.template]) })
	return without(nodes, lasting)
}

// without returns the nodes that are not among some others, which are sorted.
func without(nodes, others []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
		_, is := slices.BinarySearch(others, node)
		return is
	})
}

// nodesOf returns the node of each endpoint in the cluster that has a property; sorted.
func nodesOf(endpoints []Endpoint, is func(Endpoint) bool) (nodes []string) {
	for _, e := range endpoints {
		if e.Node != "" && is(e) {
			nodes = append(nodes, e.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}
