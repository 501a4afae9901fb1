package serving

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/steering"
)

// Egress is how the pods of a Service on this node connect to the outside.
type Egress struct {
	Service  types.NamespacedName
	Required bool                         // the policy
	Pods     map[netip.Addr]steering.Exit // those that are to use an address of the Service
	Problem  string                       // why others do not; "" if there are none
}

// applicant is a Service whose pods are to use its addresses.
type applicant struct {
	cluster.Service
	key      types.NamespacedName
	asks     bool // by itself, and not because of a pool
	required bool
}

// Egress returns which pods of this node use an external address for connections to the outside, and how far that works for each Service with
// pods here. Namespaces take turns in this list. links are those of Update. Only a change of the addresses with egress, or of their ports,
// makes it read Services without pods here.
func (s *Planner) Egress(links []steering.Link, now time.Time) (steering.Egress, []Egress) {
	if len(s.cluster.WithEgress.Policies) == 0 {
		return steering.Egress{}, nil
	}
	addresses := &s.ports.addresses
	addresses.update(s.cluster)
	plan := egressPlan{
		Egress: steering.Egress{
			Pods: map[netip.Addr]steering.Exit{}, Servers: map[netip.AddrPort]uint16{},
			Addresses: addresses.excepted, Ports: addresses.ports, Hosts: s.hosts(),
		},
		index: &s.cluster.WithEgress,
		users: map[netip.Addr]types.NamespacedName{},
		alone: func(addr netip.Addr) bool {
			return !slices.ContainsFunc(s.best(addr, func(string) bool { return true }), func(c election.Candidate) bool { return c.Node != s.cluster.Self })
		},
	}
	plan.Holders, plan.Open = s.updatePorts(slices.Sorted(maps.Keys(s.cluster.Nodes)), now)
	obstacles := map[netip.Addr]string{}
	plan.obstacle = func(addr netip.Addr) string {
		if _, known := obstacles[addr]; !known {
			obstacles[addr] = cmp.Or(addresses.refused[addr], s.ports.lack(plan.Egress, addr), s.unreturned(addr, links, now))
		}
		return obstacles[addr]
	}
	var reports []Egress
	for _, a := range s.applicants() {
		if report := plan.addAll(a, s.cluster.Self); len(report.Pods) > 0 || report.Problem != "" {
			reports = append(reports, report)
		}
	}
	return plan.Egress, service.InTurns(reports, func(e Egress) string { return e.Service.Namespace })
}

// egressPlan collects the pods of this node.
type egressPlan struct {
	steering.Egress
	index    *cluster.EgressIndex
	users    map[netip.Addr]types.NamespacedName // the Service whose address a pod uses
	obstacle func(netip.Addr) string             // why pods of this node cannot use an address; "" if they can
	alone    func(netip.Addr) bool               // whether packets for an address reach no other node
}

// addAll adds the pods that a Service has on a node.
func (p *egressPlan) addAll(a applicant, node string) Egress {
	report := Egress{Service: a.key, Required: a.required, Pods: map[netip.Addr]steering.Exit{}}
	for _, pod := range slices.SortedFunc(maps.Keys(a.Pods), netip.Addr.Compare) {
		if a.Pods[pod] != node {
			continue
		}
		if problem := p.add(a, pod); problem != "" {
			report.Problem = problem
		} else {
			report.Pods[pod] = p.Pods[pod]
			p.keepPorts(a, pod)
		}
	}
	return report
}

// add lets a pod use an address of a Service, or returns why it cannot.
func (p *egressPlan) add(a applicant, pod netip.Addr) (problem string) {
	if slices.Contains(p.Hosts, pod) {
		return "pods with hostNetwork use the address of their node"
	}
	if p.index.NamespaceOf(pod) != a.key.Namespace {
		return fmt.Sprintf("%s is a pod of another namespace: remove it from the EndpointSlices of this Service", pod)
	}
	if other, taken := p.users[pod]; taken {
		return fmt.Sprintf("they use the addresses of Service %s, which selects them too", other)
	}
	exit, problem := a.exit(pod)
	if problem == "" {
		problem = p.obstacle(exit.Address)
	}
	if problem != "" && !a.required {
		return problem
	}
	exit.Required, exit.Closed = a.required, problem != ""
	p.Pods[pod], p.users[pod] = exit, a.key
	if exit.Closed {
		problem += ": their connections out of the cluster are dropped"
	}
	return problem
}

// keepPorts lets a pod that is the only one of its Service send from the UDP ports of the Service. With externalTrafficPolicy Local, all answers reach
// it, because no other node announces the address. With Cluster, they could reach another node, and a client that also sends to the Service appears as
// another one to the pod.
func (p *egressPlan) keepPorts(a applicant, pod netip.Addr) {
	if nodes := a.Of(pod).Nodes; len(nodes) != 1 || nodes[a.Pods[pod]] != 1 || !p.alone(p.Pods[pod].Address) {
		return
	}
	for from, as := range a.Servers {
		if from.Addr() == pod {
			p.Servers[from] = as
		}
	}
}

// applicants returns the Services whose pods on this node are to use their addresses. Those that ask for it come first,
// then those whose pool does.
func (s *Planner) applicants() (out []applicant) {
	seen := map[types.NamespacedName]bool{}
	for _, keys := range s.cluster.WithEgress.Pods {
		for _, key := range keys {
			if seen[key] {
				continue
			}
			seen[key] = true
			svc, policy := s.cluster.Services[key], s.cluster.WithEgress.Policies[key]
			out = append(out, applicant{Service: svc, key: key, asks: svc.Egress != "", required: policy == v1beta1.EgressRequired})
		}
	}
	slices.SortFunc(out, func(x, y applicant) int {
		if x.asks != y.asks {
			return map[bool]int{true: -1, false: 1}[x.asks]
		}
		return cmp.Compare(x.key.String(), y.key.String())
	})
	return out
}

// EgressPolicy returns the policy of a Service, or else that of its first pool that has one.
func (s *Planner) EgressPolicy(svc cluster.Service) v1beta1.EgressPolicy {
	return cluster.EgressPolicyOf(s.cluster, svc)
}

// exit returns the address of the Service that a pod uses: the first one of the pod's family.
func (a applicant) exit(pod netip.Addr) (e steering.Exit, problem string) {
	for _, h := range a.Held {
		if h.Addr.Is4() == pod.Is4() {
			return steering.Exit{Address: h.Addr}, ""
		}
	}
	return e, fmt.Sprintf("the Service has no %s address", v1beta1.FamilyOf(pod))
}

// hosts returns the addresses of all nodes.
func (s *Planner) hosts() (out []netip.Addr) {
	for _, n := range s.cluster.Nodes {
		out = append(out, n.Addresses...)
	}
	for _, m := range s.cluster.Members { // on all networks
		for _, i := range m.Health.Interfaces {
			for _, addr := range []netip.Addr{i.IPv4, i.IPv6} {
				if addr.IsValid() {
					out = append(out, addr)
				}
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// unreturned returns why answers to an address might not return to this node; "" if they do. Each node that can be the entry node must be able to
// send them here.
func (s *Planner) unreturned(addr netip.Addr, links []steering.Link, now time.Time) string {
	for _, c := range s.best(addr, func(string) bool { return true }) {
		node := c.Node
		k := s.kernels[node]
		connected := slices.ContainsFunc(links, func(l steering.Link) bool {
			return slices.ContainsFunc(l.Peers, func(p steering.Peer) bool {
				return p.Node == node && p.Has(addr)
			})
		})
		switch {
		case node == s.cluster.Self:
		case s.cluster.Members[node].Health.SteppedBack || s.cluster.Members[s.cluster.Self].Health.SteppedBack:
			return fmt.Sprintf("node %s can receive the answers, but steering does not work between it and node %s", node, s.cluster.Self)
		case !k.steers && now.Sub(k.since) >= restartTime:
			return fmt.Sprintf("node %s can receive the answers but cannot pass them on: install the steering container there", node)
		case !connected:
			return fmt.Sprintf("node %s can receive the answers but shares no network with node %s", node, s.cluster.Self)
		}
	}
	return ""
}
