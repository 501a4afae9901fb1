package leases

import (
	"net/netip"

	"heraldlb.io/herald/internal/cluster"
)

// UsersIn returns who uses an address, as far as speakers know: nodes, pools and leases. The controller knows more, and
// checks again. The function does not read the state, so other goroutines can call it.
func UsersIn(s *cluster.State) func(netip.Addr) string {
	cfg, users := s.Config, map[netip.Addr]string{}
	for _, l := range cfg.Leases {
		if len(s.Holders[l.Addr]) > 0 {
			users[l.Addr] = "Service " + s.Holders[l.Addr][0].String()
		}
	}
	for name, n := range s.Nodes {
		for _, addr := range n.Addresses {
			users[addr] = "Node " + name
		}
	}
	for name, m := range s.Members {
		for _, i := range m.Health.Interfaces {
			users[i.IPv4] = "Node " + name
		}
	}
	return func(addr netip.Addr) string {
		if pool, contains := cfg.PoolOf(addr); contains && users[addr] == "" {
			return "IPAddressPool " + pool.Name
		}
		return users[addr]
	}
}
