package serving

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/internal/network"
)

func TestProbesGoToNeighborsThatSendThemBack(t *testing.T) {
	type change func(*network.Member)
	var (
		steppedBack change = func(m *network.Member) { m.Health.Steers, m.Health.SteppedBack = false, true }
		cannotEcho  change = func(m *network.Member) { m.Health.Echoes = false }
		cutOff      change = func(m *network.Member) { m.Health.Interfaces[0].Link = network.LinkSilent }
	)
	for _, c := range []struct {
		story   string
		changes map[string]change
		want    string
	}{
		{"n4 begins with the next node", nil, "eth0 [n5 n1 n2]"},
		{"one has an earlier version", map[string]change{"n5": cannotEcho}, "eth0 [n1 n2 n3]"},
		{"one hears nobody", map[string]change{"n1": cutOff}, "eth0 [n5 n2 n3]"},
		{"the network filters some", map[string]change{"n5": steppedBack, "n1": steppedBack}, "eth0 [n2 n3 n5]"},
		{"n4 hears nobody, so that the network's filter would not be the cause", map[string]change{"n4": cutOff}, ""},
	} {
		p := largeCluster("n4", 5, nil)
		var members []network.Member
		for _, m := range p.Members {
			m.Health.Echoes, m.Health.Interfaces = true, slices.Clone(m.Health.Interfaces)
			if change := c.changes[m.Node]; change != nil {
				change(&m)
			}
			members = append(members, m)
		}
		p.SetMembers(members)
		table, _ := p.Update(epoch)
		var got []string
		for _, n := range p.Neighbors(table.Links, []string{"eth0"}) {
			got = append(got, fmt.Sprint(n.Interface, " ", n.Nodes))
			isSteppedBack := func(node string) bool { return p.Members[node].Health.SteppedBack }
			if steer := slices.DeleteFunc(slices.Clone(n.Nodes), isSteppedBack); len(table.SteeringPeers(n)) != len(steer) {
				t.Errorf("%s: %v count as steering, want %v", c.story, table.SteeringPeers(n), steer)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: probes go to %v, want %s", c.story, got, c.want)
		}
	}
}
