package cluster

import (
	"net/netip"

	"heraldlb.io/herald/internal/config"
)

// Settings are those of all advertisements of an address together.
type Settings struct {
	AllNodes    bool // one has distribution AllNodes
	FollowsPods bool // all have followPods
	Routed      bool // one has returnPath Routed
}

// Fallback returns the settings of an address that exceeds the share of its namespace in the steering container's memory. With
// these, it needs no buckets of its own: all nodes serve it, or the entry node does if not all nodes can.
func (s Settings) Fallback(r Reach) Settings {
	switch {
	case !s.AllNodes:
	case r == ReachAll:
		s.FollowsPods = false
	default:
		s.AllNodes = false
	}
	return s
}

// Asked returns the settings that the advertisements of an address ask for.
func (s *State) Asked(addr netip.Addr) Settings {
	out, pool := Settings{FollowsPods: true}, s.PoolOf(addr)
	add := func(by config.Selection) {
		with := Settings{
			AllNodes: out.AllNodes || by.AllNodes, FollowsPods: out.FollowsPods && !by.IgnoresPods, Routed: out.Routed || by.Routed,
		}
		if with != out && s.selects(by, pool, s.Holders[addr]) {
			out = with
		}
	}
	for _, a := range s.Config.L2Advertisements {
		add(a.Selection)
	}
	for _, a := range s.Config.BGPAdvertisements {
		add(a.Selection)
	}
	return out
}

// Granted returns the settings that an address has on this node: Asked, or their Fallback.
func (s *State) Granted(addr netip.Addr) Settings {
	if _, isBeyond := s.beyondShare[addr]; isBeyond {
		return s.Asked(addr).Fallback(s.ReachOf(addr))
	}
	return s.Asked(addr)
}

// SetBeyondShare notes that an address has begun or ceased to exceed the share of its namespace.
func (s *State) SetBeyondShare(addr netip.Addr, isBeyond bool) {
	if isBeyond {
		s.beyondShare[addr] = struct{}{}
	} else {
		delete(s.beyondShare, addr)
	}
	s.changes.Addresses[addr] = struct{}{}
}
