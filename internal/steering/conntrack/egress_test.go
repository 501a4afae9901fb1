package conntrack

import (
	"net/netip"
	"testing"

	"heraldlb.io/herald/internal/steering"
)

// The kernel's table may have 150,000 entries.
func TestTableOfTheKernelIsOnlyReadForChangesOfThisNode(t *testing.T) {
	pod, vip := netip.MustParseAddr("10.244.1.2"), netip.MustParseAddr("192.0.2.100")
	table := func(change func(*steering.Egress)) steering.Egress {
		e := steering.Egress{Pods: map[netip.Addr]steering.Exit{pod: {Address: vip}}, Servers: map[netip.AddrPort]uint16{},
			Addresses: map[netip.Addr][]netip.Prefix{vip: nil}, Holders: []int{0, 1}}
		change(&e)
		return e
	}
	before := table(func(*steering.Egress) {})
	for _, c := range []struct {
		story  string
		change func(*steering.Egress)
		reads  bool
	}{
		{"another node has released source ports", func(e *steering.Egress) { e.Holders = []int{0, 0}; e.Open.Add(1) }, false},
		{"a node has joined", func(e *steering.Egress) { e.Hosts = []netip.Addr{netip.MustParseAddr("192.0.2.14")} }, false},
		{"a Service without pods here has got egress", func(e *steering.Egress) {
			e.Addresses[vip.Next()], e.Ports = nil, map[netip.Addr][]uint16{vip.Next(): {5060}}
		}, false},
		{"the pod's Service has got a port", func(e *steering.Egress) { e.Ports = map[netip.Addr][]uint16{vip: {5060}} }, true},
		{"a pod is gone", func(e *steering.Egress) { e.Pods = nil }, true},
		{"a pod keeps a port", func(e *steering.Egress) { e.Servers[netip.AddrPortFrom(pod, 5060)] = 5060 }, true},
		{"a destination is excepted", func(e *steering.Egress) {
			e.Addresses[vip] = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}
		}, true},
	} {
		if reads := changesSources(before, table(c.change)); reads != c.reads {
			t.Errorf("%s: the table is read: %v, want %v", c.story, reads, c.reads)
		}
	}
}
