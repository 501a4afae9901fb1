// Package election decides which node owns an address. There is no leader: the result is a pure function of the candidates and of the
// current claim. All speakers have the same information, and so compute the same result.
//
// It owns the rules for which nodes are eligible (see [Candidate.Unfit]), which of two claims counts (see [Claim.Beats]), when the owner
// stays (see [Judge]) and which node is next (see [Spread] and [Order]). It also decides which nodes are dead, from the reports of speakers
// (see [Unseen] and [Unreachable]), and which speakers report them (see [Witness]). It must never read a clock, a cache or the network.
package election

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// MaxEpoch is the highest valid epoch. It is never reached normally, because an address moves at most every few seconds. A claim with a
// higher one is damaged and ignored.
const MaxEpoch = 1 << 32

// Claim says that a node owns an address. It is a last-writer-wins register. Without a Node, no node has claimed the address.
//
// The epoch counts how often the address was claimed, in steps of two. It is odd if the claimant saw more than half of the cluster. So if
// both sides of a partition claim an address at the same time, the greater side wins (see [Claim.Weak]).
type Claim struct {
	Addr  netip.Addr
	Node  string
	Epoch uint64
	// Checked: this owner or an earlier one has probed for the address on a working link, and no other host had it. Within
	// an epoch, it can only be set.
	Checked bool
}

// Beats reports whether c replaces o, another claim for the same address: it has the higher epoch, or the same epoch and the higher
// rendezvous rank. The result does not depend on the order in which a speaker receives the two.
func (c Claim) Beats(o Claim) bool {
	if c.Epoch != o.Epoch {
		return c.Epoch > o.Epoch && c.Epoch <= MaxEpoch
	}
	if c.Node == o.Node {
		return c.Checked && !o.Checked
	}
	return Prefer(c.Addr, c.Node, o.Node)
}

// Weak reports whether the claimant saw no more than half of the cluster. It may have been cut off from an owner that never stopped. That
// owner may claim the address back (see [Claim.Next]), but it must accept a claim that is not weak.
func (c Claim) Weak() bool { return c.Epoch&1 == 0 }

// First reports whether the claimant knew of no earlier claim.
func (c Claim) First() bool { return c.Epoch <= Claim{}.Next("", true).Epoch }

// Last reports whether the epoch has reached MaxEpoch, so that no more claims can be made (see [Appoint]).
func (c Claim) Last() bool { return c.Epoch >= MaxEpoch }

// Next returns the claim that replaces c and gives the address to a node.
func (c Claim) Next(node string, majority bool) Claim {
	epoch := c.Epoch&^1 + 2
	if majority {
		epoch++
	}
	return Claim{Addr: c.Addr, Node: node, Epoch: min(epoch, MaxEpoch)}
}

// Result is who owns one address, and who could be next.
type Result struct {
	// Owner is the claimant, as long as it is fit or at least can still answer. If another node is to take over, the claimant continues
	// until that one has claimed the address.
	Owner string
	// Why is why the claimant is to be replaced; Fit if it stays.
	Why Reason
	// Heirs are the nodes of which one is to claim the address if it needs a new owner, by name: of the fit nodes those with the best
	// standing, of these those with the greatest weight, and of these those with pods (see [Field.WithPods]).
	Heirs []string
	// Movable: the owner stays, but all heirs steer.
	Movable bool
	// Misplaced is why the heirs are better owners of a Movable address: PodElsewhere or Cordoned. Fit if they are not.
	Misplaced Reason
}

// Open reports whether an heir should claim the address.
func (r Result) Open() bool { return r.Why != Fit && len(r.Heirs) > 0 }

// Judge returns who owns an address, and who could be next. claimant is the node that claims it, or "". The claimant stays while it is fit
// and no node has a better standing. So a node that returns does not take the address from it, and a preferred one does so only with
// rebalance. The order of the candidates does not matter.
func Judge(candidates []Candidate, claimant string, rebalance bool) Result {
	return NewField(slices.Clone(candidates)).Judge(claimant, rebalance)
}

// Field has the candidates that several addresses have in common. The heirs are computed once, so that the cost of one address does not
// grow with the number of candidates.
type Field struct {
	candidates []Candidate // by name
	best       *Candidate  // one with the best standing and weight; nil if there are no heirs
	heirs      []string    // see Result
	eligible   int         // how many candidates could claim the address
	steer      bool        // all heirs do
	pods       []string    // see WithPods
}

// NewField returns a Field, which owns the slice from then on.
func NewField(candidates []Candidate) *Field {
	if byNode := func(x, y Candidate) int { return strings.Compare(x.Node, y.Node) }; !slices.IsSortedFunc(candidates, byNode) {
		slices.SortFunc(candidates, byNode)
	}
	f := &Field{candidates: candidates}
	for i := range candidates {
		c := &candidates[i]
		if !c.mayInherit() {
			continue
		}
		f.eligible++
		if f.best != nil {
			order := c.compare(f.best)
			if order > 0 {
				continue
			}
			if order < 0 {
				f.heirs = f.heirs[:0]
			}
		}
		f.steer = c.Steers && (f.steer || len(f.heirs) == 0)
		f.best = c
		f.heirs = append(f.heirs, c.Node)
	}
	return f
}

// Without returns the Field that is left if some nodes die.
func (f *Field) Without(nodes []string) *Field {
	return NewField(slices.DeleteFunc(slices.Clone(f.candidates), func(c Candidate) bool { return slices.Contains(nodes, c.Node) }))
}

// IsAmongBest reports whether a node would be an heir if pods did not matter.
func (f *Field) IsAmongBest(node string) bool {
	c := f.Candidate(node)
	return c != nil && c.mayInherit() && c.compare(f.best) == 0
}

// HasWorse reports whether a node that is worse than the heirs could claim the address too.
func (f *Field) HasWorse() bool { return len(f.heirs) < f.eligible }

// Candidate returns the candidate of this name, or nil.
func (f *Field) Candidate(node string) *Candidate {
	i, ok := slices.BinarySearchFunc(f.candidates, node, func(c Candidate, node string) int { return strings.Compare(c.Node, node) })
	if !ok {
		return nil
	}
	return &f.candidates[i]
}

// Judge is the function Judge for the candidates of the Field.
func (f *Field) Judge(claimant string, rebalance bool) Result {
	r := Result{Heirs: f.heirs}
	if claimant == "" {
		r.Why = Unclaimed
		return r
	}
	holder := f.Candidate(claimant)
	switch {
	case holder == nil:
		r.Why = NotAlive
		return r
	case holder.Unfit() != Fit:
		r.Why = holder.Unfit()
		if len(f.heirs) > 0 && holder.answers() {
			r.Owner = claimant
		}
		return r
	}
	r.Owner = claimant
	switch {
	case f.best == nil || holder.Away:
	case holder.keeping() > f.best.inheriting():
		r.Why = holder.fault()
	case rebalance && holder.keeping() == f.best.inheriting() && holder.Weight < f.best.Weight:
		r.Why = LessPreferred
	default:
		r.Movable, r.Misplaced = f.steer, f.misplaced(holder)
	}
	return r
}

// Verdict returns why a node does not own an address that owner has; Fit if it is the owner, and NotAlive if it is no candidate.
func (f *Field) Verdict(node, owner string) Reason {
	if c := f.Candidate(node); c != nil {
		return c.verdict(owner, f.Candidate(owner))
	}
	return NotAlive
}

// Appoint returns who owns an address whose epoch has reached [MaxEpoch], so that no more claims can be made: the first in order, whichever
// node claims it. All nodes compute the same owner, but it does not stay, and nodes with different information compute different ones.
func Appoint(addr netip.Addr, candidates []Candidate) Result {
	there := slices.Clone(candidates)
	for i := range there {
		there[i].Away = false
	}
	order := Order(addr, there)
	if len(order) == 0 {
		return Result{Why: Unclaimed}
	}
	return Result{Owner: order[0]}
}

// Order returns the nodes that could take over the address, the best first: by standing, weight and rendezvous rank.
func Order(addr netip.Addr, candidates []Candidate) []string {
	var fit []*Candidate
	for i := range candidates {
		if candidates[i].mayInherit() {
			fit = append(fit, &candidates[i])
		}
	}
	slices.SortFunc(fit, func(x, y *Candidate) int {
		return cmp.Or(x.compare(y), byRank(addr, x.Node, y.Node))
	})
	out := make([]string, len(fit))
	for i, c := range fit {
		out[i] = c.Node
	}
	return out
}

// StandIn returns the node that answers for addr with the MAC of its owner while that is away. ok is false if the owner is not away, or if
// no other node can answer. It is the first in order, but the current stand-in stays: it cannot know when another one has begun.
// Two nodes then send the same answers, which does no harm.
//
// The traffic goes to the owner, so a stand-in only needs an interface on the link. Nodes that could own the address come first, because
// speakers of earlier versions know no others, and all speakers must agree.
func StandIn(addr netip.Addr, candidates []Candidate, owner, current string) (node string, ok bool) {
	if !slices.ContainsFunc(candidates, func(c Candidate) bool { return c.Node == owner && c.Away }) {
		return "", false
	}
	present := slices.Clone(candidates)
	for i := range present {
		present[i].Endpoint, present[i].Partial, present[i].Terminating = true, false, false
	}
	order := Order(addr, present)
	if len(order) == 0 {
		for i := range present {
			present[i].Selected, present[i].Excluded = true, false
		}
		order = Order(addr, present)
	}
	switch {
	case len(order) == 0:
		return "", false
	case slices.Contains(order, current):
		return current, true
	}
	return order[0], true
}

// Verdict is why one candidate does not own an address.
type Verdict struct {
	Node   string
	Reason Reason // Fit for the owner
}

// Explain returns the Verdict on each candidate for an address that owner has, in the order of the candidates.
func Explain(candidates []Candidate, owner string) []Verdict {
	var best *Candidate
	if i := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Node == owner }); i >= 0 {
		best = &candidates[i]
	}
	verdicts := make([]Verdict, len(candidates))
	for i := range candidates {
		verdicts[i] = Verdict{candidates[i].Node, candidates[i].verdict(owner, best)}
	}
	return verdicts
}

// verdict returns why the candidate does not own an address that owner has; Fit if it is the owner. best is the candidate of the owner, or nil.
func (c *Candidate) verdict(owner string, best *Candidate) Reason {
	if best == nil {
		best = &Candidate{}
	}
	switch {
	case c.Unfit() != Fit || c.Node == owner:
		return c.Unfit()
	case owner == "":
		return Unclaimed
	case c.keeping() > best.keeping():
		return c.fault()
	case c.Weight < best.Weight:
		return LessPreferred
	default:
		return Claimed
	}
}
