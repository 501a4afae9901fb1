package report

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/planner"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
)

// returnPathOn turns on the return path in a namespace, however Herald was installed.
const returnPathOn = "kubectl -n %s set env daemonset/herald-speaker -c steering HERALD_RETURN_PATH=true"

// answers describes by which way answers to clients in other networks leave the announcing nodes, unless there is only one.
func (e *explainer) answers(o planner.Outlook) {
	step := Step{Title: "Answers", Address: o.Addr.String(), Verdict: VerdictOK}
	advice, isOff := "", false
	for i := range e.Speakers {
		sp, text := &e.Speakers[i], ""
		path, features := sp.Status.ReturnPath, sp.Status.Features
		switch {
		case !e.owns(sp.Name, o.Addr):
			continue
		case o.Routed:
			text = fmt.Sprintf("follow the routes of node %s: an advertisement has returnPath Routed", sp.Name)
		case path == nil:
			continue
		case features != nil && features.ReturnPath.Reason == v1beta1.ReasonDisabled:
			text, isOff = fmt.Sprintf("follow the routes of node %s: %s", sp.Name, path.Problem), true
		case path.Problem != "":
			text = fmt.Sprintf("follow the routes of node %s: %s", sp.Name, path.Problem)
			node := speakerOf(sp)
			if remedy := cmp.Or(node.remedy(problem.ReturnPathLost), node.remedy(problem.NotSteering)); remedy != "" {
				step.Verdict, advice = VerdictWarning, remedy
			}
		default:
			const format = "leave node %s by the interface and the router by which the requests came (%s)"
			text = fmt.Sprintf(format, sp.Name, strings.Join(path.Interfaces, ", "))
		}
		step.add(text)
	}
	if isOff {
		step.add(fmt.Sprintf("if clients behind a router time out, turn the return path on: "+returnPathOn, e.Namespace))
	}
	if text := e.bypassed(o); text != "" {
		step.add(text)
	}
	if step.Text != "" {
		e.step(step, advice)
	}
}

// bypassed says which clients send their requests through a BGP router, and get the answers from the nodes directly; "" if none do.
func (e *explainer) bypassed(o planner.Outlook) string {
	var subnets []string
	for _, sp := range e.Speakers {
		if !slices.ContainsFunc(o.Routes, func(r planner.Route) bool { return r.Node == sp.Name }) {
			continue
		}
		for _, subnet := range subnetsWithRouters(sp.Status) {
			if subnet.Addr().Is4() == o.Addr.Is4() && !subnet.Contains(o.Addr) && !slices.Contains(subnets, subnet.String()) {
				subnets = append(subnets, subnet.String())
			}
		}
	}
	if len(subnets) == 0 {
		return ""
	}
	slices.Sort(subnets)
	return fmt.Sprintf("to clients in %s bypass the router, because the nodes are in their subnet. "+
		"If they hang, let its firewall accept packets to %s without a state", list(subnets), o.Addr)
}

// subnetsWithRouters returns the subnets of the interfaces on which a speaker has a BGP peer.
func subnetsWithRouters(s v1beta1.SpeakerStatus) (out []netip.Prefix) {
	for _, i := range s.Interfaces {
		subnets := reports.Subnets(i)
		isOnLink := func(session v1beta1.BGPSession) bool {
			router, _ := netip.ParseAddr(session.Address) // no subnet contains the zero Addr
			hasRouter := func(subnet netip.Prefix) bool { return subnet.Contains(router) }
			return !session.OnNode && slices.ContainsFunc(subnets, hasRouter)
		}
		if slices.ContainsFunc(s.Sessions, isOnLink) {
			out = append(out, subnets...)
		}
	}
	return out
}
