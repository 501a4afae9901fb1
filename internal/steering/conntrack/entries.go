package conntrack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"time"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	subsystem     = 1 << 8 // NFNL_SUBSYS_CTNETLINK
	ctaStatusMask = 26
	seenReply     = 1 << 1 // IPS_SEEN_REPLY
)

type flow struct{ from, to netip.AddrPort }

// answerTimeout limits the wait for the kernel's answer to a deletion. The library that lists entries has a limit of its own.
const answerTimeout = 3 * time.Second

// forget deletes entries of the kernel's table.
func forget(entries [][]byte) error {
	if len(entries) == 0 {
		return nil
	}
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return fmt.Errorf("forget connections: %w", err)
	}
	defer conn.Close()
	header := netlink.Header{Type: subsystem | nl.IPCTNL_MSG_CT_DELETE, Flags: netlink.Request | netlink.Acknowledge}
	for _, entry := range entries {
		if err = conn.SetDeadline(time.Now().Add(answerTimeout)); err == nil {
			_, err = conn.Execute(netlink.Message{Header: header, Data: entry})
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("forget a connection: %w", err)
		}
	}
	return nil
}

// entry is an entry of the kernel's table.
type entry struct {
	flow                           // as the client sends it
	source          netip.AddrPort // of the client, as the server sees it. ICMP has no ports
	server          netip.AddrPort // that answers. Another one than flow.to if the kernel translates the destination
	protocol, state uint8          // state is that of a TCP connection
	answered        bool           // the server has sent a packet
	serverFlags     uint8          // of a TCP connection
}

// entries calls each for all entries. raw is the kernel's message, which is only valid during the call: there may be a million. each must not
// make requests about this table. If unanswered is set, newer kernels only return entries without an answer.
func entries(unanswered bool, each func(e entry, raw []byte)) error {
	req := nl.NewNetlinkRequest(subsystem|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	req.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0}) // one pass for both IP versions
	if unanswered {
		req.AddData(nl.NewRtAttr(nl.CTA_STATUS, make([]byte, 4)))
		req.AddData(nl.NewRtAttr(ctaStatusMask, binary.BigEndian.AppendUint32(nil, seenReply)))
	}
	err := req.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(msg []byte) bool {
		if e, ok := parse(msg); ok {
			each(e, msg)
		}
		return true
	})
	if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) { // an interrupted list may be incomplete, which does no harm
		return fmt.Errorf("list connections: %w", err)
	}
	return nil
}

// Positions of the kernel's information about a connection: the types of the nested attributes, with a byte for each.
const (
	original       = nl.CTA_TUPLE_ORIG
	reply          = nl.CTA_TUPLE_REPLY
	addresses      = original<<8 | nl.CTA_TUPLE_IP
	ports          = original<<8 | nl.CTA_TUPLE_PROTO
	replyAddresses = reply<<8 | nl.CTA_TUPLE_IP
	replyPorts     = reply<<8 | nl.CTA_TUPLE_PROTO
	protocol       = nl.CTA_PROTOINFO
	tcp            = protocol<<8 | nl.CTA_PROTOINFO_TCP
)

// parse parses the kernel's message about an entry.
func parse(msg []byte) (e entry, ok bool) {
	if len(msg) < nl.SizeofNfgenmsg {
		return e, false
	}
	top, err := netlink.NewAttributeDecoder(msg[nl.SizeofNfgenmsg:])
	if err != nil {
		return e, false
	}
	top.ByteOrder = binary.BigEndian
	var from, to, source, server netip.Addr
	var fromPort, toPort, sourcePort, serverPort uint16
	var read func(in int, ad *netlink.AttributeDecoder) error
	read = func(in int, ad *netlink.AttributeDecoder) error {
		for ad.Next() {
			switch at := in<<8 | int(ad.Type()); at {
			case original, reply, addresses, ports, replyAddresses, replyPorts, protocol, tcp:
				ad.Nested(func(inner *netlink.AttributeDecoder) error { return read(at, inner) })
			case addresses<<8 | nl.CTA_IP_V4_SRC, addresses<<8 | nl.CTA_IP_V6_SRC:
				from, _ = netip.AddrFromSlice(ad.Bytes())
			case addresses<<8 | nl.CTA_IP_V4_DST, addresses<<8 | nl.CTA_IP_V6_DST:
				to, _ = netip.AddrFromSlice(ad.Bytes())
			case replyAddresses<<8 | nl.CTA_IP_V4_DST, replyAddresses<<8 | nl.CTA_IP_V6_DST:
				source, _ = netip.AddrFromSlice(ad.Bytes())
			case replyAddresses<<8 | nl.CTA_IP_V4_SRC, replyAddresses<<8 | nl.CTA_IP_V6_SRC:
				server, _ = netip.AddrFromSlice(ad.Bytes())
			case ports<<8 | nl.CTA_PROTO_NUM:
				e.protocol = ad.Uint8()
			case ports<<8 | nl.CTA_PROTO_SRC_PORT:
				fromPort = ad.Uint16()
			case ports<<8 | nl.CTA_PROTO_DST_PORT:
				toPort = ad.Uint16()
			case replyPorts<<8 | nl.CTA_PROTO_DST_PORT:
				sourcePort = ad.Uint16()
			case replyPorts<<8 | nl.CTA_PROTO_SRC_PORT:
				serverPort = ad.Uint16()
			case nl.CTA_STATUS:
				e.answered = ad.Uint32()&seenReply != 0
			case tcp<<8 | nl.CTA_PROTOINFO_TCP_FLAGS_REPLY:
				e.serverFlags = uint8(ad.Uint16() >> 8) // a mask follows
			case tcp<<8 | nl.CTA_PROTOINFO_TCP_STATE:
				e.state = ad.Uint8()
			}
		}
		return ad.Err()
	}
	err = read(0, top)
	e.flow, e.source = flow{netip.AddrPortFrom(from, fromPort), netip.AddrPortFrom(to, toPort)}, netip.AddrPortFrom(source, sourcePort)
	e.server = netip.AddrPortFrom(server, serverPort)
	return e, err == nil
}
