package report

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// NodeEgress is how the pods of a Service on one node connect to the outside.
type NodeEgress struct {
	Service string `json:"service"`
	Node    string `json:"node"`
	Pods    int    `json:"pods"` // how many pod addresses use an address of the Service
	Problem string `json:"problem,omitempty"`
}

// Egress returns what speakers report about pods that are to use addresses of Services, sorted by node.
func Egress(s *Snapshot) (out []NodeEgress) {
	for _, sp := range s.Speakers {
		for _, e := range sp.Status.Egress {
			out = append(out, NodeEgress{Service: e.Namespace + "/" + e.Name, Node: sp.Name, Pods: int(e.Pods), Problem: e.Problem})
		}
	}
	slices.SortStableFunc(out, func(x, y NodeEgress) int { return cmp.Compare(x.Node, y.Node) })
	return out
}

// egressProblems finds Services whose pods are to use their addresses for connections to the outside, and do not.
func egressProblems(s *Snapshot, _ *Status) (out []Finding) {
	for i := range s.Services {
		svc := &s.Services[i]
		if c := service.EgressCondition(svc); c != nil && c.Status != metav1.ConditionTrue {
			f := found(problem.EgressUnused.Of(c.Reason), serviceObject(svc), c.Message)
			out = append(out, f.since(c.LastTransitionTime.Time))
		}
	}
	return out
}

// egress describes whether the Service's pods use its addresses for connections to the outside.
func (e *explainer) egress() {
	step := Step{Title: "Egress", Verdict: VerdictOK}
	pods := 0
	for _, n := range Egress(e.Snapshot) {
		if n.Service != e.key.String() {
			continue
		}
		pods += n.Pods
		text := fmt.Sprintf("%s: %s", n.Node, Count(n.Pods, "pod address"))
		if n.Problem != "" {
			step.Verdict, text = VerdictWarning, n.Node+": "+n.Problem
		}
		step.Evidence = append(step.Evidence, text)
	}
	if len(step.Evidence) == 0 {
		return
	}
	step.Text = "pods use the Service's addresses for connections out of the cluster"
	if step.Verdict != VerdictOK {
		step.Text = "some pods do not use the Service's addresses for connections out of the cluster"
	}
	e.step(step, problem.EgressUnused.Of(service.ReasonEgressIncomplete).Remedy)
}
