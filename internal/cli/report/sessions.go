package report

import (
	"cmp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
)

type Session struct {
	Node string `json:"node"`
	v1beta1.BGPSession

	observed bool // the speaker runs with --observe: it opens no sessions, and predictions consider this one established
	dead     bool // most other speakers cannot reach the node's speaker
}

func (s Session) Up() bool { return s.State == reports.SessionEstablished }

// cause returns the cause of a finding about the session: its node or its router. It is zero if nothing is wrong.
func (s Session) cause() cause {
	switch {
	case s.dead:
		return deadNodes
	case !s.Up():
		return cause{problem.SessionNotEstablished, s.Peer + " " + s.Reason} // a node that waits needs another remedy
	case s.bfdDown():
		return cause{problem.BFDDown, s.Peer}
	}
	return cause{}
}

func (s Session) bfdDown() bool { return s.BFD != "" && s.BFD != "Up" }

// Peers returns the sessions of all nodes, sorted by peer and node.
func Peers(s *Snapshot) []Session {
	out := []Session{}
	dead := deadSince(s)
	for _, sp := range s.Speakers {
		at, isDead := dead[sp.Name]
		for _, session := range sp.Status.Sessions {
			if isDead { // since the last report, the state has changed
				session.State, session.LastError = "Unknown", "most other speakers cannot reach this node's speaker; its last report may be out of date"
				session.Since = metav1.NewTime(at)
			}
			out = append(out, Session{sp.Name, session, sp.Status.Observing, isDead})
		}
	}
	slices.SortFunc(out, func(x, y Session) int { return cmp.Or(cmp.Compare(x.Peer, y.Peer), cmp.Compare(x.Node, y.Node)) })
	return out
}

// DaemonNote says what an established session with a routing daemon on the node does not prove; "" if there is none.
func DaemonNote(all []Session) string {
	if !slices.ContainsFunc(all, func(s Session) bool { return s.OnNode && s.Up() }) {
		return ""
	}
	return "Herald does not see whether a routing daemon on the node passes its routes on. If routers lack them: " +
		"FRR needs 'bgp allow-martian-nexthop', 'ip nht resolve-via-default' and the same for ipv6"
}

func PeerTable(now time.Time, all []Session) Table {
	t := Table{Head: []string{"PEER", "NODE", "ADDRESS", "STATE", "AGE", "BFD", "FAMILIES", "SENT", "LAST ERROR", "SINCE"}, Wide: 1}
	for _, p := range all {
		state := Cell{p.State, Bad}
		switch p.State {
		case reports.SessionEstablished:
			state.Tone = Good
		case "Disabled":
			state.Tone = Plain
		}
		if p.Reason != "" {
			state.Text += "," + p.Reason
		}
		bfd := Cell{Text: p.BFD}
		if p.bfdDown() {
			bfd.Tone = Bad
		}
		var families []string
		for _, f := range p.Families {
			families = append(families, string(f))
		}
		t.add(p.Peer, p.Node, p.Address, state, Age(now, p.Since.Time), bfd, strings.Join(families, ","), p.PrefixesSent, p.LastError, Stamp(p.Since.Time))
	}
	return t
}
