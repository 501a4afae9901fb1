package report

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// This file contains the rules about speakers, nodes and routers.

// deadNodes is the cause of everything that nodes take with them when their speakers disappear.
var deadNodes = cause{problem: problem.SpeakerUnseen}

func unreadySpeakers(s *Snapshot, st *Status) (out []Finding) {
	if len(st.Speakers) == 0 && len(s.Nodes) > 0 && s.DaemonSet != nil {
		out = append(out, found(problem.NoSpeakers, s.daemonSet(), "it selects no node, so no address is announced"))
	}
	unseen := map[string]bool{}
	for _, sp := range st.Speakers {
		unseen[sp.Node] = sp.State == SpeakerUnseen
	}
	for _, sp := range st.Speakers {
		switch sp.State {
		case SpeakerAbsent:
			out = append(out, found(problem.SpeakerAbsent, sp.object(), sp.Message))
		case SpeakerUnseen:
			f := found(problem.SpeakerUnseen, sp.object(), sp.Message).since(sp.since)
			f.summary = problem.SpeakerUnseen.Meaning
			if len(sp.Unreachable) > 0 || sp.nodeDown {
				f.Remedy, f.summary = "check whether the node is running, and its network", "its node is down"
			}
			out = append(out, f)
		case SpeakerNotReady:
			out = append(out, found(problem.SpeakerNotReady, sp.object(), sp.Message).since(sp.since))
		}
		if len(sp.Missing) > 0 && sp.State != SpeakerUnseen {
			f := found(problem.MembersMissing, sp.object(), "it cannot reach the speakers on "+list(sp.Missing))
			f.cause.subject = list(sp.Missing)
			if !slices.ContainsFunc(sp.Missing, func(node string) bool { return !unseen[node] }) {
				f.cause = deadNodes
			}
			out = append(out, f)
		}
	}
	return out
}

func brokenServicePaths(_ *Snapshot, st *Status) (out []Finding) {
	for _, sp := range st.Speakers {
		if f, broken := sp.brokenServicePath(); broken {
			out = append(out, f)
		}
	}
	return out
}

// brokenServicePath returns what is wrong with the node's service proxy.
func (sp Speaker) brokenServicePath() (f Finding, broken bool) {
	p := problem.ServicePathDown
	if sp.silent {
		p = problem.ServicePathSilent
	}
	return found(p, sp.object(), p.Meaning).since(sp.pathSince), sp.silent || sp.ServicePath == metav1.ConditionFalse
}

// nodeProblems finds what the nodes have measured themselves.
func nodeProblems(_ *Snapshot, st *Status) (out []Finding) {
	for _, sp := range st.Speakers {
		out = append(out, sp.measured...)
	}
	return out
}

// addressConflicts finds other hosts that answer for addresses of Services.
func addressConflicts(s *Snapshot, _ *Status) (out []Finding) {
	cfg, _ := config.New(s.Resources)
	for _, sp := range s.Speakers {
		for _, c := range sp.Status.Conflicts {
			effect := "both answer"
			if c.Held {
				effect = "the speaker does not announce it until that host is gone"
			}
			f := found(problem.AddressConflict, object{kind: problem.KindSpeaker, name: sp.Name},
				fmt.Sprintf("%s is also used by %s on the link of %s: %s", c.Address, c.MAC, c.Interface, effect))
			if addr, err := netip.ParseAddr(c.Address); err == nil {
				holder := poolOfHolder(s, addr)
				if pool, ok := cfg.PoolOf(addr); ok {
					f.Remedy += ", or " + cfg.Vacate(pool.Name)
				} else if pool, _ := cfg.Pool(holder); pool.DHCP != nil {
					f.Remedy += ", or " + cfg.Vacate(holder)
				} else if cfg.HasPool(holder) { // it is already excluded
					f.Remedy += ", or " + config.Renumber(holder)
				}
			}
			f.address, f.cause.subject = c.Address, c.Address
			out = append(out, f)
		}
	}
	return out
}

// poolOfHolder returns the pool from which a Service has an address, or an empty text.
func poolOfHolder(s *Snapshot, addr netip.Addr) string {
	for i := range s.Services {
		for _, h := range service.AddressesOf(&s.Services[i]) {
			if h.Addr == addr {
				return h.Pool
			}
		}
	}
	return ""
}

// kernelAnswers finds nodes whose kernel answers for addresses of Services.
func kernelAnswers(s *Snapshot, _ *Status) (out []Finding) {
	for _, sp := range s.Speakers {
		for _, k := range sp.Status.KernelAddresses {
			const format = "the node's kernel answers for %s on %s, because the address is bound to %s"
			f := found(problem.KernelAnswers, object{kind: problem.KindSpeaker, name: sp.Name},
				fmt.Sprintf(format, k.Address, k.Interface, k.Bound))
			f.address = k.Address
			out = append(out, f)
		}
	}
	return out
}

func brokenSessions(s *Snapshot, st *Status) (out []Finding) {
	total, broken := map[string]int{}, map[cause][]string{} // sessions by peer, and nodes by cause
	for _, p := range st.peers {
		if p.State != "Disabled" && !p.dead {
			total[p.Peer]++
			broken[p.cause()] = append(broken[p.cause()], p.Node)
		}
	}
	for _, p := range st.peers {
		peer, router := object{kind: KindRouter, name: p.Peer}, cmp.Or(p.Address, p.Peer)
		var f Finding
		var why string
		switch {
		case p.State == "Disabled", p.cause() == cause{}:
			continue
		case p.Up():
			why = problem.BFDDown.Meaning
			message := fmt.Sprintf("the BFD session of node %s with %s is down, so %s", p.Node, router, why)
			f = found(problem.BFDDown, peer, message)
		default:
			state := "has no session with " + router
			if age := Age(s.Now, p.Since.Time); age != "" {
				state = fmt.Sprintf("has had no session with %s for %s", router, age)
			}
			why = cmp.Or(p.LastError, "no error was reported")
			message := fmt.Sprintf("node %s %s, and is %s: %s", p.Node, state, cmp.Or(p.Reason, p.State), why)
			f = found(problem.SessionNotEstablished, peer, message).since(p.Since.Time)
			f.Remedy = cmp.Or(problem.Unresolved.Of(p.Reason).Remedy, f.Remedy) // if it waits, the router is not at fault
		}
		f.cause = p.cause()
		where := Count(total[p.Peer], "node")
		switch nodes := broken[f.cause]; {
		case len(nodes) == total[p.Peer]:
		case len(nodes) <= maxAffected:
			where = list(nodes)
		default:
			where = fmt.Sprintf("%d of %s", len(nodes), where)
		}
		f.summary = "on " + where + ": " + why
		out = append(out, f)
	}
	return out
}
