package ipam

import (
	"net/netip"
	"slices"
	"testing"

	"heraldlb.io/herald/e2etest/excuse"
)

// The excuses of the random histories. Each covers one address of one Service in one step.
var (
	stillShares = excuse.Limit{
		Name: "a Service keeps an address that it may no longer share", Page: "problems.md",
		Quote: "A Service that causes this by a change keeps the address until another one is free",
	}
	leavesShared = excuse.Limit{
		Name: "a Service leaves an address that it may no longer share", Page: "configuration.md",
		Quote: "**A Service keeps its address** until its own spec excludes it",
	}
	replaced = excuse.Limit{
		Name: "a Service gets the address that it has waited for", Page: "configuration.md",
		Quote: "If it requests another address, pool or ports that are not available, it keeps the old address",
	}
	renumbered = excuse.Limit{
		Name: "a pool is renumbered", Page: "configuration.md",
		Quote: "To move them to new addresses as soon as the pool has enough, annotate the pool",
	}
	newPrefix = excuse.Limit{
		Name: "the prefix of a pool has changed", Page: "configuration.md",
		Quote: "adds the prefix that the nodes have, and [follows its changes]",
	}
	usedElsewhere = excuse.Limit{
		Name: "an address is used elsewhere", Page: "architecture.md",
		Quote: "An address is never assigned to two Services that may not share it, or while it is used elsewhere",
	}
)

// excuseLoss returns the limit that lets a Service lose an address in a step that it has not caused.
func (h *history) excuseLoss(l holding) (_ excuse.Limit, ok bool) {
	s := h.m.services[l.key]
	if s == nil {
		return excuse.Limit{}, false
	}
	from, _ := h.m.pool(l.Pool)
	owner, _ := h.m.owner(l.Addr)
	needs := func(a netip.Addr) bool { return h.m.needs(s, a) || slices.Contains(s.req.Addresses, a) }
	switch {
	case l.mustMove:
		return leavesShared, true
	case h.m.mustYield(s, l.Addr), h.restored && len(h.m.usersOf(l.Addr)) > 0:
		return usedElsewhere, true
	case from.Renumber && owner.Name != from.Name:
		return renumbered, true
	case from.IsOutdated(l.Addr):
		return newPrefix, true
	}
	return replaced, !l.needed && slices.ContainsFunc(s.wanted(familyOfAddr(l.Addr)), needs)
}

func TestManualStatesEachLimit(t *testing.T) {
	for _, l := range []excuse.Limit{stillShares, leavesShared, replaced, renumbered, newPrefix, usedElsewhere} {
		if err := l.Check("../../docs"); err != nil {
			t.Error(err)
		}
	}
}
