package leases

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
)

// leaseMember returns a member with eth0 in the clients' network and mgmt0 in another one.
func leaseMember(n byte) network.Member {
	lan, mgmt := plannertest.On("eth0", "192.0.2.0/24"), plannertest.On("mgmt0", "10.0.0.0/24")
	lan.IPv4, mgmt.IPv4 = netip.AddrFrom4([4]byte{192, 0, 2, 10 + n}), netip.AddrFrom4([4]byte{10, 0, 0, 10 + n})
	return plannertest.Alive("n"+string('0'+n), mgmt, lan)
}

// leaseCluster is a cluster of five nodes with one lease.
type leaseCluster struct {
	members         []network.Member
	uplinks         []string
	spec            v1beta1.L2AdvertisementSpec
	address, moveTo string
	reported        string // the state that a node reports before any server has answered
}

func newLeaseCluster() *leaseCluster {
	c := &leaseCluster{uplinks: []string{"eth0"}}
	for n := range byte(5) {
		c.members = append(c.members, leaseMember(n+1))
	}
	return c
}

// askers returns on which interfaces nodes ask when the lease has been known for some time, as NODE/INTERFACE.
func (c *leaseCluster) askers(t *testing.T, after time.Duration) (all []string) {
	pool := plannertest.Pool("lan")
	pool.Spec.DHCP = &v1beta1.PoolDHCP{}
	pool.Status.Leases = []v1beta1.PoolLease{{MAC: "06:00:00:00:00:01", Address: c.address, MoveTo: c.moveTo}}
	nodes := map[string]cluster.Node{}
	for _, m := range c.members {
		nodes[m.Node] = cluster.NodeOf(plannertest.Node(m.Node, m.Health.Interfaces[0].IPv4.String()))
	}
	for _, m := range c.members {
		state := cluster.New(m.Node)
		state.SetConfig(plannertest.Config(t, []*v1beta1.IPAddressPool{pool}, plannertest.Advertisement("all", c.spec)))
		state.SetNodes(nodes)
		state.SetMembers(c.members)
		p := New(m.Node, state, func(netip.Addr) string { return "" })
		uplinks := func() []string { return c.uplinks }
		began := time.Unix(1000, 0)
		p.Update(began, uplinks)
		requests, _ := p.Update(began.Add(after), uplinks)
		for _, r := range p.Reports(nil) {
			c.reported = string(r.State)
		}
		for _, r := range requests {
			all = append(all, m.Node+"/"+r.On.Name)
		}
	}
	return all
}

func TestNodesTakeTurnsToAskForANewLease(t *testing.T) {
	c := newLeaseCluster()
	for after, want := range map[time.Duration]int{0: 1, turnTime: 2, time.Hour: maxAskers} {
		if got := c.askers(t, after); len(got) != want {
			t.Errorf("after %v, %v ask, want %d", after, got, want)
		}
	}
	first := c.askers(t, 0)[0]
	c.members[slices.IndexFunc(c.members, func(m network.Member) bool { return m.Node+"/eth0" == first })].Away = true
	if got := c.askers(t, 0); len(got) != 1 || got[0] == first {
		t.Errorf("while the speaker of %s is away, %v ask", first, got)
	}
}

func TestLeaseIsAskedForOnTheClientsNetwork(t *testing.T) {
	type edits = []func(*leaseCluster)
	lanDown := func(c *leaseCluster) {
		for i := range c.members {
			c.members[i].Health.Interfaces = c.members[i].Health.Interfaces[:1]
		}
	}
	ownNAT := func(address string) func(*leaseCluster) { // as with Vagrant
		return func(c *leaseCluster) {
			for _, m := range c.members {
				m.Health.Interfaces[1] = plannertest.On("eth0", "10.0.2.0/24")
				m.Health.Interfaces[1].IPv4 = netip.MustParseAddr(address)
			}
		}
	}
	vagrant := ownNAT("10.0.2.15")
	alone := func(c *leaseCluster) { c.members = c.members[:1] }
	noRoute := func(c *leaseCluster) { c.uplinks = nil }
	moves := func(c *leaseCluster) { c.moveTo = "0.0.0.0/0" }
	names := func(name string) func(*leaseCluster) {
		return func(c *leaseCluster) { c.spec.Interfaces = []string{name} }
	}
	has := func(address string) func(*leaseCluster) { return func(c *leaseCluster) { c.address = address } }
	for _, tc := range []struct {
		name     string
		edits    edits
		want     string // the interface; empty if no node asks
		reported string
	}{
		{"that of the default route", nil, "eth0", ""},
		{"without one, that of the Node's address", edits{noRoute}, "mgmt0", ""},
		{"also if each node has its own NAT network", edits{ownNAT("10.0.2.9")}, "mgmt0", ""},
		{"or the only node has that of VirtualBox", edits{vagrant, alone}, "mgmt0", ""},
		{"the advertisement can name another one", edits{names("mgmt*")}, "mgmt0", ""},
		{"but none that the nodes do not share", edits{vagrant, names("eth0")}, "", "NoNetwork"},
		{"none while that network is down", edits{lanDown}, "", "NoNetwork"},
		{"an address is renewed in its subnet", edits{has("10.0.0.50")}, "mgmt0", ""},
		{"and in no other", edits{has("192.0.2.50"), lanDown, noRoute}, "", "SubnetLost"},
		{"also after a typo in the advertisement", edits{has("192.0.2.50"), names("eht0")}, "eth0", ""},
		{"or if that names another network", edits{has("192.0.2.50"), names("mgmt0")}, "eth0", "SubnetLost"},
		{"until the controller moves it", edits{has("192.0.2.50"), names("mgmt0"), moves}, "mgmt0", "SubnetLost"},
		{"a lease of a NAT network is reported", edits{has("10.0.2.16"), vagrant}, "eth0", "SubnetLost"},
		{"and can be moved", edits{has("10.0.2.16"), vagrant, moves}, "mgmt0", "SubnetLost"},
		{"a lease whose subnet is back stays", edits{has("10.0.0.50"), moves}, "mgmt0", ""},
	} {
		c := newLeaseCluster()
		for _, edit := range tc.edits {
			edit(c)
		}
		_, got, _ := strings.Cut(strings.Join(c.askers(t, 0), " "), "/")
		if got != tc.want || c.reported != tc.reported {
			t.Errorf("%s: nodes ask on %q and report %q, want %q and %q", tc.name, got, c.reported, tc.want, tc.reported)
		}
	}
}

func TestSpeakerKnowsWhoUsesAnAddress(t *testing.T) {
	state := cluster.New("n1")
	cfg := plannertest.Config(t, []*v1beta1.IPAddressPool{plannertest.Pool("fixed", "192.0.2.100")})
	cfg.Leases = []config.Lease{{Addr: netip.MustParseAddr("192.0.2.50")}, {Addr: netip.MustParseAddr("192.0.2.51")}}
	state.SetConfig(cfg)
	state.SetNodes(map[string]cluster.Node{"off": cluster.NodeOf(plannertest.Node("off", "192.0.2.19"))})
	state.SetMembers([]network.Member{leaseMember(2)})
	state.Holders[cfg.Leases[0].Addr] = []types.NamespacedName{{Namespace: "web", Name: "shop"}}
	for addr, want := range map[string]string{
		"192.0.2.19": "Node off", "192.0.2.12": "Node n2", "192.0.2.100": "IPAddressPool fixed",
		"192.0.2.50": "Service web/shop", "192.0.2.51": "", "192.0.2.52": "",
	} {
		if got := UsersIn(state)(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s is used by %q, want %q", addr, got, want)
		}
	}
}
