package bfd

import (
	"fmt"
	"net/netip"
	"time"

	wire "github.com/osrg/gobgp/v4/pkg/packet/bfd"
)

// State is a session's state (RFC 5880, section 6.2).
type State uint8

// The states. A peer is in state AdminDown if an operator has disabled the session there. This says nothing about the
// path, so that BGP continues without BFD.
const (
	AdminDown = State(wire.StateAdminDown)
	Down      = State(wire.StateDown)
	Init      = State(wire.StateInit)
	Up        = State(wire.StateUp)
)

func (s State) String() string { return [...]string{"AdminDown", "Down", "Init", "Up"}[s] }

// Diagnostic is the reason for a session's last change of state (RFC 5880, section 4.1).
type Diagnostic uint8

// The diagnostics that Herald sends.
const (
	NoDiagnostic         = Diagnostic(wire.DiagnosticNoDiagnostic)
	DetectionTimeExpired = Diagnostic(wire.DiagnosticControlDetectionTimeExpired)
	NeighborSignaledDown = Diagnostic(wire.DiagnosticNeighborSignaledSessionDown)
	AdministrativelyDown = Diagnostic(wire.DiagnosticAdministrativelyDown)
)

func (d Diagnostic) String() string {
	if d > Diagnostic(wire.DiagnosticReverseConcatenatedPathDown) {
		return fmt.Sprintf("diagnostic %d", uint8(d))
	}
	return wire.DiagnosticType(d).String()
}

// Session is the configuration of a session. A peer has at most one.
type Session struct {
	// Name is the peer's name in metrics. A session without a name has none.
	Name string
	// Peer is the router's address. A link-local address has its interface as the zone.
	Peer netip.Addr
	// Local is the source address of packets; if it is invalid, the kernel chooses. The peer must expect this address.
	// Therefore, set it if the interface has several.
	Local netip.Addr
	// Interface is the interface for all packets. If it is empty, it is the peer's zone, or any.
	Interface string
	// Multihop accepts packets that passed routers, if their TTL is at least the profile's MinimumTTL. The router must
	// be configured in the same way, because the two modes use different ports.
	Multihop bool
	Profile  Profile
}

// Profile contains the configured values of this side.
type Profile struct {
	ReceiveInterval  time.Duration // the minimum time between two received packets
	TransmitInterval time.Duration // the minimum time between two sent packets
	DetectMultiplier uint8         // the peer detects a failure after this many missing packets; at least 1
	PassiveMode      bool          // sends nothing before the first packet of the peer
	MinimumTTL       int           // of received packets, with Multihop
}

// Change is a change of a session. Down is reported only if an established session failed. It is not reported for a
// session that was never up, was removed, or whose peer is in state AdminDown.
type Change struct {
	Peer       netip.Addr
	State      State // Up, Down or AdminDown
	Diagnostic Diagnostic
	Time       time.Time
}

// Status is the state of a session.
type Status struct {
	// State is AdminDown if the peer is in that state.
	State      State
	Diagnostic Diagnostic // why it is not up
	Since      time.Time  // when State was reached
	// Interval is the negotiated time between two sent packets. DetectionTime is the time without a packet of the peer
	// after which the session fails. Both are 0 until the first packet of the peer.
	Interval      time.Duration
	DetectionTime time.Duration
	// HeldUntil is when a session that failed repeatedly may be up again, or zero if it may now.
	HeldUntil time.Time
	// Err is why packets cannot be sent or received, or nil.
	Err error
}
