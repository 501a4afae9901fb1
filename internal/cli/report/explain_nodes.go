package report

import (
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
)

// owns reports whether a node announces an address.
func (e *explainer) owns(node string, addr netip.Addr) bool {
	return slices.ContainsFunc(e.announced, func(a Announcement) bool {
		return a.source.Addr == addr && a.Role == v1beta1.RoleOwner && a.Node == node
	})
}

// nodeFaults describes whether the nodes that announce an address forward its traffic, and which problems of nodes
// affect it.
func (e *explainer) nodeFaults(addr netip.Addr) {
	step := Step{Title: "Node", Address: addr.String(), Verdict: VerdictOK, Text: "how the nodes handle the traffic"}
	var faults []Finding
	for _, sp := range e.speakers {
		switch f, broken := sp.brokenServicePath(); {
		case !e.owns(sp.Node, addr):
		case broken:
			faults = append(faults, f)
		case sp.ServicePath == metav1.ConditionTrue:
			step.Evidence = append(step.Evidence, sp.Node+": its service proxy is healthy")
		default:
			step.Evidence = append(step.Evidence, sp.Node+": the state of its service proxy is unknown")
		}
	}
	var advice []string
	for _, f := range append(faults, e.affecting(addr)...) {
		text, verdict := f.node+": "+f.Message, f.verdict()
		if f.isNote() {
			e.note(&step, text+": "+f.Remedy)
			continue
		}
		if f.address != "" { // others answer for it, so it is not announced as it should be
			verdict = VerdictFailed
		}
		step.Verdict, step.Evidence = worse(step.Verdict, verdict), append(step.Evidence, text)
		advice = append(advice, f.Remedy)
	}
	if step.Evidence != nil {
		e.step(step, advice...)
	}
}

// affecting returns the findings about nodes that affect an address of the Service.
func (e *explainer) affecting(addr netip.Addr) []Finding {
	all := slices.Concat(addressConflicts(e.Snapshot, nil), kernelAnswers(e.Snapshot, nil))
	for _, sp := range e.speakers {
		all = append(all, sp.measured...)
	}
	suffering := sufferers(e.Snapshot)
	return keep(all, func(f Finding) bool {
		switch {
		case f.problem == problem.LinkSilent:
			return e.announcesOnSilentLink(f.node, addr)
		case f.problem.Affects == problem.Holders:
			return f.address == addr.String()
		case f.problem.Affects == problem.Announced && !e.owns(f.node, addr):
			return false
		}
		return slices.Contains(suffering(f), e.key.String())
	})
}

// announcesOnSilentLink reports whether a node announces an address on an interface on which no neighbor answers.
func (e *explainer) announcesOnSilentLink(node string, addr netip.Addr) bool {
	speaker := e.Speakers[slices.IndexFunc(e.Speakers, func(sp v1beta1.Speaker) bool { return sp.Name == node })]
	for _, a := range e.announced {
		silent := func(i v1beta1.SpeakerInterface) bool { return i.Silent && slices.Contains(a.Via, i.Name) }
		owns := a.ownsL2() && a.Node == node && a.source.Addr == addr
		if owns && slices.ContainsFunc(speaker.Status.Interfaces, silent) {
			return true
		}
	}
	return false
}
