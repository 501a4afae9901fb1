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

func TestMissingNodeIsUnmetUnlessItsInterfacesAreKnown(t *testing.T) {
	member := func(node string, interfaces ...string) network.Member {
		m := network.Member{Node: node}
		for _, name := range interfaces {
			m.Health.Interfaces = append(m.Health.Interfaces, network.Interface{Name: name, ARP: true})
		}
		return m
	}
	const lan, mgmt = "eth0", "eth1"
	s, self := New("n1"), member("n1", lan, mgmt)
	s.Read(News{Nodes: map[string]Node{"n1": {}, "n2": {}, "n3": {Speakerless: true}}})
	for _, step := range []struct {
		story  string
		others []network.Member
		want   bool
	}{
		{"n1 starts alone", nil, true},
		{"n2 joins without its cable to the clients", []network.Member{member("n2", mgmt)}, false},
		{"n2 is lost, and may have that cable back", nil, true},
		{"n2 returns with it", []network.Member{member("n2", lan, mgmt)}, false},
		{"n2 is lost again", nil, false},
	} {
		s.SetMembers(append(step.others, self))
		if got := s.MissesUnmetNode(); got != step.want {
			t.Errorf("%s: got %t, want %t", step.story, got, step.want)
		}
	}
}
