package network

import (
	"net/netip"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// LeaseRequest says what a node is to do about one DHCP lease.
type LeaseRequest struct {
	Action   LeaseAction
	On       Interface
	Hostname string     // empty for none
	Addr     netip.Addr // that the lease has; the zero Addr for none
	Declined netip.Addr // the only address to decline. It must not be taken, even if it is Addr
}

// LeaseAction is the kind of a LeaseRequest.
type LeaseAction int

// The values of LeaseAction.
const (
	// KeepLease renews the address, or else gets another one.
	KeepLease LeaseAction = iota
	// RenewLease only renews the address. It is for nodes that cannot keep the owner from answering a server's pings.
	RenewLease
	// ReleaseLease gives back whatever a server has granted.
	ReleaseLease
)

// Equal reports whether two requests are the same.
func (r LeaseRequest) Equal(o LeaseRequest) bool {
	return r.Action == o.Action && r.On.Equal(o.On) && r.Hostname == o.Hostname && r.Addr == o.Addr && r.Declined == o.Declined
}

// LeaseResult is the result of the last attempt to carry out a LeaseRequest.
type LeaseResult struct {
	State v1beta1.LeaseState
	Addr  netip.Addr // that was granted, or with OfferDeclined the one that was offered

	// If the State is Bound:
	Server netip.Addr
	Domain string // a valid DNS name, or empty

	// If the attempt has failed:
	Message string    // a clause
	Expires time.Time // when the lease ends; zero if that is unknown
}
