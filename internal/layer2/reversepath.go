package layer2

import (
	"slices"

	"heraldlb.io/herald/internal/netmon"
)

// Filtered is an interface on which the kernel drops packets from clients beyond the link, because replies would leave
// through another interface: strict reverse path filtering (RFC 3704, section 2.2).
type Filtered struct {
	Interface string
	Default   string // the interface through which replies to such clients leave
}

// FilteredInterfaces returns the interfaces on which the kernel drops IPv4 packets from clients beyond the link. It
// considers those of Interfaces for which clients returns true. Changed does not signal a different result.
func (a *Announcer) FilteredInterfaces(clients func(Interface) bool) ([]Filtered, error) {
	a.mu.Lock()
	published := a.published
	a.mu.Unlock()

	var strict []string
	for _, i := range published {
		if i.ARP && clients(i) && netmon.FiltersStrictly(i.Name) {
			strict = append(strict, i.Name)
		}
	}
	if len(strict) == 0 {
		return nil, nil
	}
	way := netmon.Uplinks(true)
	if len(way) == 0 { // without a default route, clients beyond the links get no replies anyway
		return nil, nil
	}
	var out []Filtered
	for _, name := range strict {
		if !slices.Contains(way, name) {
			out = append(out, Filtered{Interface: name, Default: way[len(way)-1]})
		}
	}
	return out, nil
}
