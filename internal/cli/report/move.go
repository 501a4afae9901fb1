package report

import (
	"fmt"
	"net/netip"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/planner"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/service"
)

// Relocation is the requested move of an address to a node.
type Relocation struct {
	Address  netip.Addr
	Services []string // that hold it
	From     string   // the node that announces it by ARP and NDP, or empty
	To       string
	Obstacle string // why the address would not stay on the new node; empty if it would

	Disruptions []Disruption
}

// Done reports whether the requested node already announces the address.
func (r Relocation) Done() bool { return r.From == r.To }

// Relocations predicts the moves of addresses to a node, with the speakers' code.
func Relocations(s *Snapshot, addrs []netip.Addr, to string) []Relocation {
	cfg, _ := config.New(s.Resources)
	scene := s.scene(cfg)
	outlooks, f := outlooksOf(scene), newForecast(scene, Speakers(s))
	out := make([]Relocation, len(addrs))
	for i, addr := range addrs {
		r := Relocation{Address: addr, Services: Holders(s, addr), From: scene.Claims[addr], To: to}
		if nodes := s.nodesWith(addr); len(nodes) > 0 && r.From == "" {
			r.Obstacle = "it is an address of node " + nodes[0] + ", and cannot move"
		} else if reason := scene.Stays(addr, to); reason != election.Fit {
			r.Obstacle = fmt.Sprintf("%s (%s)", owner.Because(reason), reason)
		}
		r.Disruptions = f.ofMove(s.withSessions([]planner.Outlook{outlooks[addr]})[0], r.From, to)
		out[i] = r
	}
	return out
}

// ofMove returns what breaks when an address gets another owner.
func (f forecast) ofMove(o planner.Outlook, from, to string) []Disruption {
	before, after := o, o
	before.Owner, after.Owner = from, to
	return f.disruptions(before, after)
}

// Holders returns the names of the Services that have an address.
func Holders(s *Snapshot, addr netip.Addr) (names []string) {
	for i := range s.Services {
		svc := &s.Services[i]
		if service.AddressesOf(svc).Has(addr) {
			names = append(names, svc.Namespace+"/"+svc.Name)
		}
	}
	return names
}

// Owner returns the node that announces an address by ARP and NDP, or an empty name.
func Owner(s *Snapshot, addr netip.Addr) string {
	for _, a := range Announcements(s, Filter{IP: addr}) {
		if a.Role == v1beta1.RoleOwner && a.Protocol == v1beta1.ProtocolL2 {
			return a.Node
		}
	}
	return ""
}
