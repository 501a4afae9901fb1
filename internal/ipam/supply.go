package ipam

import (
	"fmt"

	"heraldlb.io/herald/internal/service"
)

// supply is what differs between the kinds of pool. Selection, quotas, waiting and release are the same for all.
type supply interface {
	// hasRoom reports whether the pool has something of a family for a further Service. After a change of the result,
	// the supply calls updatePool.
	hasRoom(f family) bool
	// refuses returns why the pool cannot serve this Service, even if it has room, or nil. The Service then skips it.
	refuses(d demand, f family) *service.Refusal
	// prepare returns a pick as it is ready for take. Otherwise it returns what the Service waits for, and the pick if
	// that is to be ordered. The Service does not skip the pool meanwhile.
	prepare(d demand, one pick) (pick, *service.Refusal)
	// take puts a pick into the slot of the demand.
	take(d demand, one pick)
	// suits reports whether an allocation that counts for the pool may stay. The pool may have had another kind before.
	suits(t *allocation, req *service.Request) bool
	// offer returns a clause about what the pool has for a further Service.
	offer(f family) string
	// count sets those numbers that differ from a list of addresses.
	count(a *assignments, n *Count)
}

// newSupply returns the supply for the kind of a pool. It completes the pool and its index.
func newSupply(x *poolIndex, p *pool) supply {
	switch source, _ := p.Source(); {
	case p.OnNodes():
		return newNodeSupply(x, p)
	case source != "":
		return newSourceSupply(x, p)
	}
	return newListSupply(x, p)
}

// listSupply is the supply of a pool that lists its addresses, or that is not in force.
type listSupply struct{ *pool }

func newListSupply(x *poolIndex, p *pool) supply {
	if p.Addresses != nil {
		p.inForce = len(p.Addresses.Ranges()) > 0 || p.FollowsNodes()
		for _, r := range p.Addresses.Ranges() {
			f := familyOfAddr(r.From())
			p.free[f].fresh.addRange(r.From(), r.To())
			p.total[f].Add(p.total[f], size(r, p.AvoidBuggyIPs))
			x.ranges[f] = append(x.ranges[f], poolRange{r, p})
		}
	}
	return listSupply{p}
}

func (p listSupply) hasRoom(f family) bool { return !p.free[f].empty() }

func (listSupply) refuses(demand, family) *service.Refusal { return nil }

func (listSupply) prepare(_ demand, one pick) (pick, *service.Refusal) { return one, nil }

func (p listSupply) take(d demand, one pick) {
	if one.shared == nil {
		if !one.addr.IsValid() {
			one.addr = p.free[one.family].next(d.waiting.requested)
		}
		one.shared = d.newAllocation(one.addr, p.pool)
	}
	d.addHolder(one.shared, d.holder, d.part)
}

func (p listSupply) suits(t *allocation, _ *service.Request) bool { return !t.onlyPorts || !p.inForce }

func (listSupply) offer(f family) string { return fmt.Sprintf("has a free %s address", familyNames[f]) }

func (listSupply) count(*assignments, *Count) {}
