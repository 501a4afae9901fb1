package scale

import (
	"fmt"
	"net/netip"

	"heraldlb.io/herald/internal/network"
)

// All addresses exist only in the benchmark's own network namespaces.
var (
	lan     = netip.MustParsePrefix("198.18.0.0/16")
	arpPool = netip.MustParsePrefix("198.18.64.0/18")
	bgpPool = netip.MustParsePrefix("198.19.0.0/18")

	routerAddr = netip.MustParseAddr("198.18.0.1")
	routerMAC  = network.MAC{2, 5: 1}
	clientAddr = netip.MustParseAddr("203.0.113.7")
)

const (
	link       = "eth0"
	gossipPort = 7947
)

// node is the number of a node, from 0.
type node int

const (
	// realNode runs the real programs. All others are played.
	realNode node = 0
	// observer is the played node that tells the others what gossip knows. It never dies.
	observer node = 1
)

func (n node) String() string   { return fmt.Sprintf("n%03d", int(n)) }
func (n node) addr() netip.Addr { return netip.AddrFrom4([4]byte{198, 18, 1, byte(n + 1)}) }
func (n node) mac() network.MAC { return network.MAC{2, 4: 1, 5: byte(n + 1)} }

func (n node) gossipAddr() netip.AddrPort { return netip.AddrPortFrom(n.addr(), gossipPort) }

// nodeNamed is the reverse of String.
func nodeNamed(name string) (n node, ok bool) {
	_, err := fmt.Sscanf(name, "n%d", &n)
	return n, err == nil
}

// nodeWithMAC is the reverse of mac.
func nodeWithMAC(mac network.MAC) (n node, ok bool) {
	n = node(mac[5]) - 1
	return n, n.mac() == mac
}

// nodeWithAddr is the reverse of addr.
func nodeWithAddr(addr netip.Addr) (n node, ok bool) {
	n = node(addr.As4()[3]) - 1
	return n, n.addr() == addr
}

func (s setting) pool() netip.Prefix {
	if s.hasBGP() {
		return bgpPool
	}
	return arpPool
}

// address returns the address of a Service that exists from the start.
func (s setting) address(service int) netip.Addr {
	addr := s.pool().Addr().As4()
	addr[2] += byte(service / 254)
	addr[3] = byte(service%254 + 1)
	return netip.AddrFrom4(addr)
}
