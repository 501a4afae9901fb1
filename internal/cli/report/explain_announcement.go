package report

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/planner"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// announcement checks the steps from each address to the nodes that receive its traffic.
func (e *explainer) announcement(held []service.Held) {
	scene := e.scene(e.config)
	outlooks, f := outlooksOf(scene), newForecast(scene, e.speakers)
	for _, h := range held {
		o := outlooks[h.Addr]
		if o.Pool == "" {
			e.step(Step{Title: "Advertisements", Address: h.Addr.String(), Verdict: VerdictFailed, Text: "the address is not in any pool, so it is not announced"},
				"add the address to a pool, or request another address")
			continue
		}
		if e.advertisements(o) {
			if len(o.L2) > 0 {
				e.nodes(o)
			}
			if len(o.BGP) > 0 {
				e.routers(o)
			}
		}
		e.connections(f, o)
		e.placement(o.Addr)
		e.dependence(f, o)
		e.disruptions(f, o)
		e.currentAnnouncements(h.Addr)
		e.clients(h.Addr)
		e.nodeFaults(h.Addr)
		e.answers(o)
	}
}

// advertisements describes which advertisements select the address, and why the others do not.
func (e *explainer) advertisements(o planner.Outlook) bool {
	step := Step{Title: "Advertisements", Address: o.Addr.String(), Verdict: VerdictOK}
	var selected []string
	add := func(object string, selects, selectsPool bool) {
		switch {
		case selects:
			selected = append(selected, object)
		case selectsPool:
			step.Evidence = append(step.Evidence, object+" selects pool "+o.Pool+", but its serviceSelectors do not select this Service")
		default:
			step.Evidence = append(step.Evidence, object+" does not select pool "+o.Pool)
		}
	}
	for _, a := range e.config.L2Advertisements {
		add("L2Advertisement "+a.Name, slices.Contains(o.L2, a.Name), a.SelectsPool(o.Pool))
	}
	for _, a := range e.config.BGPAdvertisements {
		add("BGPAdvertisement "+a.Name, slices.Contains(o.BGP, a.Name), a.SelectsPool(o.Pool))
	}
	step.Text = "selected by " + list(selected)
	if len(selected) > 0 {
		e.step(step)
		return true
	}
	step.Verdict, step.Text = VerdictFailed, fmt.Sprintf("no advertisement selects pool %s and this Service, so the address is not announced", o.Pool)
	e.step(step, "create an "+e.config.AdvertisementsFor(o.Pool)+" with ipAddressPools: ["+o.Pool+"], or change an existing one")
	return false
}

// nodes describes why each node owns the address, could own it, or cannot.
func (e *explainer) nodes(o planner.Outlook) {
	step := Step{Title: "Nodes", Address: o.Addr.String(), Verdict: VerdictOK}
	if e.skip(step, sceneInputs...) {
		return
	}
	eligible := 0
	for _, v := range o.Verdicts {
		switch v.Reason {
		case election.Fit:
			eligible++
			step.Evidence = append(step.Evidence, v.Node+": is the selected owner")
		case election.Claimed, election.Unclaimed, election.LessPreferred, election.Draining, election.LinkSilent, election.ServicePathDown,
			election.Impaired, election.PartialEndpoints,
			election.OnlyTerminating:
			eligible++
			fallthrough
		default:
			step.Evidence = append(step.Evidence, fmt.Sprintf("%s: %s (%s)", v.Node, owner.Because(v.Reason), v.Reason))
		}
	}
	step.Text = fmt.Sprintf("%d of %d can announce it by ARP or NDP", eligible, len(o.Verdicts))
	if eligible > 0 || len(o.Routes) > 0 {
		e.step(step)
		return
	}
	step.Verdict = VerdictFailed
	advice := cmp.Or(o.Mismatch, "make one of the nodes eligible: the reasons are listed above")
	if len(o.Verdicts) == 0 {
		step.Text, advice = "there are no nodes and no speakers", e.remedy(problem.NotAnnounced)
	}
	e.step(step, advice)
}

// routers describes which nodes announce the address to routers, and the state of their sessions.
func (e *explainer) routers(o planner.Outlook) {
	step := Step{Title: "Routers", Address: o.Addr.String(), Verdict: VerdictOK}
	if e.skip(step, sceneInputs...) {
		return
	}
	up, observed, down := 0, 0, 0
	var sessions []Session
	for _, r := range o.Routes {
		if len(r.Peers) == 0 {
			step.Evidence = append(step.Evidence, r.Node+": no BGPPeer selects it")
		}
		for _, p := range Peers(e.Snapshot) {
			if p.Node != r.Node || !slices.Contains(r.Peers, p.Peer) {
				continue
			}
			sessions = append(sessions, p)
			line := fmt.Sprintf("%s: session with %s (%s) has been %s for %s", r.Node, p.Peer, p.Address, p.State, Age(e.Now, p.Since.Time))
			switch {
			case p.Up():
				up++
				if p.bfdDown() {
					line += ", but its BFD session is down"
				}
			case p.observed:
				observed++
			default:
				down++
			}
			if !p.Up() && p.LastError != "" {
				line += ": " + p.LastError
			}
			step.Evidence = append(step.Evidence, line)
		}
	}
	step.Text = fmt.Sprintf("%d nodes can announce it by BGP, over %s", len(o.Routes), Count(up, "established session"))
	if note := DaemonNote(sessions); note != "" {
		step.Text += ". " + note
	}
	advice := ""
	switch {
	case len(o.Routes) == 0:
		step.Verdict, advice = VerdictFailed, "check nodeSelectors of the BGPAdvertisement, the nodes' labels, and the Service's endpoints"
	case up+observed == 0:
		step.Verdict, advice = VerdictFailed, e.remedy(problem.Unannounced.Of(service.ReasonNoSession))
	case down > 0:
		step.Verdict, advice = VerdictWarning, "check why a session is not established: heraldctl peers"
	}
	e.step(step, advice)
}

// currentAnnouncements describes what the speakers report.
func (e *explainer) currentAnnouncements(addr netip.Addr) {
	step := Step{Title: "Announcement", Address: addr.String(), Verdict: VerdictOK}
	if e.skip(step, InputAnnouncements) {
		return
	}
	announced := false
	for _, a := range e.announced {
		if a.source.Addr != addr {
			continue
		}
		announced = announced || a.Role != v1beta1.RoleNone && !a.withoutSession() && (!a.observed() || e.Observes())
		step.add(a.describe(e.Now))
	}
	advice := ""
	switch {
	case step.Text == "":
		step.Verdict, advice = VerdictFailed, e.remedy(problem.NotAnnounced)
		step.Text = cmp.Or(e.formerOwners()[holding{e.key.String(), addr}], "no speaker has reported the address")
	case !announced:
		step.Verdict = VerdictFailed
	}
	e.step(step, advice)
}

// clients describes what other nodes found when they tried the address as clients would.
func (e *explainer) clients(addr netip.Addr) {
	r := e.reported().reach[holding{e.key.String(), addr}]
	step := Step{Title: "Clients", Address: addr.String(), Verdict: VerdictOK, Text: r.Describe(addr.String())}
	if r.Result == "" {
		e.caveat = cmp.Or(e.caveat, "no other node has checked "+addr.String())
		return
	}
	if age := Age(e.Now, r.Since); age != "" {
		step.Text += ", for " + age
	}
	if len(r.Failed) > 0 {
		step.Verdict = VerdictFailed
		if r.Result == v1beta1.ResultPartly {
			step.Verdict = VerdictWarning
		}
	}
	if r.Reason != "" && len(r.Failed) == 0 {
		e.note(&step, limitOf(e.svc, addr, r).Remedy)
	}
	advice := e.remedy(problem.Unreached.Of(string(r.Result)))
	about := keep(e.announced, func(a Announcement) bool { return a.source.Addr == addr })
	if why := whyUnreached(r, about); why != "" && len(r.Failed) > 0 {
		step.Evidence, advice = append(step.Evidence, why), why
	}
	e.step(step, advice)
}
