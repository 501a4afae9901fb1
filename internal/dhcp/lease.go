package dhcp

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
)

const (
	// spread is the longest random delay of a first message. Without it, a takeover would send those of all leases at
	// once, and dnsmasq would offer the same address to leases that start again together.
	spread = 250 * time.Millisecond

	// The time between renewals is half of the lease time, but within these limits. A server that has forgotten a
	// lease has also forgotten its host name, and can give the address away until the next renewal.
	minRenewal = 2 * time.Second
	maxRenewal = 5 * time.Minute

	// The pause after a failed attempt doubles within these limits.
	minPause = 2 * time.Second
	maxPause = 30 * time.Second

	// maxRounds is how often one attempt starts again with a DISCOVER. dnsmasq refuses a third of the requests that
	// come at once, because it has offered their address twice.
	maxRounds = 8
	// declinePatience is how long an attempt goes on to ask a server whose offers cannot be used.
	declinePatience = 12 * time.Second
)

// lease is the client for one Request. Only the goroutine of run uses the fields below stop.
type lease struct {
	Request
	client *Client
	mac    network.MAC
	stop   func()

	addr       netip.Addr // that the server last granted, or else Request.Addr
	suggested  netip.Addr // see suggestNear
	expires    time.Time  // zero if it is unknown
	renewal    time.Duration
	declines   int
	reclaiming bool // see Client.Reclaims
}

// run gets and renews the lease until ctx is done, or releases it.
func (l *lease) run(ctx context.Context) {
	wait, pause := rand.N(spread), minPause
	for idle.Sleep(ctx, wait) {
		result := l.attempt(ctx)
		if result.State == v1beta1.LeaseBound {
			wait, pause = l.renewal, minPause
		} else {
			result.Expires = l.expires
			wait, pause = pause, min(2*pause, maxPause)
		}
		if l.client.record(l, result); result.State == v1beta1.LeaseReleased {
			return
		}
	}
}

// attempt carries out the Request once.
func (l *lease) attempt(ctx context.Context) Result {
	link, err := l.client.links.use(l.On.Name)
	if err != nil {
		return l.cannotSend(err)
	}
	defer l.client.links.done(link)
	defer l.client.setReclaiming(l, false)
	if l.Action == network.ReleaseLease {
		return l.release(ctx, link)
	}
	if l.keeps() {
		ack, refused := l.confirm(ctx, link)
		switch {
		case ack != nil:
			return l.bind(ack)
		case refused:
			l.addr = l.Addr
			l.client.setReclaiming(l, true)
		}
	}
	if l.Action == network.RenewLease {
		return Result{State: v1beta1.LeaseNoServer, Message: "no DHCP server renews it on " + l.On.Name}
	}
	return l.acquire(ctx, link)
}

// keeps reports whether the lease has an address that it wants to keep.
func (l *lease) keeps() bool { return l.addr.IsValid() && l.addr != l.Declined }

// isOwn reports whether the lease wants to keep an address. The controller may have refused the last one that was granted.
func (l *lease) isOwn(addr netip.Addr) bool {
	return (addr == l.addr || addr == l.Addr) && addr != l.Declined
}

// acquire asks for an offer and requests it. It starts again if that may help.
func (l *lease) acquire(ctx context.Context, link *link) (result Result) {
	began := time.Now()
	l.suggested = netip.Addr{}
	for range maxRounds {
		var again bool
		result, again = l.round(ctx, link)
		late := result.State == v1beta1.LeaseOfferDeclined && time.Since(began) >= declinePatience
		if !again || late || !idle.Sleep(ctx, rand.N(spread)) {
			break
		}
	}
	return result
}

// round is one transaction that starts with a DISCOVER. again reports whether another one can have a better result.
func (l *lease) round(ctx context.Context, link *link) (result Result, again bool) {
	t := link.begin()
	defer t.end()
	c := choice{lease: l, t: t}
	found := l.discover(ctx, t, c.consider)
	offer := c.best
	switch {
	case offer == nil && c.failure.State != "":
		return c.failure, true
	case offer == nil && t.err != nil:
		return l.cannotSend(t.err), false
	case offer == nil:
		return l.silence(found), false
	}
	refusal := Result{
		State:   v1beta1.LeaseRequestRefused,
		Message: fmt.Sprintf("DHCP server %v offers an address on %s, but does not grant it", offer.server, l.On.Name),
	}
	if l.keeps() && !l.isOwn(offer.addr) && !l.reclaiming { // perhaps only because a ping was answered
		l.client.setReclaiming(l, true)
		return refusal, true
	}
	ack, refused := l.request(ctx, t, offer)
	if ack == nil {
		return refusal, refused
	}
	return l.bind(ack), false
}

// bind applies an ACK.
func (l *lease) bind(ack *reply) Result {
	l.addr = ack.addr
	l.expires = time.Now().Add(ack.duration)
	l.renewal = min(max(ack.renewal, minRenewal), maxRenewal)
	return Result{State: v1beta1.LeaseBound, Addr: ack.addr, Server: ack.server, Domain: ack.domain}
}

// silence returns why no server has made an offer, as far as the answers to the INFORMs show it.
func (l *lease) silence(found informed) Result {
	switch {
	case found.answersLease.IsValid():
		const format = "DHCP server %v answers on %s, but offers no address, so its range is probably full"
		return Result{State: v1beta1.LeaseNoOffer, Message: fmt.Sprintf(format, found.answersLease, l.On.Name)}
	case found.answersNode.IsValid():
		const format = "DHCP server %v answers on %s only for the node's own MAC address"
		return Result{State: v1beta1.LeaseRequestsDropped, Message: fmt.Sprintf(format, found.answersNode, l.On.Name)}
	}
	return Result{State: v1beta1.LeaseNoServer, Message: "no DHCP server answers on " + l.On.Name}
}

func (l *lease) cannotSend(err error) Result {
	return Result{State: v1beta1.LeaseCannotSend, Message: fmt.Sprintf("it cannot send on %s (%v)", l.On.Name, err)}
}
