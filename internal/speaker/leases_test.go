package speaker

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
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
	members []network.Member
	uplinks []string
	spec    v1beta1.L2AdvertisementSpec
	address string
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
	pool.Status.Leases = []v1beta1.PoolLease{{MAC: "06:00:00:00:00:01", Address: c.address}}
	nodes := map[string]cluster.Node{}
	for _, m := range c.members {
		nodes[m.Node] = cluster.NodeOf(plannertest.Node(m.Node, m.Health.Interfaces[0].IPv4.String()))
	}
	for _, m := range c.members {
		state := cluster.New(m.Node)
		state.SetConfig(plannertest.Config(t, []*v1beta1.IPAddressPool{pool}, plannertest.Advertisement("all", c.spec)))
		state.SetNodes(nodes)
		state.SetMembers(c.members)
		p := newLeases(basePart{&shared{node: m.Node, state: state, owner: owner.New(state)}})
		p.uplinks = func(bool) []string { return c.uplinks }
		began := time.Unix(1000, 0)
		p.selectLeases(began)
		p.selectLeases(began.Add(after))
		for _, r := range p.requests {
			all = append(all, m.Node+"/"+r.On.Name)
		}
	}
	return all
}

func TestNodesTakeTurnsToAskForANewLease(t *testing.T) {
	c := newLeaseCluster()
	for after, want := range map[time.Duration]int{0: 1, turnTime: 2, time.Hour: maxTurns} {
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
	lanDown := func(c *leaseCluster) {
		for i := range c.members {
			c.members[i].Health.Interfaces = c.members[i].Health.Interfaces[:1]
		}
	}
	for _, tc := range []struct {
		name string
		edit func(*leaseCluster)
		want string // the interface; empty if no node asks
	}{
		{"that of the default route", func(*leaseCluster) {}, "eth0"},
		{"without one, that of the Node's address", func(c *leaseCluster) { c.uplinks = nil }, "mgmt0"},
		{"the advertisement can name another one", func(c *leaseCluster) { c.spec.Interfaces = []string{"mgmt*"} }, "mgmt0"},
		{"none while that network is down", lanDown, ""},
		{"an address is renewed in its subnet", func(c *leaseCluster) { c.address = "10.0.0.50" }, "mgmt0"},
		{"and in no other", func(c *leaseCluster) { lanDown(c); c.address, c.uplinks = "192.0.2.50", []string{"mgmt0"} }, ""},
	} {
		c := newLeaseCluster()
		tc.edit(c)
		got := c.askers(t, 0)
		if tc.want == "" && len(got) > 0 || tc.want != "" && (len(got) != 1 || !strings.HasSuffix(got[0], "/"+tc.want)) {
			t.Errorf("%s: %v ask, want %q", tc.name, got, tc.want)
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
	state.SetService(key("shop"), local("n2", "192.0.2.50"))
	for addr, want := range map[string]string{
		"192.0.2.19": "Node off", "192.0.2.12": "Node n2", "192.0.2.100": "IPAddressPool fixed",
		"192.0.2.50": "Service web/shop", "192.0.2.51": "", "192.0.2.52": "",
	} {
		if got := usersIn(state)(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s is used by %q, want %q", addr, got, want)
		}
	}
}
