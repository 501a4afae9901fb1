package bgp

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/api/v1beta1"
)

// GoBGP (v4.12.0) neither logs nor reports a NOTIFICATION message that answers its OPEN message: the router expects
// another AS number, is shut down, or does not have this neighbor. These are the most frequent reasons for missing
// sessions. Therefore, this package opens a connection of its own to such a router from time to time.

const (
	probeAfter    = 5 * time.Second // how long there must be no session; GoBGP needs about 2 s to establish one
	probeInterval = time.Minute
	probeTimeout  = 3 * time.Second // for the router's answer
)

// refusalProbe is a connection that finds out why a router refuses the session. It sends the same OPEN message as
// GoBGP, and is closed afterwards.
type refusalProbe struct {
	peer     locatedPeer
	routerID netip.Addr
	offer    []wire.ParameterCapabilityInterface
}

func (s *Speaker) findRefusals(ctx context.Context) {
	s.mu.Lock()
	routerID := s.routerID
	s.mu.Unlock()
	for _, q := range s.sessions.dueProbes(routerID) {
		s.probes.Go(func() {
			if why := q.run(ctx); why != "" {
				s.sessions.setRefusal(q.peer.Name, why)
			}
		})
	}
}

// dueProbes returns the probes that are due: for peers that have had no session for a while, unless they are passive.
func (t *sessions) dueProbes(routerID netip.Addr) []refusalProbe {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []refusalProbe
	for _, s := range t.byName {
		now := t.now()
		if !attempted(s.State) || s.peer.Passive || s.offer == nil || now.Sub(s.Since) < probeAfter || now.Sub(s.probed) < probeInterval {
			continue
		}
		s.probed = now
		out = append(out, refusalProbe{peer: locatedPeer{s.peer, s.at}, routerID: routerID, offer: s.offer})
	}
	return out
}

func (t *sessions) setRefusal(peer, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.byName[peer]; s != nil && attempted(s.State) {
		s.refused = t.now()
		t.setState(s, s.State, why)
	}
}

// setConnectError records that a connection to a router failed. It does not replace the reason for a recent refusal,
// which is more helpful: after a refusal, BIRD accepts no connections for a minute.
func (t *sessions) setConnectError(address, why string) {
	t.recordError(address, why, func(s *session) bool { return t.now().Sub(s.refused) > 2*probeInterval })
}

// run returns why the router refuses the session, or an empty string if it does not or GoBGP reports the reason.
func (q refusalProbe) run(ctx context.Context) string {
	dialer := net.Dialer{Timeout: probeTimeout, Control: q.setOptions}
	if q.peer.at.source.IsValid() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(q.peer.at.source, 0))
	}
	conn, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(q.peer.at.address, q.peer.Port).String())
	if err != nil {
		return "" // GoBGP reports the reason itself
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	_ = conn.SetDeadline(time.Now().Add(probeTimeout)) // if it fails, so does reading
	open, err := q.open()
	if err == nil {
		err = writeMessage(conn, open)
	}
	if err != nil {
		return ""
	}
	why := q.readRefusal(conn)
	end := wire.NewBGPNotificationMessage(wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_CONNECTION_COLLISION_RESOLUTION, nil)
	_ = writeMessage(conn, end) // in case the router accepts the session
	return why
}

// readRefusal reads the router's messages until it is clear whether it accepts the session.
func (q refusalProbe) readRefusal(conn net.Conn) string {
	opened := false
	for {
		m, err := readMessage(conn)
		switch {
		case errors.As(err, new(*wire.MessageError)):
			return "" // GoBGP reports the reason itself
		case err != nil && opened:
			return "" // the router has accepted the OPEN message
		case errors.Is(err, unix.ECONNRESET) || errors.Is(err, io.EOF):
			return "the router closes the connection without a message: check that it has this node as a neighbor, that the neighbor is not shut down, that no other program on the node has a session with it, and the router's log"
		case err != nil:
			return "the router accepts the connection but sends nothing"
		}
		switch body := m.Body.(type) {
		case *wire.BGPNotification:
			return describeReceived(q.peer.at.address, body.ErrorCode, body.ErrorSubcode, shutdownText(body))
		case *wire.BGPOpen:
			if _, err := wire.ValidateOpenMsg(body, q.peer.remoteASN(), q.peer.asn(), q.routerID); err != nil {
				return "" // GoBGP reports the reason itself
			}
			opened = true
		default:
			return ""
		}
	}
}

// open returns the OPEN message that GoBGP sends.
func (q refusalProbe) open() (*wire.BGPMessage, error) {
	asn, hold := q.peer.asn(), q.peer.HoldTime
	if asn > 0xffff {
		asn = wire.AS_TRANS
	}
	if hold == 0 {
		hold = forever
	}
	return wire.NewBGPOpenMessage(uint16(asn), uint16(seconds(hold)), q.routerID,
		[]wire.OptionParameterInterface{wire.NewOptionParameterCapability(q.offer)})
}

// setOptions sets the options that the router requires: the password and the TTL.
func (q refusalProbe) setOptions(_, _ string, c syscall.RawConn) error {
	level, name, ttl := unix.IPPROTO_IP, unix.IP_TTL, 0
	if q.peer.at.address.Is6() {
		level, name = unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS
	}
	switch {
	case q.peer.MinimumTTL > 0:
		ttl = 255
	case !q.peer.EBGPMultiHop && q.peer.remoteASN() != q.peer.asn():
		ttl = 1
	}
	var err error
	outer := c.Control(func(fd uintptr) {
		if ttl > 0 {
			err = unix.SetsockoptInt(int(fd), level, name, ttl)
		}
		if q.peer.Password != "" {
			key := unix.TCPMD5Sig{Keylen: uint16(len(q.peer.Password))}
			copy(key.Key[:], q.peer.Password)
			if key.Addr.Family = unix.AF_INET; q.peer.at.address.Is6() {
				key.Addr.Family = unix.AF_INET6
				copy(key.Addr.Data[6:], q.peer.at.address.AsSlice()) // after port and flow
			} else {
				copy(key.Addr.Data[2:], q.peer.at.address.AsSlice()) // after port
			}
			err = errors.Join(err, unix.SetsockoptTCPMD5Sig(int(fd), unix.IPPROTO_TCP, unix.TCP_MD5SIG, &key))
		}
	})
	return errors.Join(outer, err)
}

func writeMessage(w io.Writer, m *wire.BGPMessage) error {
	b, err := m.Serialize()
	if err != nil {
		return err
	}
	_, err = w.Write(b)
	return err
}

// readMessage reads one message. If it is malformed, the error is a *wire.MessageError.
func readMessage(r io.Reader) (*wire.BGPMessage, error) {
	b := make([]byte, wire.BGP_MAX_MESSAGE_LENGTH)
	if _, err := io.ReadFull(r, b[:wire.BGP_HEADER_LENGTH]); err != nil {
		return nil, err
	}
	length := int(binary.BigEndian.Uint16(b[16:]))
	if length > wire.BGP_HEADER_LENGTH && length <= len(b) {
		if _, err := io.ReadFull(r, b[wire.BGP_HEADER_LENGTH:length]); err != nil {
			return nil, err
		}
	}
	return wire.ParseBGPMessage(b[:min(length, len(b))])
}

// shutdownText returns the text that an operator attached to the end of a session (RFC 9003).
func shutdownText(n *wire.BGPNotification) string {
	text := n.ErrorCode == wire.BGP_ERROR_CEASE &&
		(n.ErrorSubcode == wire.BGP_ERROR_SUB_ADMINISTRATIVE_SHUTDOWN || n.ErrorSubcode == wire.BGP_ERROR_SUB_ADMINISTRATIVE_RESET)
	if !text || len(n.Data) == 0 || len(n.Data) < 1+int(n.Data[0]) {
		return ""
	}
	return strings.ToValidUTF8(string(n.Data[1:1+int(n.Data[0])]), "\ufffd")
}

// roleMismatch is an error subcode of RFC 9234, section 4.2. GoBGP v4.8.0 does not know it.
const roleMismatch = 11

// remedies say what to do about NOTIFICATION messages, by code and subcode.
var remedies = map[[2]uint8]string{
	{wire.BGP_ERROR_OPEN_MESSAGE_ERROR, wire.BGP_ERROR_SUB_BAD_PEER_AS}:            "one side's AS number is not what the other expects: compare myASN, localASN and peerASN with the router's",
	{wire.BGP_ERROR_OPEN_MESSAGE_ERROR, wire.BGP_ERROR_SUB_BAD_BGP_IDENTIFIER}:     "both sides have the same router ID: set routerID, or change the router's",
	{wire.BGP_ERROR_OPEN_MESSAGE_ERROR, wire.BGP_ERROR_SUB_UNSUPPORTED_CAPABILITY}: "the router requires a capability that Herald does not offer: compare families with the router's",
	{wire.BGP_ERROR_OPEN_MESSAGE_ERROR, roleMismatch}:                              "the router requires a BGP role, which Herald does not support: remove this requirement for this node",
	{wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_CONNECTION_COLLISION_RESOLUTION}:     "the router already has a session with this address of the node: check whether another program on the node speaks BGP, and set sourceAddress",
	{wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_CONNECTION_REJECTED}:                 "the router does not have this node as a neighbor, or the neighbor is shut down",
	{wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_MAXIMUM_NUMBER_OF_PREFIXES_REACHED}: "raise the router's prefix limit for the nodes, " +
		"or announce fewer routes: share addresses, or set aggregationLength in the BGPAdvertisement",
}

// describeNotification returns the meaning of a NOTIFICATION message, and what to do about it.
func describeNotification(code, subcode uint8, text string) string {
	out := wire.NewNotificationErrorCode(code, subcode).String()
	if text != "" {
		out += fmt.Sprintf(" (%q)", text)
	}
	if remedy := remedies[[2]uint8{code, subcode}]; remedy != "" {
		out += ": " + remedy
	}
	return out
}

// describeReceived is describeNotification for a message from the peer at an address.
func describeReceived(from netip.Addr, code, subcode uint8, text string) string {
	out := "notification from the router: " + describeNotification(code, subcode, text)
	if code == wire.BGP_ERROR_FSM_ERROR && from.IsLoopback() { // FRR logs "nexthop_set failed"
		out += ": FRR accepts no session at a loopback address: replace peerAddress by peerAddressFrom: {nodeAddress: " +
			string(v1beta1.FamilyOf(from)) + "}"
	}
	return out
}
