package dhcp

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"go4.org/netipx"

	"heraldlb.io/herald/api/v1beta1"
)

// This file decides which offer to take.

const (
	// declineRepeats is how often the DECLINE of Request.Declined is sent. Some servers ignore it.
	declineRepeats = 3
	// suggestionRange is how far from an unusable offer the client looks for another address of the server's range.
	suggestionRange = 32
)

// choice collects the offers for one DISCOVER.
type choice struct {
	*lease
	t       *transaction
	best    *reply // the one to take, or nil
	failure Result // about the last one that cannot be used
}

// consider adds an offer. It reports whether no other one can be better.
func (c *choice) consider(offer *reply) (isBest bool) {
	if c.isOwn(offer.addr) {
		c.best = offer
		return true
	}
	c.t.endWithin(offerPatience)
	why := c.whyUnusable(offer.addr, offer)
	if why == "" {
		c.best = cmp.Or(c.best, offer)
		return !c.keeps()
	}
	if offer.addr == c.failure.Addr {
		return false // the answer to a repeated DISCOVER
	}
	if offer.addr == c.Declined && c.declines < declineRepeats {
		c.declines++
		c.t.send(c.message(dhcpv4.MessageTypeDecline, withAddress(offer.addr), withServer(offer.server)))
	}
	c.suggestNear(offer)
	c.failure = c.unusable(offer, why)
	return false
}

// unusable returns the Result of an offer that must not be taken. why is a clause.
func (l *lease) unusable(offer *reply, why string) Result {
	message := fmt.Sprintf("DHCP server %v offers %v on %s, but %s", offer.server, offer.addr, l.On.Name, why)
	return Result{State: v1beta1.LeaseOfferDeclined, Addr: offer.addr, Message: message}
}

// suggestNear selects the address that the next DISCOVER asks for. Otherwise, dnsmasq repeats its offer until it is declined.
func (c *choice) suggestNear(offer *reply) {
	for _, n := range rand.Perm(2 * suggestionRange) {
		bytes := offer.addr.As4()
		bytes[3] += byte(n - suggestionRange)
		if near := netip.AddrFrom4(bytes); c.whyUnusable(near, offer) == "" {
			c.suggest(near)
			return
		}
	}
}

// suggest sets that address. A lease that has one first asks for it while pings are not answered.
func (c *choice) suggest(addr netip.Addr) {
	if c.keeps() && !c.reclaiming {
		c.client.setReclaiming(c.lease, true)
	} else {
		c.suggested = addr
	}
}

const outsideSubnets = "it is outside the subnets of the interface"

// whyUnusable returns why an address must not be taken from the server of an offer, as a clause, or an empty text.
func (c *choice) whyUnusable(addr netip.Addr, offer *reply) string {
	subnet, user := c.On.SubnetOf(addr), c.client.user(addr)
	switch {
	case !subnet.IsValid() || !addr.IsGlobalUnicast():
		return outsideSubnets
	case addr == subnet.Addr() || addr == netipx.PrefixLastIP(subnet):
		return "it is the network or broadcast address"
	case user != "":
		return "it is used by " + user
	case addr == c.t.link.Gateway() || slices.Contains(offer.routers, addr):
		return "it is used by the gateway"
	case addr == offer.server:
		return "it is used by the server itself"
	case addr == c.On.IPv4:
		return "it is used by this node"
	case addr == c.Declined:
		return "it is in use"
	}
	return ""
}
