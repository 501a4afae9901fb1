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
	assured       = 1 << 2 // IPS_ASSURED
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
	assured         bool           // packets have followed that
	expires         time.Duration  // unless a further packet comes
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
