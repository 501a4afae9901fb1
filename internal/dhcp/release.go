package dhcp

import (
	"cmp"
	"context"
	"net/netip"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"heraldlb.io/herald/api/v1beta1"
)

// release gives back what servers have granted to the lease's MAC address, even if no node has received the ACK. A server
// offers a client the address that it already has (RFC 2131, 4.3.1). A REQUEST instead could create a lease.
func (l *lease) release(ctx context.Context, link *link) Result {
	t := link.begin()
	defer t.end()
	released, result := Result{State: v1beta1.LeaseReleased}, Result{}
	found := l.discover(ctx, t, func(offer *reply) bool {
		if !l.On.HasSubnetOf(offer.addr) { // that shows nothing, and may come from a wrong server
			result = cmp.Or(result, l.unusable(offer, outsideSubnets))
			return false
		}
		result = released
		l.sendRelease(t, offer, offer.addr)
		if l.addr != offer.addr && l.On.HasSubnetOf(l.addr) {
			l.sendRelease(t, offer, l.addr)
		}
		t.endWithin(ackPatience) // a second server may have the lease
		return false
	})
	if t.err != nil {
		return l.cannotSend(t.err)
	}
	result = cmp.Or(result, l.silence(found))
	neverHeard := result.State == v1beta1.LeaseRequestsDropped && !l.addr.IsValid()
	if result.State == v1beta1.LeaseNoOffer || neverHeard {
		return released
	}
	return result
}

// sendRelease gives an address back to the server of an offer. Servers do not answer.
func (l *lease) sendRelease(t *transaction, offer *reply, addr netip.Addr) {
	m := l.message(dhcpv4.MessageTypeRelease, withServer(offer.server), dhcpv4.WithClientIP(addr.AsSlice()))
	t.sendTo(m, offer.server, offer.sender)
}
