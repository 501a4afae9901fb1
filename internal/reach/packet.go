package reach

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/sockets"
)

const ethernetLen = 14

// frameWith returns an Ethernet frame with a segment.
func frameWith(s sockets.Segment, source, target network.MAC) []byte {
	etherType := uint16(unix.ETH_P_IPV6)
	if s.To.Addr().Is4() {
		etherType = unix.ETH_P_IP
	}
	return s.AppendPacket(binary.BigEndian.AppendUint16(append(target[:], source[:]...), etherType))
}

// parse returns the TCP segment in an Ethernet frame.
func parse(frame []byte) (s sockets.Segment, ok bool) {
	return sockets.ParseSegment(frame[min(len(frame), ethernetLen):])
}

// sender returns the source of an Ethernet frame.
func sender(frame []byte) network.MAC { return network.MAC(frame[6:]) }
