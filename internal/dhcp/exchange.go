package dhcp

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"go4.org/netipx"
)

// This file contains the exchanges of one message and its answers.

// schedule has the times at which a message is sent, and last the time at which it counts as unanswered.
type schedule []time.Duration

var (
	// quick is for renewals, which servers answer at once. If one is busy, a DISCOVER follows.
	quick = schedule{0, 2 * time.Second, 4 * time.Second}
	// patient has the pauses of RFC 2131, 4.1. dnsmasq reads no message for up to 18 s while it pings new addresses.
	patient = schedule{0, 4 * time.Second, 12 * time.Second, 22 * time.Second}
)

const (
	// ackPatience is how long a second server has to confirm a lease after a NAK of the first.
	ackPatience = time.Second
	// offerPatience is how long a second server has to make a better offer. dnsmasq pings an address for 3 s first.
	offerPatience = 4 * time.Second
)

// confirm asks whether the lease still has its address, which also renews it (RFC 2131, 3.2).
func (l *lease) confirm(ctx context.Context, link *link) (ack *reply, refused bool) {
	t := link.begin()
	defer t.end()
	m := l.message(dhcpv4.MessageTypeRequest, withAddress(l.addr))
	for r := range t.exchange(ctx, quick, func(int) { t.send(m) }) {
		switch {
		case r.kind == dhcpv4.MessageTypeAck && r.addr == l.addr:
			return r, false
		case r.kind == dhcpv4.MessageTypeNak:
			refused = true
			t.endWithin(ackPatience)
		}
	}
	return nil, refused
}

// offers is what servers have answered to a DISCOVER.
type offers struct {
	offer    *reply // the one to take, or nil
	declined string // why one was declined, as a clause
	// These are servers that have answered an INFORM with the node's MAC address, and with that of the lease.
	answersNode, answersLease netip.Addr
}

// discover asks for offers. If the lease has an address, it prefers an offer of that one.
func (l *lease) discover(ctx context.Context, t *transaction) (found offers) {
	m := l.message(dhcpv4.MessageTypeDiscover)
	if l.keeps() {
		withAddress(l.addr)(m)
	}
	send := func(n int) {
		t.send(m)
		if n == len(patient)-2 { // the last one
			t.send(inform(l.On.MAC, l.On.IPv4))
			t.send(inform(l.mac, l.On.IPv4))
		}
	}
	for r := range t.exchange(ctx, patient, send) {
		switch {
		case r.kind == dhcpv4.MessageTypeAck && r.client == l.mac:
			found.answersLease = r.server
		case r.kind == dhcpv4.MessageTypeAck:
			found.answersNode = r.server
		case r.kind != dhcpv4.MessageTypeOffer || r.client != l.mac:
		case l.consider(t, r, &found):
			return found
		default:
			t.endWithin(offerPatience)
		}
	}
	return found
}

// consider adds an offer to found, or declines it. It reports whether no other offer can be better.
func (l *lease) consider(t *transaction, offer *reply, found *offers) (best bool) {
	if l.keeps() && offer.addr == l.addr {
		found.offer = offer
		return true
	}
	why := l.whyUnusable(offer, t.link.gateway())
	if why == "" {
		found.offer = cmp.Or(found.offer, offer)
		return !l.keeps()
	}
	// The address is not requested first, so that the server never assigns it, nor the host name.
	if found.declined == "" && l.declines < maxDeclines {
		l.declines++
		t.send(l.message(dhcpv4.MessageTypeDecline, withAddress(offer.addr), withServer(offer.server)))
	}
	found.declined = fmt.Sprintf("DHCP server %v offers %v on %s, but %s", offer.server, offer.addr, l.On.Name, why)
	return false
}

// whyUnusable returns why an offered address must not be taken, as a clause, or an empty text.
func (l *lease) whyUnusable(offer *reply, gateway netip.Addr) string {
	addr := offer.addr
	at := slices.IndexFunc(l.On.Subnets, func(subnet netip.Prefix) bool { return subnet.Contains(addr) })
	switch {
	case at < 0 || !addr.IsGlobalUnicast():
		return "it is outside the subnets of the interface"
	case addr == l.On.Subnets[at].Addr() || addr == netipx.PrefixLastIP(l.On.Subnets[at]):
		return "it is the network or broadcast address"
	case addr == gateway || slices.Contains(offer.routers, addr):
		return "it is used by the gateway"
	case addr == offer.server:
		return "it is used by the server itself"
	case addr == l.Declined:
		return "it is in use"
	}
	user := l.client.user(addr)
	switch {
	case user != "":
		return "it is used by " + user
	case addr == l.On.IPv4:
		return "it is used by this node"
	}
	return ""
}

// request takes an offer. It ignores other servers: dnsmasq sends a NAK when a client selects another one.
func (l *lease) request(ctx context.Context, t *transaction, offer *reply) (ack *reply, refused bool) {
	m := l.message(dhcpv4.MessageTypeRequest, withAddress(offer.addr), withServer(offer.server))
	for r := range t.exchange(ctx, patient, func(int) { t.send(m) }) {
		switch {
		case r.server != offer.server || r.client != l.mac:
		case r.kind == dhcpv4.MessageTypeAck && r.addr == offer.addr:
			return r, false
		case r.kind == dhcpv4.MessageTypeNak:
			return nil, true
		}
	}
	return nil, false
}
