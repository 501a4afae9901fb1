package layer2

import (
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

type protocol int

const (
	protocolARP protocol = iota
	protocolNDP
	protocols
)

func (p protocol) String() string { return [...]string{"arp", "ndp"}[p] }

func protocolOf(addr netip.Addr) protocol {
	if addr.Is4() {
		return protocolARP
	}
	return protocolNDP
}

// program returns the kernel filter for the addresses of a cover.
func (p protocol) program(c *sockets.AddressFilter) []bpf.Instruction {
	if p == protocolARP {
		return c.Program(arpPrologue, arpFields, arpFrameLen+uint32(len(speakerMark)))
	}
	return c.Program(ndpPrologue, ndpFields, maxEthernetLen)
}

// direct returns the kernel filter for packets that were sent to this host alone, about any address.
func (p protocol) direct() []bpf.Instruction {
	prologue := arpPrologue
	if p == protocolNDP {
		prologue = ndpPrologue
	}
	return slices.Concat(prologue, []bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtType}}, sockets.Require(unix.PACKET_HOST), []bpf.Instruction{bpf.RetConstant{Val: maxEthernetLen}})
}

func (p protocol) etherType() int {
	if p == protocolARP {
		return unix.ETH_P_ARP
	}
	return unix.ETH_P_IPV6
}

// message is an ARP packet, a neighbor solicitation or a neighbor advertisement.
type message struct {
	from        MAC
	claimed     netip.Addr // the address that is at from, or invalid
	requested   netip.Addr // the address whose MAC is requested, or invalid
	probe       bool       // the sender wants to use the requested address (RFC 5227, section 2.1.1; RFC 4862, section 5.4)
	bySpeaker   bool       // the request has the speakerMark
	unsolicited bool       // it announces the claimed address
}

func parse(frame []byte) (message, bool) {
	if m, ok := parseARP(frame); ok {
		return m, true
	}
	return parseNDP(frame)
}

// answer appends the answer to a request: the requested address is at mac. source is the frame's own source. It differs
// from mac if this node stands in for another one: switches must not learn that node's MAC on this port.
func answer(b []byte, source, mac MAC, m message) []byte {
	switch {
	case m.requested.Is4() && !m.claimed.IsValid():
		return appendARP(b, m.from, source, arpReply, mac, m.requested, m.from, netip.IPv4Unspecified())
	case m.requested.Is4():
		return appendARP(b, m.from, source, arpReply, mac, m.requested, m.from, m.claimed)
	case m.probe: // the sender has no address yet, so the answer goes to all nodes (RFC 4861, section 7.2.4)
		return unsolicitedNA(b, source, mac, m.requested)
	}
	return appendNDP(b, m.from, source, m.requested, m.claimed, neighborAdvertisement, naSolicited|naOverride, m.requested, ndpOption{targetLinkLayerOption, mac})
}

// announcement appends the nth announcement of an address. With IPv4, it is a request if n is even, which is the ARP
// Announcement of RFC 5227, section 3. If n is odd, it is the reply of RFC 5944, section 4.6. Some hosts ignore one of
// the two forms. Alternating them costs half as much as sending both.
func announcement(b []byte, mac MAC, addr netip.Addr, n int) []byte {
	switch {
	case addr.Is6():
		return unsolicitedNA(b, mac, mac, addr)
	case n%2 == 0:
		return appendARP(b, broadcast, mac, arpRequest, mac, addr, MAC{}, addr)
	}
	return appendARP(b, broadcast, mac, arpReply, mac, addr, mac, addr)
}

// speakerMark tells the requests of speakers from those of other hosts if the sender's MAC is unknown. It is the padding of an
// ARP request, and the nonce of a solicitation (RFC 7527, section 4.1).
var speakerMark = [6]byte([]byte("herald"))

// probe appends a request that does not change the receivers' neighbor tables (RFC 5227, section 2.1.1; RFC 4862,
// section 5.4.2).
func probe(b []byte, mac MAC, addr netip.Addr) []byte {
	if addr.Is4() {
		return append(appendARP(b, broadcast, mac, arpRequest, mac, netip.IPv4Unspecified(), MAC{}, addr), speakerMark[:]...)
	}
	group := solicitedNode(addr)
	return appendNDP(b, groupMAC(group), mac, netip.IPv6Unspecified(), group, neighborSolicitation, 0, addr, ndpOption{nonceOption, speakerMark})
}

// request appends an ordinary request for an address, sent from an address of this node. It goes to a single host, or to
// all if to is the zero MAC.
func request(b []byte, to, mac MAC, from, addr netip.Addr, more ...ndpOption) []byte {
	if addr.Is4() {
		if to == (MAC{}) {
			to = broadcast
		}
		return appendARP(b, to, mac, arpRequest, mac, from, MAC{}, addr)
	}
	toIP := addr
	if to == (MAC{}) {
		toIP = solicitedNode(addr)
		to = groupMAC(toIP)
	}
	options := append([]ndpOption{{sourceLinkLayerOption, mac}}, more...)
	return appendNDP(b, to, mac, from, toIP, neighborSolicitation, 0, addr, options...)
}

// markedRequest appends a request with the speakerMark, so that a node that has the address does not take the sender for a client.
func markedRequest(b []byte, to, mac MAC, from, addr netip.Addr) []byte {
	if addr.Is4() {
		return append(request(b, to, mac, from, addr), speakerMark[:]...)
	}
	return request(b, to, mac, from, addr, ndpOption{nonceOption, speakerMark})
}

// introduction appends an announcement of this node's own address to a single host.
func introduction(b []byte, to, mac MAC, addr netip.Addr) []byte {
	if addr.Is4() {
		return appendARP(b, to, mac, arpRequest, mac, addr, MAC{}, addr)
	}
	return appendNDP(b, to, mac, addr, allNodes, neighborAdvertisement, 0, addr, ndpOption{targetLinkLayerOption, mac})
}
