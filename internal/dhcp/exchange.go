package dhcp

import (
	"context"
	"net/netip"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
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

// informed are the servers that have answered an INFORM with the node's MAC address, and with that of the lease.
type informed struct{ answersNode, answersLease netip.Addr }

// discover asks for offers, and passes each to consider until that returns true.
func (l *lease) discover(ctx context.Context, t *transaction, consider func(offer *reply) bool) (found informed) {
	m := l.message(dhcpv4.MessageTypeDiscover)
	if l.suggested.IsValid() {
		withAddress(l.suggested)(m)
	} else if l.keeps() {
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
		case r.kind == dhcpv4.MessageTypeOffer && r.client == l.mac && consider(r):
			return found
		}
	}
	return found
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
