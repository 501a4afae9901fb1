package probe

import (
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"time"
)

// A kernel ignores a segment with a wrong checksum, and resets one that belongs to no connection.
func TestStrayACKIsReset(t *testing.T) {
	for network, to := range map[string]netip.Addr{"ip4:tcp": target4, "ip6:tcp": target6} {
		t.Run(network, func(t *testing.T) {
			lan(t, map[string]net.HardwareAddr{"alice": aliceMAC}, target4.String()+"/24", target6.String()+"/64")
			answers, err := net.ListenIP(network, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer answers.Close()
			const sourcePort, flagRST = 4321, 0x04
			if err := StrayACK(to, sourcePort, 80); err != nil {
				t.Fatal(err)
			}
			answers.SetDeadline(time.Now().Add(10 * time.Second))
			segment := make([]byte, 100)
			if _, _, err := answers.ReadFrom(segment); err != nil {
				t.Fatal(err)
			}
			if port := binary.BigEndian.Uint16(segment[2:]); port != sourcePort || segment[13]&flagRST == 0 {
				t.Errorf("the answer is for port %d and has the flags %#x, want a reset for port %d", port, segment[13], sourcePort)
			}
		})
	}
}
