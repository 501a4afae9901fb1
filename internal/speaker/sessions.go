package speaker

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/problem"
)

// The reasons of the events on a BGPPeer.
const (
	eventSessionEstablished = "SessionEstablished"
	eventSessionDown        = "SessionDown"
)

// established returns the established sessions by peer. If this speaker only observes, it returns all sessions that there would be.
func (b *bgpPart) established() map[string]bgp.Session {
	out := map[string]bgp.Session{}
	for _, s := range b.sessions {
		if s.State == bgp.Established || b.observes {
			out[s.Peer] = s
		}
	}
	return out
}

// peerOnLink reports whether the peer of a session is a router on the link of an interface. A daemon on this node is
// not: only the daemon knows where its routers are.
func peerOnLink(s bgp.Session, i network.Interface) bool {
	return !s.OnNode && (s.Address.Zone() == i.Name || i.HasSubnetOf(s.Address))
}

// addHealth reports whether this node has BGP peers, but no session, and its part in the test for a cordon.
func (b *bgpPart) addHealth(h *gossip.Health) {
	h.Unheard = len(b.sessions)+len(b.waiting) > 0 && len(b.published.sessions) == 0
	h.WantsTest, h.Test = b.routes.WantsTest(), b.routes.Result(b.published.steering.Preflight)
}

func (b *bgpPart) addStatus(s *v1beta1.SpeakerStatus) {
	s.Sessions = b.status()
	addProblems(s, problem.PrefixLimitNear.Report(crowdedSessions(b.published.sessions)))
}

// updateSessions reads the sessions, and records an event for each that was established or ended.
func (b *bgpPart) updateSessions(c *changes) {
	before := b.published.sessions
	b.sessions, b.stale = b.driver.Sessions(), false
	now := b.established()
	b.published.sessions = now
	same := func(x, y bgp.Session) bool { return x.Address == y.Address && slices.Equal(x.Families, y.Families) }
	if c.sessions = !maps.EqualFunc(before, now, same); c.sessions {
		b.routes.SessionsChanged()
	}
	for _, s := range b.sessions {
		old, was := before[s.Peer]
		_, is := now[s.Peer]
		if was && (!is || !old.Since.Equal(s.Since)) {
			b.recordSessionEvent(s.Peer, corev1.EventTypeWarning, eventSessionDown,
				fmt.Sprintf("BGP session of node %s with %s ended: %s", b.node, old.Address, s.LastError))
		}
		if is && (!was || !old.Since.Equal(s.Since)) {
			b.recordSessionEvent(s.Peer, corev1.EventTypeNormal, eventSessionEstablished,
				fmt.Sprintf("BGP session of node %s with %s is established, AS number %d", b.node, s.Address, s.ASN))
		}
	}
}

// recordSessionEvent records an event on a BGPPeer, or on the Node if the BGPPeer is no API object.
func (b *bgpPart) recordSessionEvent(peer, kind, reason, note string) {
	n, known := b.state.Nodes[b.node]
	if !known {
		return
	}
	regarding := nodeReference(n)
	for _, p := range b.state.Config.BGPPeers {
		if p.Name == peer && p.UID != "" {
			regarding = corev1.ObjectReference{APIVersion: v1beta1.GroupVersion.String(), Kind: config.KindBGPPeer, Name: p.Name, UID: p.UID}
		}
	}
	b.events.Record(kube.Event{Regarding: regarding, Type: kind, Reason: reason, Action: "Announce", Note: note})
}

// status returns the sessions, and the peers that are suspended.
func (b *bgpPart) status() (out []v1beta1.BGPSession) {
	lacks := map[string]v1beta1.BGPSession{}
	for _, w := range b.waiting {
		lacks[w.Peer] = w
	}
	for _, s := range b.sessions {
		one := v1beta1.BGPSession{
			Peer: s.Peer, State: string(s.State), Since: second(s.Since), LastError: cut(s.LastError), Families: s.Families,
			PrefixesSent: int32(s.Sent), PrefixLimit: int32(s.PrefixLimit), OnNode: s.OnNode,
		}
		if s.NoGateway != "" {
			one.Reason, one.LastError = problem.ReasonNoDefaultGateway, s.NoGateway
		}
		if s.State != bgp.Established && s.State != bgp.Waiting && s.State != bgp.Disabled {
			one.State = string(bgp.Idle) // the states of an attempt to connect change each second
		}
		if s.Address.IsValid() {
			one.Address = s.Address.String()
		}
		if s.BFD != nil {
			one.BFD = s.BFD.State.String()
		}
		if w, ok := lacks[s.Peer]; ok { // it keeps its last valid settings
			one.Reason, one.LastError = w.Reason, w.LastError
			delete(lacks, s.Peer)
		}
		out = append(out, one)
	}
	out = slices.AppendSeq(out, maps.Values(lacks))
	slices.SortFunc(out, func(x, y v1beta1.BGPSession) int { return strings.Compare(x.Peer, y.Peer) })
	return out
}

// crowdedSessions says which routers send almost as many prefixes as allowed; "" if there are none.
func crowdedSessions(sessions map[string]bgp.Session) string {
	var crowded []string
	for _, name := range slices.Sorted(maps.Keys(sessions)) {
		if s := sessions[name]; s.Crowded() {
			crowded = append(crowded, fmt.Sprintf("%s (limit %d)", name, s.PrefixLimit))
		}
	}
	if len(crowded) == 0 {
		return ""
	}
	return "Routers send many prefixes, which Herald does not use. " +
		"Above the limit their session is closed for a minute: filter the routes that they send to the nodes. " +
		"BGPPeers: " + strings.Join(crowded, ", ")
}
