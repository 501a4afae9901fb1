package report

import (
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// This file reports on Services that use the addresses of nodes. No speaker announces these.

// nodesWith returns the names of the nodes that have an address. Nodes behind one router may have the same ExternalIP.
func (s *Snapshot) nodesWith(addr netip.Addr) (names []string) {
	text := addr.String()
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == text }) {
			names = append(names, n.Name)
		}
	}
	return names
}

// UsesNodes reports whether a Service has addresses of nodes.
func UsesNodes(s *Snapshot) bool {
	return slices.ContainsFunc(Pointers(s.Services), func(svc *corev1.Service) bool {
		return len(service.AddressesOf(svc).From(service.OnNode)) > 0
	})
}

// WithNodes returns the Announcements, and then the addresses of nodes that Services use, which have no protocol.
func WithNodes(s *Snapshot, f Filter) []Announcement {
	all := slices.Clip(Announcements(s, f))
	for i := range s.Services {
		svc := &s.Services[i]
		for _, h := range service.AddressesOf(svc).From(service.OnNode) {
			a := Announcement{Service: serviceObject(svc).key(), Address: h.Addr.String(), Role: v1beta1.RoleOwner}
			a.source.Addr = h.Addr
			a.Since = condition(svc.Status.Conditions, service.ConditionAnnounced).LastTransitionTime.Time
			if c := whyUnserved(svc); c != nil {
				a.Role, a.Reason, a.Message = v1beta1.RoleNone, c.Reason, c.Message
			}
			for _, a.Node = range s.nodesWith(h.Addr) {
				if f.selects(a) {
					all = append(all, a)
				}
			}
		}
	}
	return all
}

// whyUnserved returns the condition that says why none of a Service's nodes serves it, or nil. With other reasons, the
// condition is about addresses that speakers announce.
func whyUnserved(svc *corev1.Service) *metav1.Condition {
	c, local := service.Announced(svc), svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
	if c == nil || c.Status != metav1.ConditionFalse {
		return nil
	}
	if c.Reason == v1beta1.ReasonNoEndpoints || c.Reason == v1beta1.ReasonNoEligibleNode && local {
		return c
	}
	return nil
}

// unservedOnNodes reports whether a Service has addresses of nodes that do not serve it, and records why.
func (c *counter) unservedOnNodes(svc *corev1.Service, held service.Addresses) bool {
	why := whyUnserved(svc)
	if why == nil || len(held.From(service.OnNode)) == 0 {
		return false
	}
	f := found(problem.Unannounced.Of(why.Reason), serviceObject(svc), why.Message)
	f.pool = held.From(service.OnNode)[0].Pool
	c.wait(f.since(why.LastTransitionTime.Time))
	return true
}

// poolsWithCilium finds pools with addresses of nodes in a cluster in which Cilium replaces kube-proxy.
func poolsWithCilium(s *Snapshot, _ *Status) (out []Finding) {
	usesCilium := func(sp *v1beta1.Speaker) bool { return reports.HostOf(sp).Proxy == v1beta1.ProxyCilium }
	for _, p := range s.Resources.Pools {
		if p.Spec.Nodes != nil && slices.ContainsFunc(Pointers(s.Speakers), usesCilium) {
			out = append(out, found(problem.CiliumOnNodes, object{kind: KindPool, name: p.Name}, problem.CiliumOnNodes.Meaning))
		}
	}
	return out
}

// behindNAT explains why a Service also has the InternalIP of a node.
const behindNAT = "the Service also lists the InternalIP, for which the packets arrive. ExternalDNS publishes both: " +
	"give it --exclude-target-net with the nodes' private network"

// onNodes checks the addresses of nodes that a Service uses.
func (e *explainer) onNodes(addrs service.Addresses) {
	if len(addrs) == 0 {
		return
	}
	served, hosts := e.served(e.EndpointSlices)[e.key], e.Snapshot.speakers().Hosts()
	for _, h := range addrs {
		nodes, pods := e.nodesWith(h.Addr), served.Of(h.Addr)
		if len(nodes) == 0 {
			continue // the Nodes could not be read, or the controller is about to remove it
		}
		step := Step{Title: "Nodes", Address: h.Addr.String(), Verdict: VerdictOK}
		step.Text = "node " + nodes[0] + " has the address, so Herald does not announce it"
		switch translated, known := hosts[nodes[0]].Translated[h.Addr]; {
		case pods.HasEndpoint() && !slices.ContainsFunc(nodes, pods.ServedBy):
			step.Verdict = VerdictFailed
			step.Text = "node " + nodes[0] + " drops the traffic: externalTrafficPolicy is Local, and it has no endpoint"
		case translated:
			step.Text = "it is the ExternalIP of node " + nodes[0] + ", but on none of its interfaces: a router must translate it (NAT)"
			e.note(&step, behindNAT)
		case !known && e.isOnlyExternal(h.Addr):
			step.Text = "it is the ExternalIP of node " + nodes[0] + ", and no speaker reports whether an interface has it"
			e.note(&step, "behind NAT, the Service needs the InternalIP too: set addressType: Both in pool "+h.Pool)
		}
		e.step(step, "run a pod of the Service on a node that pool "+h.Pool+" selects, or use externalTrafficPolicy Cluster")
		e.clients(h.Addr)
	}
}

// isOnlyExternal reports whether the address of a node is no InternalIP.
func (s *Snapshot) isOnlyExternal(addr netip.Addr) bool {
	internal := corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: addr.String()}
	return !slices.ContainsFunc(s.Nodes, func(n corev1.Node) bool { return slices.Contains(n.Status.Addresses, internal) })
}

// compareOnNodes records at which addresses of nodes Services would stop or start to answer.
func (out *Simulation) compareOnNodes(now, then controller.Survey) {
	const why = "it is the address of a node that would no longer serve these Services, and it cannot move"
	before, after := now.ServedOnNodes(), then.ServedOnNodes()
	for _, addr := range slices.SortedFunc(maps.Keys(before), netip.Addr.Compare) {
		if lost := difference(before[addr], after[addr]); len(lost) > 0 {
			out.Lost = append(out.Lost, Loss{addr.String(), lost, []string{why}})
		} else {
			out.Kept++
		}
	}
	for _, addr := range slices.SortedFunc(maps.Keys(after), netip.Addr.Compare) {
		if gained := difference(after[addr], before[addr]); len(gained) > 0 {
			out.Gained = append(out.Gained, Move{Address: addr.String(), Services: gained})
		}
	}
}
