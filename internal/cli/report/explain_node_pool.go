package report

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/service"
)

// onNodes checks the addresses of nodes that a Service uses.
func (e *explainer) onNodes(addrs []service.Held) {
	backends := e.scene(e.config).Services[e.key]
	for _, h := range addrs {
		step := Step{Title: "Nodes", Address: h.Addr.String(), Verdict: VerdictOK}
		i := slices.IndexFunc(e.Nodes, func(n corev1.Node) bool {
			return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == step.Address })
		})
		if i < 0 {
			continue // the Nodes could not be read, or the controller is about to remove it
		}
		node, of := e.Nodes[i].Name, backends.Of(h.Addr)
		step.Text = "node " + node + " has the address, so Herald neither announces it nor tries whether clients reach it"
		if of.HasEndpoint() && !of.ServedBy(node) {
			step.Verdict = VerdictWarning
			step.Text = "node " + node + " drops the traffic: externalTrafficPolicy is Local, and it has no endpoint"
		}
		e.step(step, "run a pod of the Service on each node that pool "+h.Pool+" selects, or use externalTrafficPolicy Cluster")
	}
}
