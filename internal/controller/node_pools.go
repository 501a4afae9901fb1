package controller

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// nodePart provides the facts for pools whose Services use the addresses of nodes: see v1beta1.PoolNodes. It implements
// ipam.Nodes. The allocator decides who gets which port.
type nodePart struct {
	basePart
	nodes    map[string]poolNode
	reported nodeReports
	// apiServers are the addresses of nodes at which an API server is or was, by port. A server removes its endpoint
	// while it restarts, and a Service that got the port meanwhile would lock everybody out.
	apiServers map[uint16][]netip.Addr
}

// nodeReports is what speakers report about nodes.
type nodeReports struct {
	states map[string]reports.State
	hosts  map[string]reports.Host
	dead   []string // nodes that no speaker reaches, sorted
	ipvs   []string // nodes whose service proxy uses IPVS, sorted
	proven bool     // a running speaker knows its service proxy
}

func newNodePart(base basePart) *nodePart {
	p := &nodePart{basePart: base, nodes: map[string]poolNode{}, apiServers: map[uint16][]netip.Addr{}}
	base.state.alloc.SetNodes(p)
	return p
}

func (*nodePart) needsEndpoints(r config.Resources) bool {
	return slices.ContainsFunc(r.Pools, func(p *v1beta1.IPAddressPool) bool { return p.Spec.Nodes != nil })
}

func (p *nodePart) setNode(n *corev1.Node) {
	next := poolNodeOf(n)
	if reflect.DeepEqual(p.nodes[n.Name], next) {
		return
	}
	if p.nodes[n.Name] = next; len(next.addresses) == 0 {
		delete(p.nodes, n.Name)
	}
	p.updateDistribution(n.Name, next)
	p.updateAPIServers()
	p.state.alloc.SetNodes(p)
}

func (p *nodePart) setSpeakers(all reports.Speakers) {
	next := nodeReports{states: all.States, hosts: all.Hosts(), dead: slices.Sorted(maps.Keys(all.Unreachable))}
	for name, host := range next.hosts {
		if host.Proxy.UsesIPVS() {
			next.ipvs = append(next.ipvs, name)
		}
		next.proven = next.proven || host.Proxy != "" && all.States[name] != reports.Gone
	}
	if slices.Sort(next.ipvs); !reflect.DeepEqual(p.reported, next) {
		p.reported = next
		p.state.alloc.SetNodes(p)
	}
}

func (p *nodePart) setEndpoints(key types.NamespacedName) {
	if key.Name == "" || key == cluster.APIService {
		p.updateAPIServers()
		p.state.alloc.SetNodes(p)
		p.state.markChanged(cluster.APIService) // the status of pools lists its ports
	} else if e := p.state.services[key]; e != nil && len(e.addresses.From(service.OnNode)) > 0 {
		p.state.allocate(e)
		p.state.releaseUnwanted(e)
	}
}

// distributions of Kubernetes need these TCP ports on the nodes to which they give the label.
var distributions = []struct {
	name, label string
	ports       []int32
}{
	{"k0s", "node.k0sproject.io/role", []int32{8132, 8133, 9443}},            // Konnectivity, and the API for joining
	{"MicroK8s", "microk8s.io/cluster", []int32{12379, 16443, 19001, 25000}}, // etcd, API server, dqlite, cluster agent
}

// updateDistribution marks the ports of a node's distribution as used. They are not vital: the label does not prove
// that a Service which already has such a port does harm.
func (p *nodePart) updateDistribution(name string, n poolNode) {
	user := ipam.User{ID: "ports of the distribution/" + name, Service: cluster.APIService}
	var addrs []netip.Addr
	for _, d := range distributions {
		if !n.labels.Has(d.label) {
			continue
		}
		user.Name = d.name
		for _, port := range d.ports {
			user.Ports = append(user.Ports, service.Port{Protocol: corev1.ProtocolTCP, Number: port})
		}
		for _, a := range n.addresses {
			addrs = append(addrs, a.addr)
		}
	}
	p.state.alloc.Use(user, addrs)
}

// updateAPIServers marks the ports of the API servers on nodes as used.
func (p *nodePart) updateAPIServers() {
	if p.state.endpoints == nil {
		return
	}
	for _, slice := range p.state.endpoints(cluster.APIService) {
		for _, at := range slice.APIServers {
			if p.Has(at.Addr()) {
				p.apiServers[at.Port()] = distinct(append(p.apiServers[at.Port()], at.Addr()))
			}
		}
	}
	for port, addrs := range p.apiServers {
		addrs = slices.DeleteFunc(addrs, func(addr netip.Addr) bool { return !p.Has(addr) })
		p.apiServers[port] = addrs
		user := ipam.User{
			ID: fmt.Sprint("port of the API server/", port), Name: "the API server", Service: cluster.APIService,
			Ports: []service.Port{{Protocol: corev1.ProtocolTCP, Number: int32(port)}}, Vital: true,
		}
		p.state.alloc.Use(user, addrs)
		user.ID, user.Vital = user.ID+"/other addresses", false // most API servers listen on all
		p.state.alloc.Use(user, p.addressesBeside(addrs))
	}
}

// addressesBeside returns all addresses of the nodes that have one of these.
func (p *nodePart) addressesBeside(some []netip.Addr) (all []netip.Addr) {
	for _, n := range p.nodes {
		if slices.ContainsFunc(some, n.has) {
			for _, a := range n.addresses {
				all = append(all, a.addr)
			}
		}
	}
	return all
}

// Hazard implements ipam.Nodes. Only reports show that the addresses are safe, and no timeout does. The report of one
// node must not take all Services down.
func (p *nodePart) Hazard() (why *service.Refusal, certain bool) {
	switch ipvs := p.reported.ipvs; {
	case len(ipvs) > 0:
		const format = "the service proxy of %s uses IPVS, which takes addresses of other nodes in a Service for its own " +
			"and cuts the node off from them: use another pool, or use kube-proxy in another mode and " +
			"delete the interface kube-ipvs0 or kube-dummy-if"
		why = &service.Refusal{Reason: ipam.ProxyUsesIPVS, Message: fmt.Sprintf(format, reports.Nodes(ipvs))}
		return why, len(ipvs) > 1 && len(ipvs) == len(p.reported.hosts)
	case p.state.hasSpeakers && !p.reported.proven:
		return &service.Refusal{Reason: ipam.WaitingForNodes, Message: "waiting for a speaker to report a service proxy " +
			"that is safe with the addresses of nodes: start the speakers, or upgrade them: heraldctl speakers"}, false
	case p.state.endpoints == nil:
		return &service.Refusal{Reason: ipam.WaitingForNodes, Message: "waiting for the EndpointSlices, which have the " +
			"ports of the API servers: check the controller's permissions: heraldctl doctor"}, false
	}
	return nil, false
}
