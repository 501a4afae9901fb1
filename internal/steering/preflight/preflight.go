// Package preflight tests the traffic of an address before it leaves this node by choice: which pods have flows, and whether other
// nodes could pass on the TCP connections and UDP flows. It must never affect a connection. It needs CAP_NET_ADMIN and CAP_NET_RAW.
//
// A host of virtual machines changes the source port of a packet between nodes only if it has translated this very connection. So
// a test packet has the addresses and ports of a real one. It takes the way of a search, and the rules drop it when it is back:
//
//	node ── test packet ──> network ──> neighbor, which does not know the connection ──> network ──> node
package preflight

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

// groupSize connections are tested together. It limits the memory, whatever the size of the kernel's table.
const groupSize = 2000

// errAlone is the error for connections that no neighbor can help to test.
var errAlone = errors.New("no other node can return test packets: check with heraldctl speakers that the others steer")

// Test returns the findings for those addresses that have any, without revisions. After an error, they are incomplete.
func Test(t steering.Table, leaving steering.Leaving) (steering.Preflight, error) {
	s := survey{table: t, findings: steering.Preflight{}, groups: map[bool][]connection{}}
	err := conntrack.Traffic(leaving, s.add)
	for v4 := range s.groups {
		s.testGroup(v4)
	}
	return s.findings, errors.Join(err, s.err)
}

// survey collects the findings while the kernel lists its table.
type survey struct {
	table    steering.Table
	findings steering.Preflight
	groups   map[bool][]connection // that are still to be tested, by whether they use IPv4
	err      error                 // no further connection is added after one
}

func (s *survey) add(protocol uint8, client, service netip.AddrPort, pod netip.Addr) {
	if protocol != unix.IPPROTO_TCP {
		s.addFlow(service.Addr(), pod)
	}
	// A neighbor with earlier rules would pass a test datagram to a pod.
	if isUDP := protocol == unix.IPPROTO_UDP; protocol == unix.IPPROTO_TCP || isUDP && s.table.FindsFlows {
		s.addConnection(connection{client, service, isUDP})
	}
}

func (s *survey) addFlow(service, pod netip.Addr) {
	f := s.findings[service]
	if at, isKnown := slices.BinarySearchFunc(f.Flows, pod, netip.Addr.Compare); !isKnown {
		f.Flows = slices.Insert(f.Flows, at, pod)
		s.findings[service] = f
	}
}

func (s *survey) addConnection(c connection) {
	if s.err != nil || s.findings[c.service.Addr()].Stays != "" {
		return
	}
	v4 := c.service.Addr().Is4()
	if s.groups[v4] = append(s.groups[v4], c); len(s.groups[v4]) == groupSize {
		s.testGroup(v4)
	}
}

// testGroup tests the connections of an IP version that wait.
func (s *survey) testGroup(v4 bool) {
	group, links := s.groups[v4], neighborsFor(s.table, v4)
	delete(s.groups, v4)
	if len(links) == 0 {
		s.err = errAlone
	}
	for _, n := range links {
		stays, err := testSubnet(steering.Subnet{Interface: n.Interface, IPv4: v4}, s.table.SteeringPeers(n), group)
		if err != nil {
			s.err = fmt.Errorf("test packets on %s: %w", n.Interface, err)
		}
		for addr, reason := range stays {
			f := s.findings[addr]
			f.Stays = cmp.Or(f.Stays, reason)
			s.findings[addr] = f
		}
	}
}

// neighborsFor returns the neighbors to ask for an IP version. If the nodes have no addresses of this version, they still pass on
// its packets.
func neighborsFor(t steering.Table, v4 bool) []steering.Neighbors {
	all := slices.DeleteFunc(slices.Clone(t.Neighbors), func(n steering.Neighbors) bool { return len(t.SteeringPeers(n)) == 0 })
	same := slices.DeleteFunc(slices.Clone(all), func(n steering.Neighbors) bool { return n.IPv4 != v4 })
	if len(same) == 0 {
		return all
	}
	return same
}
