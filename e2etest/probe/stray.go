package probe

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

// StrayACK sends a TCP segment that belongs to no connection, as scanners do, from the calling thread's network namespace.
func StrayACK(to netip.Addr, sourcePort, port uint16) error {
	network := "ip4:tcp"
	if to.Is6() {
		network = "ip6:tcp"
	}
	conn, err := net.DialIP(network, nil, &net.IPAddr{IP: to.AsSlice()})
	if err != nil {
		return fmt.Errorf("raw socket, which needs CAP_NET_RAW: %w", err)
	}
	defer conn.Close()
	from, _ := netip.AddrFromSlice(conn.LocalAddr().(*net.IPAddr).IP)

	const headerWords, flagACK = 5, 0x10
	segment := make([]byte, 4*headerWords) // RFC 9293, section 3.1
	binary.BigEndian.PutUint16(segment[0:], sourcePort)
	binary.BigEndian.PutUint16(segment[2:], port)
	binary.BigEndian.PutUint32(segment[4:], 1000) // any sequence number
	binary.BigEndian.PutUint32(segment[8:], 5000) // any acknowledgment number
	segment[12], segment[13] = headerWords<<4, flagACK
	binary.BigEndian.PutUint16(segment[14:], 512) // any window
	// The pseudo headers of IPv4 and IPv6 differ only in zeros and in the order of their words, so they have the same sum.
	pseudo := slices.Concat(from.Unmap().AsSlice(), to.AsSlice(), []byte{0, syscall.IPPROTO_TCP, 0, byte(len(segment))})
	binary.BigEndian.PutUint16(segment[16:], internetChecksum(append(pseudo, segment...)))
	_, err = conn.Write(segment)
	return err
}

// internetChecksum returns the checksum of an even number of bytes (RFC 1071).
func internetChecksum(b []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
