package gossip

import (
	"maps"
	"slices"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
)

// macBook has the MACs that the other nodes reported last. Members tell each other those of the missing nodes: such a node may
// still be on the link, where a speaker that has started since would take it for a host outside the cluster.
type macBook struct {
	*state
	byNode map[string][]network.MAC
	fresh  map[string]struct{} // the nodes whose MACs TakeMACs has not returned yet
}

// TakeMACs returns the MACs of other nodes that this member has learned since the last call, from those nodes or from others.
// Changed receives a value when there are some.
func (r *Ring) TakeMACs() (macs []network.MAC) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node := range r.macs.fresh {
		macs = append(macs, r.macs.byNode[node]...)
	}
	clear(r.macs.fresh)
	return macs
}

// update notes the MACs that a member reports. s.mu must be held, as for set and forgetUnexpected.
func (s *macBook) update(m Member) {
	var macs []network.MAC
	for _, i := range m.Health.Interfaces {
		macs = append(macs, i.MACs()...)
	}
	s.set(m.Node, macs)
}

func (s *macBook) set(node string, macs []network.MAC) {
	if node == s.cfg.Node || len(macs) == 0 || slices.Equal(macs, s.byNode[node]) {
		return
	}
	s.byNode[node], s.fresh[node] = macs, struct{}{}
	idle.Notify(s.changed)
}

// forgetUnexpected forgets the nodes that are neither expected nor alive.
func (s *macBook) forgetUnexpected() {
	maps.DeleteFunc(s.byNode, func(node string, _ []network.MAC) bool {
		_, alive := s.members[node]
		return !alive && !s.wants(node)
	})
}

// sections returns the MACs of the nodes that report no interfaces, for the exchange of full states. s.mu must not be held.
func (s *macBook) sections() (out []section) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, macs := range s.byNode {
		if len(s.members[node].Health.Interfaces) == 0 && s.wants(node) {
			out = append(out, section{sectionMACs, writeMACs(node, macs)})
		}
	}
	return out
}

// handleReport processes what another member knows about a node. It replaces nothing, because it may be older. s.mu must not be held.
func (s *macBook) handleReport(b []byte) error {
	node, macs, err := readMACs(b)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byNode[node] == nil {
		s.set(node, macs)
	}
	return nil
}
