package sockets

import (
	"bytes"
	"net/netip"
	"testing"
)

func FuzzParseDatagram(f *testing.F) {
	f.Add(true, uint16(40000), []byte("odd"))
	f.Add(false, uint16(0), []byte{})
	f.Add(true, uint16(1), Segment{From: netip.MustParseAddrPort("192.0.2.1:1"), To: netip.MustParseAddrPort("192.0.2.2:2")}.AppendPacket(nil))
	f.Fuzz(func(t *testing.T, v4 bool, port uint16, data []byte) {
		ParseDatagram(data) // it must not panic
		client := netip.MustParseAddr("2001:db8::1")
		if v4 {
			client = netip.MustParseAddr("192.0.2.1")
		}
		from, to := netip.AddrPortFrom(client, port), netip.AddrPortFrom(client.Next(), ^port)
		want := Datagram{From: from, To: to, Data: data[:min(len(data), 1000)]}
		packet := want.AppendPacket(nil)
		if got, ok := ParseDatagram(packet); !ok || got.From != want.From || got.To != want.To || !bytes.Equal(got.Data, want.Data) {
			t.Errorf("got %+v, %t; want %+v", got, ok, want)
		}
		if h, payload := parseIP(packet); h.checksum(payload) != 0 {
			t.Errorf("the checksum of %x is wrong", packet)
		}
		if _, ok := ParseSegment(packet); ok {
			t.Error("a datagram passes for a TCP segment")
		}
	})
}
