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
	"heraldlb.io/herald/internal/service"
)

// This file reports on Services that use the addresses of nodes. Speakers say nothing about them.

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

// OnNodes returns the addresses of nodes that Services use, as announcements without a protocol.
func OnNodes(s *Snapshot) (all []Announcement) {
	for i := range s.Services {
		svc := &s.Services[i]
		for _, h := range service.AddressesOf(svc).From(service.OnNode) {
			a := Announcement{Service: serviceObject(svc).key(), Address: h.Addr.String(), Role: v1beta1.RoleOwner}
			if c := whyUnserved(svc); c != nil {
				a.Role, a.Reason, a.Message, a.Since = v1beta1.RoleNone, c.Reason, c.Message, c.LastTransitionTime.Time
			}
			for _, a.Node = range s.nodesWith(h.Addr) {
				all = append(all, a)
			}
		}
	}
	return all
}

// whyUnserved returns the condition that says why none of a Service's nodes serves it, or nil.
func whyUnserved(svc *corev1.Service) *metav1.Condition {
	if c := service.Announced(svc); c != nil && c.Status == metav1.ConditionFalse {
		return c
	}
	return nil
}

// countOnNodes counts a Service that uses addresses of nodes.
func (c *counter) countOnNodes(svc *corev1.Service) {
	why, o := whyUnserved(svc), serviceObject(svc)
	if why == nil {
		c.Services.Announced++
		return
	}
	c.wait(found(problem.Unannounced.Of(why.Reason), o, why.Message).since(why.LastTransitionTime.Time))
	c.down[o.key()] = true
}

// onNodes checks the addresses of nodes that a Service uses.
func (e *explainer) onNodes(addrs []service.Held) {
	e.caveat = "Herald does not try whether clients reach the addresses of nodes"
	served := e.served(e.EndpointSlices)[e.key]
	for _, h := range addrs {
		nodes, pods := e.nodesWith(h.Addr), served.Of(h.Addr)
		if len(nodes) == 0 {
			continue // the Nodes could not be read, or the controller is about to remove it
		}
		step := Step{Title: "Nodes", Address: h.Addr.String(), Verdict: VerdictOK}
		step.Text = "node " + nodes[0] + " has the address, so Herald does not announce it"
		if pods.HasEndpoint() && !slices.ContainsFunc(nodes, pods.ServedBy) {
			step.Verdict = VerdictFailed
			step.Text = "node " + nodes[0] + " drops the traffic: externalTrafficPolicy is Local, and it has no endpoint"
		}
		e.step(step, "run a pod of the Service on a node that pool "+h.Pool+" selects, or use externalTrafficPolicy Cluster")
	}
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
