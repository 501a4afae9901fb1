package cluster

import (
	"strings"
	"testing"

	"heraldlb.io/herald/internal/network"
)

func TestLinksAreTheInterfacesOnWhichPacketsCanArrive(t *testing.T) {
	s := New("n1")
	for _, step := range []struct {
		story, attached, inRing, want string
		changed                       bool // by SetAttached
	}{
		{"the node has two networks", "eth0 eth1", "eth0 eth1", "eth0 eth1", false},
		{"eth1 loses its carrier", "eth0 eth1", "eth0", "eth0 eth1", false},
		{"eth1 is removed", "eth0", "eth0", "eth0", true},
		{"eth0 becomes a port, and the ring does not know yet", "", "eth0", "", true},
		{"eth0 is released before the ring knows", "eth0", "eth0", "eth0", true},
		{"eth0 becomes a port again, and a late report names it", "br0", "br0 eth0", "br0", true},
	} {
		changed := s.SetAttached(strings.Fields(step.attached))
		self := network.Member{Node: "n1"}
		for name := range strings.FieldsSeq(step.inRing) {
			self.Health.Interfaces = append(self.Health.Interfaces, network.Interface{Name: name, ARP: true})
		}
		s.SetMembers([]network.Member{self})
		var names []string
		for _, i := range s.Links {
			names = append(names, i.Name)
		}
		if got := strings.Join(names, " "); got != step.want || changed != step.changed {
			t.Errorf("%s: %q, changed: %t; want %q, %t", step.story, got, changed, step.want, step.changed)
		}
	}
}
