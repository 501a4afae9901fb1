package conntrack

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// message encodes an entry as the kernel does, with an attribute that the parser does not know.
func message(e entry, unknown []byte) []byte {
	leaf := func(kind int, value ...byte) []byte { return nl.NewRtAttr(kind, value).Serialize() }
	nested := func(kind int, inner ...[]byte) []byte {
		return leaf(kind|unix.NLA_F_NESTED, slices.Concat(inner...)...)
	}
	tuple := func(kind int, from, to netip.AddrPort) []byte {
		src, dst := nl.CTA_IP_V6_SRC, nl.CTA_IP_V6_DST
		if from.Addr().Is4() {
			src, dst = nl.CTA_IP_V4_SRC, nl.CTA_IP_V4_DST
		}
		return nested(kind,
			nested(nl.CTA_TUPLE_IP, leaf(src, from.Addr().AsSlice()...), leaf(dst, to.Addr().AsSlice()...)),
			nested(nl.CTA_TUPLE_PROTO,
				leaf(nl.CTA_PROTO_NUM, e.protocol),
				leaf(nl.CTA_PROTO_SRC_PORT, nl.BEUint16Attr(from.Port())...),
				leaf(nl.CTA_PROTO_DST_PORT, nl.BEUint16Attr(to.Port())...)))
	}
	status := ^uint32(seenReply | assured)
	if e.answered {
		status |= seenReply
	}
	if e.assured {
		status |= assured
	}
	return slices.Concat(
		make([]byte, nl.SizeofNfgenmsg),
		tuple(nl.CTA_TUPLE_ORIG, e.from, e.to),
		tuple(nl.CTA_TUPLE_REPLY, e.server, e.source),
		leaf(nl.CTA_LABELS, unknown...),
		leaf(nl.CTA_STATUS, nl.BEUint32Attr(status)...),
		leaf(nl.CTA_TIMEOUT, nl.BEUint32Attr(uint32(e.expires.Seconds()))...),
		nested(nl.CTA_PROTOINFO, nested(nl.CTA_PROTOINFO_TCP,
			leaf(nl.CTA_PROTOINFO_TCP_STATE, e.state),
			leaf(nl.CTA_PROTOINFO_TCP_FLAGS_REPLY, e.serverFlags, 0))))
}

// entryFrom returns an entry whose addresses and ports follow those of its client.
func entryFrom(client netip.AddrPort) entry {
	next := func(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Next(), a.Port()+1) }
	service := next(client)
	return entry{flow: flow{client, service}, source: next(service), server: next(next(service)), protocol: unix.IPPROTO_TCP}
}

func FuzzParse(f *testing.F) {
	f.Add(true, uint16(40000), uint8(tcpEstablished), true, []byte{1})
	f.Add(false, uint16(255), uint8(tcpTimeWait), false, make([]byte, 8))
	f.Add(false, uint16(0), uint8(0), true, message(entryFrom(netip.MustParseAddrPort("192.0.2.1:1")), nil))
	f.Fuzz(func(t *testing.T, v4 bool, port uint16, state uint8, answered bool, noise []byte) {
		parse(noise) // it must neither panic nor hang
		client := netip.MustParseAddr("2001:db8::1")
		if v4 {
			client = netip.MustParseAddr("192.0.2.1")
		}
		want := entryFrom(netip.AddrPortFrom(client, port))
		want.state, want.serverFlags, want.answered = state, ^state, answered
		want.assured, want.expires = v4, time.Duration(port)*time.Second
		msg := message(want, noise[:min(len(noise), 1000)])
		if got, ok := parse(msg); !ok || got != want {
			t.Errorf("got %+v, %t; want %+v", got, ok, want)
		}
		if _, ok := parse(msg[:len(msg)-1]); ok {
			t.Error("a truncated message is accepted")
		}
	})
}

func TestParsingAllocatesNothing(t *testing.T) {
	msg := message(entryFrom(netip.MustParseAddrPort("[2001:db8::1]:40000")), nil)
	if n := testing.AllocsPerRun(100, func() { parse(msg) }); n > 0 {
		t.Errorf("each entry takes %v allocations", n)
	}
}
