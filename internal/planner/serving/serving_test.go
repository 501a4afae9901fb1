package serving

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// The objects of tests, by short names.
var (
	pool          = plannertest.Pool
	advertisement = plannertest.Advertisement
	mustConfig    = plannertest.Config
	on            = plannertest.On
	alive         = plannertest.Alive
	readyNode     = plannertest.Node
	nodeFacts     = clustertest.Nodes
	anywhere      = clustertest.Anywhere

	epoch   = time.Unix(0, 0) // when a test begins
	shop    = plannertest.Key("shop")
	vipAddr = netip.MustParseAddr(vip)
)

const vip = "192.0.2.100"

// speaker is the Planner of a node, with what it knows of the cluster.
type speaker struct {
	*cluster.State
	*Planner
}

func newSpeaker(name string) speaker {
	s := cluster.New(name)
	return speaker{s, New(s)}
}

// Update decides on what has changed.
func (s speaker) Update(now time.Time) (steering.Table, time.Time) {
	s.State.Update(now)
	return s.Planner.Update(now)
}

// threeNodes returns the planner of the first of three members with a configuration and no Service.
func threeNodes(t testing.TB) (p speaker, n1, n2, n3 network.Member) {
	p = newSpeaker("n1")
	distribute(t, p, v1beta1.DistributionEntryNode)
	p.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	eth0 := on("eth0", "192.0.2.0/24")
	n1, n2, n3 = alive("n1", eth0), alive("n2", eth0), alive("n3", eth0)
	n1.Health.Rules, n2.Health.Rules, n3.Health.Rules = network.FlowRules, network.FlowRules, network.FlowRules
	p.SetMembers([]network.Member{n1, n2, n3})
	p.State.Update(epoch.Add(-cluster.Gathering)) // they have been in the ring for a while
	return p, n1, n2, n3
}

// distribute sets the distribution of the only advertisement.
func distribute(t testing.TB, p speaker, d v1beta1.Distribution) {
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{Distribution: d})))
}

// servedBy returns the nodes that serve an address, with their weights.
func servedBy(t steering.Table, addr netip.Addr) string {
	i, known := t.Addresses[addr]
	switch {
	case !known:
		return "unknown"
	case i == steering.EntryNode:
		return "entry node"
	}
	out := ""
	for _, n := range t.Sets[i].ForTCP() {
		out += fmt.Sprintf("%s:%d ", n.Name, n.Weight)
	}
	if t.Sets[i].ByClient {
		out += "by client"
	}
	return out
}

func TestServingNodes(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	n1.Health.Steers, n2.Health.Steers, n3.Health.Steers = true, true, true
	p.SetService(shop, anywhere(vip))
	now := epoch
	at := func(d time.Duration) steering.Table {
		now = now.Add(d)
		t, _ := p.Update(now)
		return t
	}
	for _, step := range []struct {
		story string
		do    func()
		after time.Duration
		want  string
	}{
		{"the entry node does by default", func() { distribute(t, p, ""); p.SetMembers([]network.Member{n1, n2, n3}); at(0) }, 2 * time.Second, "entry node"},
		{"all nodes do if an advertisement has distribution AllNodes", func() { distribute(t, p, v1beta1.DistributionAllNodes) }, 0, "n1:0 n2:0 n3:0 "},
		{"not one that is drained", func() {
			drained := readyNode("n2")
			drained.Annotations = map[string]string{cluster.AnnotationDrain: "true"}
			p.SetNodes(nodeFacts(readyNode("n1"), drained, readyNode("n3")))
		}, 0, "n1:0 n3:0 "},
		{"nor one whose service proxy is down", func() {
			broken := n3
			broken.Health.ServicePathDown = true
			p.SetMembers([]network.Member{n1, n2, broken})
		}, 0, "n1:0 "},
		{"one that cannot serve all clients of the other family does", func() {
			impaired := n3
			impaired.Health.Impaired.IPv6 = true
			p.SetMembers([]network.Member{n1, n2, impaired})
		}, 0, "n1:0 n3:0 "},
		{"but not if it is this family", func() {
			impaired := n3
			impaired.Health.Impaired.IPv4 = true
			p.SetMembers([]network.Member{n1, n2, impaired})
		}, 0, "n1:0 "},
		{"nor with outdated rules", func() {
			outdated := n3
			outdated.Health.Outdated = true
			p.SetMembers([]network.Member{n1, n2, outdated})
		}, 0, "n1:0 "},
		{"one that has just begun to steer does soon", func() {
			fresh := n3
			fresh.Health.Steers = false
			p.SetMembers([]network.Member{n1, n2, fresh})
			at(0)
			at(steering.Lasting / 2)
			p.SetMembers([]network.Member{n1, n2, n3})
			p.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
		}, 0, "n1:0 n2:0 "},
		{"which is now", func() {}, steering.Settling, "n1:0 n2:0 n3:0 "},
	} {
		step.do()
		if got := servedBy(at(step.after), vipAddr); got != step.want {
			t.Errorf("%s: served by %q, want %q", step.story, got, step.want)
		}
	}
}

// Moving its share for a moment would move clients with session affinity, and change the rules of all nodes twice.
func TestRestartingSpeakerKeepsItsShareUntilItHasABGPSession(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", "BGPAdvertisement all {distribution: AllNodes}",
		"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, gracefulRestart: {restartTime: 60s}}"))
	p.SetService(shop, anywhere(vip))
	n1.Health.Steers, n2.Health.Steers = true, true
	now := epoch
	for _, step := range []struct {
		story                 string
		after                 time.Duration
		away, steers, unheard bool
		want                  string
	}{
		{"all have sessions", 0, false, true, false, "n1:0 n2:0 n3:0 "},
		{"the speaker of n3 restarts", time.Minute, true, false, false, "n1:0 n2:0 n3:0 "},
		{"the new one connects to the router", 2 * time.Second, false, true, true, "n1:0 n2:0 n3:0 "},
		{"it does not succeed", restartTime, false, true, true, "n1:0 n2:0 "},
	} {
		n3.Away, n3.Health.Steers, n3.Health.Unheard, now = step.away, step.steers, step.unheard, now.Add(step.after)
		p.SetMembers([]network.Member{n1, n2, n3})
		if table, _ := p.Update(now); servedBy(table, vipAddr) != step.want {
			t.Errorf("%s: served by %q, want %q", step.story, servedBy(table, vipAddr), step.want)
		}
	}
}

func TestUnattendedNodeGetsNoNewConnections(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	for i, m := range []*network.Member{&n1, &n2, &n3} {
		m.Health.Steers = true
		m.Health.Interfaces = slices.Clone(m.Health.Interfaces)
		m.Health.Interfaces[0].MAC = network.MAC{2, 0, 0, 0, 0, byte(i + 1)}
	}
	distribute(t, p, v1beta1.DistributionAllNodes)
	p.SetService(shop, anywhere(vip))
	p.SetMembers([]network.Member{n1, n2, n3})
	p.Update(epoch)
	p.SetMembers([]network.Member{n1, n2})
	p.Unattended = []network.Member{n3}
	table, _ := p.Update(epoch.Add(steering.Settling))
	if got := servedBy(table, vipAddr); got != "n1:0 n2:0 " {
		t.Errorf("new connections are served by %s", got)
	}
	if len(table.Links) != 1 || len(table.Links[0].Peers) != 2 || table.Links[0].Peers[1].Node != "n3" {
		t.Errorf("n3 is not asked for its connections: %+v", table.Links)
	}
}

// Docker gives docker0 the same address on each node: n1 and n2 share that of IPv4 here, n1 and n3 that of IPv6.
func TestPrivateBridgeIsNotALink(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	for i, m := range []*network.Member{&n1, &n2, &n3} {
		bridge, lan := on("docker0", "172.17.0.0/16", "fd00:17::/64"), on("eth0", "192.0.2.0/24")
		bridge.IPv4, lan.IPv4 = netip.MustParseAddr("172.17.0.1"), netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
		lan.MAC = network.MAC{2, 0, 0, 0, 0, byte(i + 1)}
		if i != 1 {
			bridge.IPv6 = netip.MustParseAddr("fd00:17::1")
		}
		if i == 2 {
			bridge.IPv4 = netip.Addr{}
		}
		m.Health.Steers, m.Health.Interfaces = true, []network.Interface{bridge, lan}
	}
	p.SetMembers([]network.Member{n1, n2, n3})
	table, _ := p.Update(epoch)
	if len(table.Links) != 1 || table.Links[0].Interface != "eth0" || len(table.Links[0].Peers) != 2 {
		t.Errorf("the links to other nodes are %+v, want eth0 to both", table.Links)
	}
}

// It would reset the connections of its share that other nodes have.
func TestNodeWhoseContainerIsRemovedServesNoShare(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	p.SetService(shop, anywhere(vip))
	distribute(t, p, v1beta1.DistributionAllNodes)
	n1.Health.Steers, n2.Health.Steers, n3.Health.Steers = true, true, true
	p.SetMembers([]network.Member{n1, n2, n3})
	p.Update(epoch)
	n3.Health.Steers, n3.Health.Rules = false, network.NoRules
	p.SetMembers([]network.Member{n1, n2, n3})
	if table, _ := p.Update(epoch.Add(time.Minute)); servedBy(table, vipAddr) != "n1:0 n2:0 " {
		t.Errorf("new connections are served by %s", servedBy(table, vipAddr))
	}
}

// Otherwise SCTP associations, and clients with session affinity, would reach other pods.
func TestSpeakerRestartMovesNoNewConnections(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	p.SetService(shop, anywhere(vip))
	distribute(t, p, v1beta1.DistributionAllNodes)
	n1.Health.Steers, n2.Health.Steers, n3.Health.Steers = true, true, true
	away, back := n2, n2
	away.Away, away.Health.Steers, back.Health.Steers = true, false, false
	now := epoch.Add(time.Minute)
	look := func(when string, p speaker, now time.Time, members ...network.Member) {
		t.Helper()
		p.SetMembers(members)
		table, _ := p.Update(now)
		if got := servedBy(table, vipAddr); got != "n1:0 n2:0 n3:0 " {
			t.Errorf("%s: %s serve", when, got)
		}
	}
	other := newSpeaker("n2")
	other.SetConfig(p.Config)
	other.SetNodes(p.Nodes)
	other.SetService(shop, anywhere(vip))
	look("n1, when all are there", p, now, n1, n2, n3)
	look("n1, while n2 is away", p, now.Add(time.Second), n1, away, n3)
	look("n1, when n2 is back", p, now.Add(20*time.Second), n1, back, n3)
	look("n1, when n2 steers", p, now.Add(21*time.Second), n1, n2, n3)
	look("n2, when it has just started", other, now.Add(20*time.Second), n1, back, n3)
	look("n2, when it steers", other, now.Add(21*time.Second), n1, n2, n3)
}
