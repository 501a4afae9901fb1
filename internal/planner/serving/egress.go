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
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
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
// pods here. links are those of Update.
func (s *Planner) Egress(links []steering.Link, now time.Time) (steering.Egress, []Egress) {
	applicants := s.applicants()
	if len(applicants) == 0 {
		return steering.Egress{}, nil
	}
	reasons := map[netip.Addr]string{}
	plan := egressPlan{
		Egress: steering.Egress{Pods: map[netip.Addr]steering.Exit{}, Servers: map[netip.AddrPort]uint16{}, Addresses: map[netip.Addr][]netip.Prefix{}, Hosts: s.hosts()},
		users:  map[netip.Addr]types.NamespacedName{},
		unreturned: func(addr netip.Addr) string {
			if _, known := reasons[addr]; !known {
				reasons[addr] = s.unreturned(addr, links, now)
			}
			return reasons[addr]
		},
		alone: func(addr netip.Addr) bool {
			return !slices.ContainsFunc(s.best(addr, func(string) bool { return true }), func(c election.Candidate) bool { return c.Node != s.cluster.Self })
		},
	}
	var reserved []uint16 // ports of Services at these addresses, from which no other connections of pods come
	for _, a := range applicants {
		for _, h := range a.Held {
			pool, _ := s.cluster.Config.Pool(s.cluster.PoolOf(h.Addr))
			plan.Addresses[h.Addr] = pool.EgressExcept
			for _, key := range s.cluster.Holders[h.Addr] {
				for _, port := range s.cluster.Services[key].Ports {
					reserved = append(reserved, uint16(port))
				}
			}
		}
	}
	slices.Sort(reserved)
	reserved = slices.Compact(reserved)
	plan.Holders, plan.Open = s.updatePorts(slices.Sorted(maps.Keys(s.cluster.Nodes)), reserved, now)
	if ranges := steering.UsableRanges(reserved); ranges < len(s.cluster.Nodes) {
		plan.unreturned = func(netip.Addr) string {
			return fmt.Sprintf("the cluster has %d nodes, and source ports for %d", len(s.cluster.Nodes), ranges)
		}
	} else if plan.Open.Len() == 0 {
		plan.unreturned = func(netip.Addr) string {
			return "pods of other nodes still have connections from all source ports of this node"
		}
	}
	var reports []Egress
	for _, a := range applicants {
		report := Egress{Service: a.key, Required: a.required, Pods: map[netip.Addr]steering.Exit{}}
		for _, pod := range slices.SortedFunc(maps.Keys(a.Pods), netip.Addr.Compare) {
			if a.Pods[pod] != s.cluster.Self {
				continue
			}
			if problem := plan.add(a, pod); problem != "" {
				report.Problem = problem
			} else {
				report.Pods[pod] = plan.Pods[pod]
				plan.keepPorts(a, pod)
			}
		}
		if len(report.Pods) > 0 || report.Problem != "" {
			reports = append(reports, report)
		}
	}
	return plan.Egress, reports
}

// egressPlan collects the pods of this node.
type egressPlan struct {
	steering.Egress
	users      map[netip.Addr]types.NamespacedName // the Service whose address a pod uses
	unreturned func(netip.Addr) string             // see Planner.unreturned
	alone      func(netip.Addr) bool               // whether packets for an address reach no other node
}

// add lets a pod use an address of a Service, or returns why it cannot.
func (p *egressPlan) add(a applicant, pod netip.Addr) (problem string) {
	if slices.Contains(p.Hosts, pod) {
		return "pods with hostNetwork use the address of their node"
	}
	if other, taken := p.users[pod]; taken {
		return fmt.Sprintf("they use the addresses of Service %s, which selects them too", other)
	}
	exit, problem := a.exit(pod)
	if problem == "" {
		problem = p.unreturned(exit.Address)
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

// applicants returns the Services whose pods are to use their addresses. Those that ask for it come first, then those whose pool does.
func (s *Planner) applicants() (out []applicant) {
	byPool := slices.ContainsFunc(s.cluster.Config.Pools, func(p config.Pool) bool { return p.Egress != v1beta1.EgressNone })
	for key, svc := range s.cluster.Services {
		if svc.Egress == "" && !byPool {
			continue // as nearly always: there may be 10,000
		}
		onlyTried := len(svc.Held)+len(svc.Pods) == 0 // it has addresses of nodes
		if policy := s.EgressPolicy(svc); policy != v1beta1.EgressNone && !onlyTried {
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
	policy := svc.Egress
	for _, h := range svc.Held {
		if pool, _ := s.cluster.Config.Pool(s.cluster.PoolOf(h.Addr)); pool.Egress != v1beta1.EgressNone {
			policy = cmp.Or(policy, pool.Egress)
		}
	}
	return cmp.Or(policy, v1beta1.EgressNone)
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
