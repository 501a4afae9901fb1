package speaker

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/planner/routes"
	"heraldlb.io/herald/internal/planner/serving"
)

// The planners of n1, n2 and n3 go through the steps in order. The test checks what each reports on one address.
func TestAnnouncements(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.100")
	n1, n2 := alive("n1", on("eth0", "192.0.2.0/24"), on("eth1", "192.0.2.0/24")), alive("n2", on("eth0", "192.0.2.0/24"))
	n3 := alive("n3", on("eth0", "10.0.0.0/8"))
	const lan = "IPAddressPool lan {addresses: [192.0.2.0/24]}"
	sessions := map[string][]v1beta1.IPFamily{"tor": {v1beta1.IPv4}}
	stranger := network.MAC{2, 0, 0, 0, 0, 0x99}
	advice := "change the address of that host, or " + new(config.Config).Vacate("lan")
	s := clustertest.NewStates("n1", "n2", "n3")
	deciders, conflicts, now := map[string]*shared{}, []layer2.Conflict(nil), time.Unix(0, 0) // conflicts of n1
	for name, state := range s {
		deciders[name] = decides(state)
	}
	use := func(lines ...string) { s.SetConfig(bgpConfig(t, append([]string{lan}, lines...)...)) }
	s.SetNodes(clustertest.Nodes(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	s.SetMembers(n1, n2, n3)
	for _, step := range []struct {
		name string
		do   func()
		want string // the reports, by node
	}{
		{"an address that no advertisement selects is not announced", func() { use(); s.SetService("shop", clustertest.Anywhere("192.0.2.100")) },
			"n3: web/shop None NoAdvertisement no accepted L2Advertisement or BGPAdvertisement selects pool lan and Service web/shop: create one, or check the conditions of the existing ones"},
		{"the owner announces it where it can", func() {
			use("L2Advertisement all {}", "L2Advertisement one {nodeSelectors: [{matchLabels: {kubernetes.io/hostname: n1}}], interfaces: [eth1]}")
			for _, d := range deciders {
				d.owner.SetClaims([]election.Claim{{Addr: addr, Node: "n1", Epoch: 3}}, now)
			}
		},
			"n1: web/shop Owner L2 eth0+eth1"},
		{"also on a link where another host uses it too", func() { conflicts = []layer2.Conflict{{Addr: addr, MAC: stranger, Interface: "eth1"}} },
			"n1: web/shop Owner L2 eth0+eth1 AddressConflict 02:00:00:00:00:99 also uses it on the link of eth1 of node n1: " + advice},
		{"but not on a link where the other host had it first", func() { conflicts = []layer2.Conflict{{Addr: addr, MAC: stranger, Interface: "eth1", Held: true}} },
			"n1: web/shop Owner L2 eth0 AddressConflict 02:00:00:00:00:99 had it first on the link of eth1 of node n1: " + advice},
		{"and nowhere where it had it everywhere", func() {
			conflicts = []layer2.Conflict{{Addr: addr, MAC: stranger, Interface: "eth0", Held: true}, {Addr: addr, MAC: stranger, Interface: "eth1", Held: true}}
		}, "n1: web/shop None AddressConflict 02:00:00:00:00:99 had it first on the link of eth1 of node n1: " + advice},
		{"until it is gone", func() { conflicts = nil }, "n1: web/shop Owner L2 eth0+eth1"},
		{"each Service that holds the address is reported", func() { s.SetService("blog", clustertest.Anywhere("192.0.2.100")) },
			"n1: web/blog Owner L2 eth0+eth1, web/shop Owner L2 eth0+eth1"},
		{"another one answers while the owner is away", func() { away := n1; away.Away = true; s.SetMembers(away, n2, n3) },
			"n1: web/blog Owner L2 eth0+eth1, web/shop Owner L2 eth0+eth1; n2: web/blog StandIn L2 eth0, web/shop StandIn L2 eth0"},
		{"and no more when it is back", func() { s.SetMembers(n1, n2, n3); s.SetService("blog", cluster.Service{}) },
			"n1: web/shop Owner L2 eth0+eth1"},
		{"a Service that shares the address and has no endpoint has its own report", func() { s.SetService("blog", clustertest.Holds(cluster.Backends{}, "192.0.2.100")) },
			"n1: web/shop Owner L2 eth0+eth1, web/blog None NoEndpoints Service web/blog has no ready endpoint: check its pods"},
		{"so does one that only other nodes could serve, while no node serves both", func() {
			s.SetService("shop", clustertest.Local("n1", "192.0.2.100"))
			s.SetService("blog", clustertest.Local("n2", "192.0.2.100"))
		}, "n1: web/shop Owner L2 eth0+eth1, web/blog None NoEligibleNode no node can serve all Services that share the address, and it is announced for the others: " +
			"give Service web/blog its own address"},
		{"an address of its own has no such trouble", func() { s.SetService("blog", cluster.Service{}) }, "n1: web/shop Owner L2 eth0+eth1"},
		{"without endpoints it is not announced", func() { s.SetService("shop", clustertest.Holds(cluster.Backends{}, "192.0.2.100")) },
			"n3: web/shop None NoEndpoints Service web/shop has no ready endpoint: check its pods"},
		{"if no node is eligible, the first member reports the reason of each", func() {
			s.SetService("shop", clustertest.Local("n3", "192.0.2.100"))
			s.SetMembers(n1, n3)
		}, "n3: web/shop None NoEligibleNode no node can announce it by L2: n1: no ready endpoint for this node (NoEndpoint); n2: node not responding (NotAlive); n3: no usable interface for the address (NoInterface)"},
		{"the next member reports when that one is gone", func() { s.SetMembers(n1) },
			"n1: web/shop None NoEligibleNode no node can announce it by L2: n1: no ready endpoint for this node (NoEndpoint); n2, n3: node not responding (NotAlive)"},
		{"the label that excludes the only node is reported", func() {
			only := readyNode("n1")
			only.Labels[corev1.LabelNodeExcludeBalancers] = ""
			s.SetService("shop", clustertest.Anywhere("192.0.2.100"))
			s.SetNodes(clustertest.Nodes(only))
		}, "n1: web/shop None NoEligibleNode no node can announce it by L2: n1: excluded by the label node.kubernetes.io/exclude-from-external-load-balancers (ExcludedByLabel)"},
		{"with BGP each node that can serve it announces it", func() {
			s.SetNodes(clustertest.Nodes(readyNode("n1"), readyNode("n2"), readyNode("n3")))
			s.SetMembers(n1, n2, n3)
			use("BGPAdvertisement all {nodeSelectors: [{matchLabels: {kubernetes.io/hostname: n1}}]}", "BGPPeer tor {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}")
		}, "n1: web/shop Owner BGP tor"},
		{"a peer that takes the other family only does not listen", func() {
			sessions = map[string][]v1beta1.IPFamily{"tor": {v1beta1.IPv6}}
		}, "n1: web/shop Owner BGP"},
		{"no node announces it if the advertisement selects none", func() { s.SetService("shop", clustertest.Local("n2", "192.0.2.100")) },
			"n3: web/shop None NoEligibleNode no node can announce it by BGP: n1: no ready endpoint for this node (NoEndpoint); n2, n3: not selected by any BGPAdvertisement of pool lan (NotSelected)"},
		{"nor without a peer", func() {
			use("BGPAdvertisement all {}", "BGPPeer tor {nodeSelectors: [{matchLabels: {kubernetes.io/hostname: n1}}], peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}")
		}, "n3: web/shop None NoEligibleNode no node can announce it by BGP: n1: no ready endpoint for this node (NoEndpoint); n2, n3: not selected by any BGPPeer (NoPeer)"},
		{"an address outside of all pools is not announced", func() {
			s.SetService("shop", cluster.Service{})
			s.SetService("shop", func() cluster.Service { c := clustertest.Anywhere("192.0.2.100"); c.Held[0].Pool = "gone"; return c }())
			s.SetConfig(bgpConfig(t, "IPAddressPool other {addresses: [10.0.0.0/24]}", "L2Advertisement all {}"))
		}, "n3: web/shop None NoAdvertisement the address is not in any IPAddressPool: add it to a pool, or request another address"},
		{"an address without a Service is not reported", func() { s.SetService("shop", cluster.Service{}) }, ""},
	} {
		step.do()
		now = now.Add(time.Second)
		var got []string
		for _, name := range slices.Sorted(maps.Keys(deciders)) {
			d, own := deciders[name], conflicts
			d.decide(now)
			if _, alive := d.state.Members[name]; !alive {
				continue
			}
			if name != "n1" {
				own = nil
			}
			if told := said(d.announcements(addr, own, sessions)); told != "" {
				got = append(got, name+": "+told)
			}
		}
		if text := strings.Join(got, "; "); text != step.want {
			t.Fatalf("%s:\n%q, want\n%q", step.name, text, step.want)
		}
	}
}

// decides returns those who decide on a State.
func decides(state *cluster.State) *shared {
	s := &shared{node: state.Self, state: state, owner: owner.New(state), routes: routes.New(state), serving: serving.New(state)}
	s.owner.SetJoined(true)
	return s
}

// decide makes all decisions, and returns the addresses whose announcements may have changed.
func (s *shared) decide(now time.Time) map[netip.Addr]struct{} {
	s.updateState(now)
	s.routes.Update(now)
	out := s.routes.TakeUnreported()
	for _, addr := range s.owner.Step(now, owner.Facts{}).Decided {
		out[addr] = struct{}{}
	}
	return out
}

func TestPingsAreAnsweredWhereTheyWouldReachAPod(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.1")
	const lan, tor = "IPAddressPool lan {addresses: [192.0.2.0/24]}", "BGPPeer tor {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}"
	n1, n2 := alive("n1", on("eth0", "192.0.2.0/24")), alive("n2", on("eth0", "192.0.2.0/24"))
	broken := n1
	broken.Health.ServicePathDown = true
	away := n2
	away.Away = true
	d := decides(cluster.New("n1"))
	p := d.state
	p.SetNodes(clustertest.Nodes(readyNode("n1"), readyNode("n2")))
	now := time.Unix(1, 0)
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"nothing announces the address", func() {
			p.SetMembers([]network.Member{n1, n2})
			p.SetConfig(bgpConfig(t, lan))
			p.SetService(key("web"), clustertest.Local("n1", addr.String()))
		}, false},
		{"this node owns it", func() { p.SetConfig(bgpConfig(t, lan, "L2Advertisement all {}")) }, true},
		{"no service path works", func() { p.SetMembers([]network.Member{broken}) }, false},
		{"this one's does again", func() { p.SetMembers([]network.Member{n1, n2}) }, true},
		{"its endpoint is gone", func() { p.SetService(key("web"), clustertest.Holds(cluster.Backends{}, addr.String())) }, false},
		{"and on n2, which owns it now", func() {
			p.SetService(key("web"), clustertest.Local("n2", addr.String()))
			d.owner.SetClaims([]election.Claim{{Addr: addr, Node: "n2", Epoch: 9}}, now)
		}, false},
		{"this node stands in for n2: clients use the MAC of n2, so pings go there", func() { p.SetMembers([]network.Member{n1, away}) }, false},
		{"BGP has routers send it here", func() {
			p.SetConfig(bgpConfig(t, lan, tor, "BGPAdvertisement all {}"))
			p.SetService(key("web"), clustertest.Local("n1", addr.String()))
		}, true},
		{"the service path does not work", func() { p.SetMembers([]network.Member{broken, n2}) }, false},
		{"there is no router", func() {
			p.SetMembers([]network.Member{n1, n2})
			p.SetConfig(bgpConfig(t, lan, "BGPAdvertisement all {}"))
		}, false},
	} {
		step.do()
		looked := d.decide(now.Add(time.Minute))
		now = now.Add(2 * time.Minute) // an unclaimed address is not claimed at once
		maps.Copy(looked, d.decide(now))
		if _, got := d.leadToPods()[addr]; got != step.want {
			t.Errorf("%s: answered: %t", step.name, got)
		}
		if _, looked := looked[addr]; !looked {
			t.Errorf("%s: the change is not reported", step.name)
		}
	}
}

// The API server rejects a longer list, and the whole report with it.
func TestReportedInterfacesAreLimited(t *testing.T) {
	d := decides(cluster.New("n1"))
	var vlans []network.Interface
	for i := range 2 * v1beta1.MaxAnnouncedInterfaces {
		vlans = append(vlans, on(fmt.Sprint("vlan", i), "192.0.2.0/24"))
	}
	d.state.SetMembers([]network.Member{alive("n1", vlans...)})
	if got := d.interfacesIn(network.Scope{Interfaces: []string{"vlan*"}}, netip.MustParseAddr("192.0.2.100")); len(got) != v1beta1.MaxAnnouncedInterfaces {
		t.Errorf("%d interfaces are reported", len(got))
	}
}
