package owner

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"heraldlb.io/herald/internal/text"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
)

// Annotations of a Node with which users control its speaker.
const (
	AnnotationDrain = cluster.AnnotationDrain
	// DrainAndReset is one of its values.
	DrainAndReset = cluster.DrainAndReset

	// AnnotationMove asks a speaker to take over addresses once, before a time. The value is a [Move]. Other speakers need no support for this,
	// also those of older versions: they see an ordinary claim.
	AnnotationMove = "heraldlb.io/move"

	// AnnotationTest asks a speaker to try addresses of other nodes now. The value has the format of a [Move], and nothing moves.
	AnnotationTest = "heraldlb.io/test"
)

// LongestMove is how far ahead the end of a [Move] may be. A forgotten annotation must not move addresses days later.
const LongestMove = 10 * time.Minute

// Move is a request of a user to move addresses to a node.
type Move struct {
	Addrs []netip.Addr
	Until time.Time
}

// MoveUntil separates the addresses from the time in the text of a Move.
const MoveUntil = " until "

// String returns the Move in the format of ParseMove: "192.0.2.100,2001:db8::1 until 2026-01-02T12:00:30Z".
func (m Move) String() string {
	return text.Join(m.Addrs, ",") + MoveUntil + m.Until.UTC().Format(time.RFC3339)
}

// ParseMove parses the value of AnnotationMove.
func ParseMove(s string) (Move, error) {
	addrs, until, ok := strings.Cut(s, MoveUntil)
	if !ok {
		return Move{}, fmt.Errorf("%q: must contain addresses, %q and a time", s, strings.TrimSpace(MoveUntil))
	}
	var m Move
	for a := range strings.SplitSeq(addrs, ",") {
		addr, err := netip.ParseAddr(strings.TrimSpace(a))
		if err != nil {
			return Move{}, fmt.Errorf("%q: %q is not an IP address", s, a)
		}
		m.Addrs = append(m.Addrs, addr.Unmap())
	}
	var err error
	if m.Until, err = time.Parse(time.RFC3339, strings.TrimSpace(until)); err != nil {
		return Move{}, fmt.Errorf("%q: %q is not a time such as 2026-01-02T12:00:30Z", s, until)
	}
	return m, nil
}

// SetMove sets the value of this node's annotation for moves; empty for none. A value that did not change is ignored, because each move is carried
// out once. If it returns an error, no address moves.
func (p *Planner) SetMove(value string, now time.Time) error {
	if value == p.lastMove {
		return nil
	}
	p.lastMove = value
	clear(p.moves)
	if value == "" {
		return nil
	}
	m, err := ParseMove(value)
	if err != nil {
		return err
	}
	if m.Until.Sub(now) > LongestMove {
		return fmt.Errorf("%q: its end is more than %v ahead of this node's clock", value, LongestMove)
	}
	for _, addr := range m.Addrs {
		p.moves[addr] = m.Until
		if len(p.cluster.Holders[addr]) > 0 {
			p.dirty[addr] = struct{}{}
		}
	}
	return nil
}

// moved reports whether this node is to claim an address because of a Move: another node has it, and it would stay with this one. A node in
// a minority waits, because an owner that sees the majority would ignore its claim.
func (p *Planner) moved(a *address, now time.Time) bool {
	until, asked := p.moves[a.addr]
	if !asked || !now.Before(until) {
		return false
	}
	return a.claim.Node != "" && p.cluster.OnGreaterSide() && p.Stays(a.addr) == election.Fit
}
