package serving

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

var (
	podOnN1 = netip.MustParseAddr("10.244.1.2")
	podOnN2 = netip.MustParseAddr("10.244.2.2")
)

// leaves describes how the pod on n1 connects to the outside.
func leaves(e steering.Egress, reports []Egress) string {
	exit, translated := e.Pods[podOnN1]
	var out []string
	switch {
	case exit.Closed:
		out = append(out, "not at all")
	case translated:
		out = append(out, "as "+exit.Address.String())
	default:
		out = append(out, "as n1")
	}
	for _, r := range reports {
		out = append(out, strings.TrimSpace(fmt.Sprintf("%s %d %s", r.Service.Name, len(r.Pods), r.Problem)))
	}
	return strings.Join(out, "; ")
}

func TestPodsUseTheAddressOfTheirService(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	for i, m := range []*network.Member{&n1, &n2, &n3} {
		m.Health.Steers, m.Health.Interfaces = true, slices.Clone(m.Health.Interfaces)
		m.Health.Interfaces[0].MAC = network.MAC{2, 0, 0, 0, 0, byte(i + 1)}
		m.Health.Interfaces[0].IPv4 = netip.AddrFrom4([4]byte{192, 0, 2, byte(10 + i)})
	}
	p.SetMembers([]network.Member{n1, n2, n3})
	pods := map[netip.Addr]string{podOnN1: "n1", podOnN2: "n2"}
	use := func(policy v1beta1.EgressPolicy) {
		lan := pool("lan", "192.0.2.0/24")
		lan.Spec.Egress = &v1beta1.PoolEgress{Policy: policy, Except: []string{"198.51.100.0/24"}}
		p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{lan}, advertisement("all", v1beta1.L2AdvertisementSpec{})))
	}
	serve := func(name string, policy v1beta1.EgressPolicy, addrs ...string) {
		svc := anywhere(addrs...)
		svc.Egress, svc.Pods, svc.Ports = policy, pods, []int32{443}
		p.SetService(plannertest.Key(name), svc)
	}
	now := epoch
	for _, step := range []struct {
		story string
		do    func()
		want  string
	}{
		{"nobody asks for it", func() { use(""); serve("shop", "", vip) }, "as n1"},
		{"the pool does", func() { use(v1beta1.EgressPreferred) }, "as 192.0.2.100; shop 1"},
		{"the Service does not want it", func() { serve("shop", v1beta1.EgressNone, vip) }, "as n1"},
		{"the Service asks for it", func() { use(""); serve("shop", v1beta1.EgressPreferred, vip) }, "as 192.0.2.100; shop 1"},
		{"another Service has the same pods, and its pool asks", func() { use(v1beta1.EgressPreferred); serve("admin", "", "192.0.2.101") },
			"as 192.0.2.100; shop 1; admin 0 they use the addresses of Service web/shop, which selects them too"},
		{"that is gone, and n3 cannot steer", func() {
			p.SetService(plannertest.Key("admin"), cluster.Service{})
			n3.Health.Steers = false
			p.SetMembers([]network.Member{n1, n2, n3})
		}, "as 192.0.2.100; shop 1"},
		{"nor half a minute later", func() { now = now.Add(steering.Lasting / 2) },
			"as n1; shop 0 node n3 can receive the answers but cannot pass them on: install the steering container there"},
		{"and only the Service's address will do", func() { serve("shop", v1beta1.EgressRequired, vip) },
			"not at all; shop 0 node n3 can receive the answers but cannot pass them on: install the steering container there: their connections out of the cluster are dropped"},
		{"n3 steers", func() { n3.Health.Steers = true; p.SetMembers([]network.Member{n1, n2, n3}) }, "as 192.0.2.100; shop 1"},
		{"its probes are lost", func() {
			lost := n3
			lost.Health.Steers, lost.Health.SteppedBack = false, true
			p.SetMembers([]network.Member{n1, n2, lost})
			serve("shop", v1beta1.EgressPreferred, vip)
		}, "as n1; shop 0 node n3 can receive the answers, but steering does not work between it and node n1"},
		{"the Service has only an IPv6 address", func() { serve("shop", v1beta1.EgressRequired, "2001:db8::1") },
			"not at all; shop 0 the Service has no IPv4 address: their connections out of the cluster are dropped"},
		{"the Service waits for an address", func() { p.SetService(shop, cluster.Service{Egress: v1beta1.EgressRequired, Pods: pods}) },
			"not at all; shop 0 the Service has no IPv4 address: their connections out of the cluster are dropped"},
		{"n3 is on another network", func() {
			serve("shop", v1beta1.EgressPreferred, vip)
			n3.Health.Interfaces = slices.Clone(n3.Health.Interfaces)
			n3.Health.Interfaces[0].Subnets = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}
			p.SetMembers([]network.Member{n1, n2, n3})
		}, "as 192.0.2.100; shop 1"},
	} {
		step.do()
		table, _ := p.Update(now)
		if got := leaves(p.Egress(table.Links, now)); got != step.want {
			t.Errorf("%s: the pod leaves %q, want %q", step.story, got, step.want)
		}
	}
	table, _ := p.Update(now)
	e, _ := p.Egress(table.Links, now)
	if len(e.Pods) != 1 || fmt.Sprint(e.Addresses) != "map[192.0.2.100:[198.51.100.0/24]]" || e.Open.Len() < 300 || e.Holders[steering.RangeOf(443)] != steering.Nobody || !slices.Contains(e.Hosts, n2.Health.Interfaces[0].IPv4) {
		t.Errorf("n1 knows %+v", e)
	}
	nodes := nodeFacts(readyNode("n1"))
	for i := range 1100 {
		nodes[fmt.Sprint("more", i)] = nodes["n1"]
	}
	p.SetNodes(nodes)
	const want = "as n1; shop 0 the cluster has 1101 nodes, and source ports for 1008"
	if got := leaves(p.Egress(table.Links, now)); got != want {
		t.Errorf("in a large cluster, the pod leaves %q, want %q", got, want)
	}
}

// A UDP server calls clients that answer to the port from which it calls, as with SIP and WireGuard.
func TestServerKeepsThePortOfItsServiceWhereAllAnswersReachIt(t *testing.T) {
	p, n1, n2, n3 := threeNodes(t)
	for i, m := range []*network.Member{&n1, &n2, &n3} {
		m.Health.Steers, m.Health.Interfaces = true, slices.Clone(m.Health.Interfaces)
		m.Health.Interfaces[0].MAC = network.MAC{2, 0, 0, 0, 0, byte(i + 1)}
		m.Health.Interfaces[0].IPv4 = netip.AddrFrom4([4]byte{192, 0, 2, byte(10 + i)})
	}
	p.SetMembers([]network.Member{n1, n2, n3})
	for _, c := range []struct {
		story string
		nodes map[string]int // with endpoints, if externalTrafficPolicy is Local
		want  string
	}{
		{"the only pod", map[string]int{"n1": 1}, "map[10.244.1.2:15060:5060]"},
		{"another pod is on this node", map[string]int{"n1": 2}, "map[]"},
		{"another pod is on another node", map[string]int{"n1": 1, "n2": 1}, "map[]"},
		{"any node may receive the answers", nil, "map[]"},
	} {
		svc := anywhere(vip)
		svc.Egress, svc.Ports, svc.Pods = v1beta1.EgressPreferred, []int32{5060}, map[netip.Addr]string{podOnN1: "n1"}
		svc.Servers = map[netip.AddrPort]uint16{netip.AddrPortFrom(podOnN1, 15060): 5060}
		if c.nodes != nil {
			svc.IPv4 = cluster.Backends{Nodes: c.nodes}
		}
		p.SetService(shop, svc)
		table, _ := p.Update(epoch)
		if e, _ := p.Egress(table.Links, epoch); fmt.Sprint(e.Servers) != c.want || len(e.Pods) != 1 {
			t.Errorf("%s: %v keep their port, want %s", c.story, e.Servers, c.want)
		}
	}
}
