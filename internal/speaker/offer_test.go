package speaker

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/layer2"
)

func TestInterfacesInUseAreReportedFirst(t *testing.T) {
	all := []gossip.Interface{
		on("br-0a1b2c", "172.18.0.0/16"), on("cni0", "10.42.0.0/24"), on("enp3s0", "192.0.2.0/24", "2001:db8::/64"), on("enp4s0", "198.51.100.0/24"), on("vlan30", "203.0.113.0/24"),
	}
	const lan, wan = "IPAddressPool lan {addresses: [192.0.2.100-192.0.2.199]}", "IPAddressPool wan {addresses: ['203.0.113.0/28']}"
	var o offer
	for _, tc := range []struct {
		name  string
		lines []string
		first string
	}{
		{"none, without a configuration", nil, ""},
		{"none, if addresses are announced only by BGP", []string{lan, "BGPAdvertisement all {}"}, ""},
		{"those whose subnets have addresses of pools", []string{lan, wan, "L2Advertisement all {}"}, "enp3s0 vlan30"},
		{"but not of a pool that is not announced there", []string{lan, wan, "L2Advertisement one {ipAddressPools: [wan]}"}, "vlan30"},
		{"those that are named, whatever their subnets", []string{lan, "L2Advertisement one {interfaces: ['enp4*']}"}, "enp4s0"},
		{"all of these", []string{lan, wan, "L2Advertisement one {interfaces: [cni0]}", "L2Advertisement two {ipAddressPools: [lan]}"}, "cni0 enp3s0"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o.update(bgpConfig(t, tc.lines...), all)
			var names []string
			for _, i := range o.interfaces {
				names = append(names, i.Name)
			}
			if got := strings.Join(names[:o.used], " "); got != tc.first {
				t.Errorf("first come %q, want %q", got, tc.first)
			}
			if len(names) != len(all) || !slices.IsSorted(names[o.used:]) {
				t.Errorf("all are %q", names)
			}
		})
	}
}

func TestTruncatedHealthIsReported(t *testing.T) {
	o := offer{interfaces: []gossip.Interface{on("eth0"), on("eth1"), on("eth2"), on("docker0")}, used: 3}
	held := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")}
	for _, tc := range []struct {
		interfaces, held int // that others receive
		want             string
	}{
		{4, 2, ""},
		{3, 2, ""}, // the last one is not used
		{1, 2, "The node's state does not fit into gossip messages, so no address is announced on these interfaces: eth1, eth2"},
		{2, 1, "The node's state does not fit into gossip messages, so no address is announced on these interfaces: eth2; and other nodes do not know all addresses that hosts outside the cluster use"},
	} {
		if got := truncatedHealth(o, held, gossip.Health{Interfaces: o.interfaces[:tc.interfaces], Held: held[:tc.held]}); got != tc.want {
			t.Errorf("it says %s\nwant %s", got, tc.want)
		}
	}
}

// In some modes a bond answers with the MAC of any of its ports.
func TestNodesAreKnownByAllTheirMACs(t *testing.T) {
	bond := on("bond0", "192.0.2.0/24")
	bond.PortMACs = []layer2.MAC{{2, 0, 0, 0, 7, 1}}
	members := []gossip.Member{alive("n1", on("eth0")), alive("n2", bond)}
	if got := interfacesOfOthers(members, "n1"); len(got) != 1 || !slices.Equal(got[0].MACs(), []layer2.MAC{bond.MAC, bond.PortMACs[0]}) {
		t.Errorf("peers are known by %v", got)
	}
	p := cluster.New("n1")
	p.SetMembers(members)
	for _, mac := range bond.MACs() {
		if !p.IsNode(mac) {
			t.Errorf("%v is held for that of a stranger", mac)
		}
	}
}
