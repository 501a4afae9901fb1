package gossip

import (
	"cmp"
	"math/bits"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"heraldlb.io/herald/internal/election"
)

const (
	// MaxClaims is the maximum number of addresses in the table, at about 100 bytes each. Claims for more are rejected,
	// because input from the network must not grow without limit.
	MaxClaims = 1 << 16

	// forgetTime is how long a deleted claim is remembered. In this time all other members delete it too, so that none
	// of them can bring it back with an exchange of full states.
	forgetTime = time.Minute
)

// valid reports whether a claim is well-formed. It does not decide whether the address can be announced.
func valid(c Claim) bool {
	return c.Addr.IsValid() && c.Addr.Zone() == "" && !c.Addr.Is4In6() && !c.Addr.IsUnspecified() && !c.Addr.IsMulticast() &&
		c.Node != "" && len(c.Node) <= maxName && c.Epoch > 0 && c.Epoch <= election.MaxEpoch
}

// registers is the table of claims: one last-writer-wins register per address. Members that received the same claims,
// in any order and any number of times, have the same table.
type registers struct {
	now func() time.Time // must have a monotonic clock reading

	digest  atomic.Uint64 // of the claims that are not forgotten
	checked atomic.Uint64 // the same, of those that are Checked

	mu      sync.Mutex
	entries map[netip.Addr]*register
	live    int                     // number of claims that are not forgotten
	changed map[netip.Addr]struct{} // changed by other members since the last takeChanged
	own     []netip.Addr            // claimed by this node and not sent yet
}

type register struct {
	Claim
	forgotten time.Time // when it was deleted; zero if it is valid
}

func newRegisters() *registers {
	return &registers{now: time.Now, entries: map[netip.Addr]*register{}, changed: map[netip.Addr]struct{}{}}
}

// verdict is the result of storing a claim. Those that reject it are reasons in the metrics.
type verdict string

const (
	claimKnown   verdict = "known" // it does not win against the stored one
	claimTaken   verdict = "taken" // it is stored
	claimInvalid verdict = "claim_invalid"
	claimExcess  verdict = "claims_full" // the table is full
)

// merge stores a claim from the network if it wins. loser is the other node that has claimed the address until then, if any.
func (t *registers) merge(c Claim) (v verdict, loser string) {
	if !valid(c) {
		return claimInvalid, ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	e, known := t.entries[c.Addr]
	if known && !c.Beats(e.Claim) {
		return claimKnown, ""
	}
	if known && e.forgotten.IsZero() && e.Node != c.Node {
		loser = e.Node
	}
	if !t.set(c, e) {
		return claimExcess, ""
	}
	t.changed[c.Addr] = struct{}{}
	return claimTaken, loser
}

// claim stores a claim of this node. If the address was forgotten, the epoch is raised above the forgotten one, because
// others may otherwise reject the claim. takeChanged returns such claims, and the winners over claims that lose.
func (t *registers) claim(c Claim) verdict {
	if !valid(c) {
		return claimInvalid
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	e, known := t.entries[c.Addr]
	switch {
	case known && !e.forgotten.IsZero() && c.Epoch <= e.Epoch:
		c.Epoch = min(e.Epoch+1, election.MaxEpoch)
		t.changed[c.Addr] = struct{}{}
	case known && e.Claim == c:
		return claimKnown
	case known && !c.Beats(e.Claim):
		t.changed[c.Addr] = struct{}{}
		return claimKnown
	}
	if !t.set(c, e) {
		return claimExcess
	}
	t.own = append(t.own, c.Addr)
	return claimTaken
}

// set stores a claim in place of e, which is nil for a new address. It reports false if the table is full.
func (t *registers) set(c Claim, e *register) bool {
	if e == nil {
		if len(t.entries) >= MaxClaims {
			t.sweep()
		}
		if len(t.entries) >= MaxClaims {
			return false
		}
		e = &register{}
		t.entries[c.Addr] = e
		t.live++
	} else if !e.forgotten.IsZero() {
		t.live++
	} else {
		t.toggleDigest(e.Claim)
	}
	*e = register{Claim: c}
	t.toggleDigest(c)
	return true
}

// toggleDigest adds a claim to the digest or removes it.
func (t *registers) toggleDigest(c Claim) {
	hash := hashClaim(c)
	t.digest.Store(t.digest.Load() ^ hash)
	if c.Checked {
		t.checked.Store(t.checked.Load() ^ bits.Reverse64(hash)) // the same hash would cancel the claim out
	}
}

// forget deletes the claims for some addresses.
func (t *registers) forget(addrs []netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep()
	now := t.now()
	for _, addr := range addrs {
		if e, ok := t.entries[addr]; ok && e.forgotten.IsZero() {
			e.forgotten = now
			t.live--
			t.toggleDigest(e.Claim)
		}
		delete(t.changed, addr)
	}
}

// sweep frees the memory of claims that were deleted more than forgetTime ago.
func (t *registers) sweep() {
	if t.live == len(t.entries) {
		return
	}
	limit := t.now().Add(-forgetTime)
	for addr, e := range t.entries {
		if !e.forgotten.IsZero() && e.forgotten.Before(limit) {
			delete(t.entries, addr)
		}
	}
}

// takeChanged returns the claims that other members changed since the last call, sorted by address.
func (t *registers) takeChanged() []Claim {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]Claim, 0, len(t.changed))
	for addr := range t.changed {
		out = append(out, t.entries[addr].Claim)
	}
	clear(t.changed)
	slices.SortFunc(out, func(x, y Claim) int { return x.Addr.Compare(y.Addr) })
	return out
}

// all returns every claim, sorted by node.
func (t *registers) all() []Claim {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep()
	out := make([]Claim, 0, t.live)
	for _, e := range t.entries {
		if e.forgotten.IsZero() {
			out = append(out, e.Claim)
		}
	}
	slices.SortFunc(out, func(x, y Claim) int { return cmp.Or(cmp.Compare(x.Node, y.Node), x.Addr.Compare(y.Addr)) })
	return out
}

func (t *registers) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.live
}

// next returns a message of at most limit bytes with claims of this node that were not sent yet, or nil.
func (t *registers) next(limit int) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	var w claimWriter
	for len(t.own) > 0 {
		e, ok := t.entries[t.own[0]]
		if ok && e.forgotten.IsZero() && !w.append(e.Claim, limit-messageOverhead) {
			break
		}
		t.own = t.own[1:]
	}
	if len(w.b) == 0 {
		return nil
	}
	return message(section{sectionClaims, w.b})
}
