package reset

import (
	"net/netip"
	"testing"

	"heraldlb.io/herald/internal/sockets"
	"heraldlb.io/herald/internal/steering/rules"
)

func TestPreflightPacketIsNoAnswerOfTheClient(t *testing.T) {
	client, service := netip.MustParseAddrPort("192.0.2.2:40000"), netip.MustParseAddrPort("192.0.2.100:80")
	c := &connection{}
	e := exchange{byEnds: map[ends]*connection{{client, service}: c}, heard: map[*connection]sockets.Segment{}}
	answer := sockets.Segment{From: client, To: service, Flags: sockets.ACK, Seq: 1, Ack: 2}
	e.hear(answer, false)
	e.hear(sockets.Segment{From: client, To: service, Flags: sockets.ACK, Ack: rules.PreflightAck}, false)
	if e.heard[c] != answer {
		t.Errorf("the reset would use the numbers of %+v", e.heard[c])
	}
}
