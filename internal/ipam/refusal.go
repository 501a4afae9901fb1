package ipam

import (
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// maxPoolsListed is how many pools a message lists. A condition may have 32 KiB and an event 1 KiB.
const maxPoolsListed = 8

func refuse(reason service.Reason, format string, args ...any) *service.Refusal {
	return &service.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

var noFamily = &service.Refusal{Reason: FamilyUnavailable, Message: "spec.ipFamilies of the Service is empty"}

// join combines refusals, which may be nil. The first one has the reason.
func join(all ...*service.Refusal) (joined *service.Refusal) {
	for _, one := range all {
		switch {
		case one == nil:
		case joined == nil:
			joined = one
		case !strings.Contains(joined.Message, one.Message):
			joined = &service.Refusal{Reason: joined.Reason, Message: joined.Message + "; " + one.Message}
		}
	}
	return joined
}

// whyClosed returns the reason why no pool can serve a request, or nil: the requested pool cannot, or the namespace's labels are
// unknown.
func (a *assignments) whyClosed(req *service.Request) *service.Refusal {
	namespace := a.namespaces[req.Key.Namespace]
	if a.pools.labelled && !namespace.known {
		return refuse(NamespaceUnknown, "pools select Services by namespace labels, and those of namespace %s are not known yet: waiting for the API server", req.Key.Namespace)
	}
	if req.Pool() == "" {
		return nil
	}
	p := a.pools.byName[req.Pool()]
	switch {
	case p == nil:
		return refuse(PoolNotFound, "requested IPAddressPool %s not found: create it, or request another pool", service.Quote(req.Pool()))
	case !p.inForce:
		return refuse(PoolNotAccepted, "requested IPAddressPool %s is not accepted: see its condition Accepted", p.Name)
	case !p.serves(req, namespace.labels):
		return refuse(PoolNotAllowed, "requested IPAddressPool %s does not select this Service in its serviceAllocation: request another pool, or change serviceAllocation", p.Name)
	default:
		return nil
	}
}

// whyForbidden returns the reason why a Service must not get a requested address, even if it is free, or nil.
func (a *assignments) whyForbidden(addr netip.Addr, owner *pool, req *service.Request) *service.Refusal {
	switch {
	case owner == nil && config.IsHostPart(addr):
		return a.whyUnresolved(addr)
	case owner == nil && a.pools.sourced:
		return refuse(AddressOutsidePool, "requested address %v is not in any accepted IPAddressPool that lists its "+
			"addresses: add it to one, or remove the request and reserve the address in the DHCP server", addr)
	case owner == nil:
		return refuse(AddressOutsidePool, "requested address %v is not in any accepted IPAddressPool: request another address, or add it to a pool", addr)
	case req.Pool() != "" && req.Pool() != owner.Name:
		return refuse(AddressOutsidePool, "requested address %v is not in the requested pool %s but in pool %s: request only one of them", addr, req.Pool(), owner.Name)
	case !owner.serves(req, a.namespaces[req.Key.Namespace].labels):
		return refuse(PoolNotAllowed, "requested address %v is in pool %s, whose serviceAllocation does not select this Service: request another address, or change serviceAllocation", addr, owner.Name)
	case owner.Drain:
		return refuse(PoolDraining, "requested address %v is in pool %s, which is draining: request another address, or end the drain", addr, owner.Name)
	default:
		return nil
	}
}

// whyUnresolved returns the reason why there is no address with a requested host part.
func (a *assignments) whyUnresolved(host netip.Addr) *service.Refusal {
	for _, p := range a.pools.all {
		if !p.Prefix().IsValid() && p.HasHost(host) {
			return refuse(PrefixUnknown, "requested host part %v is in pool %s, but %s", host, p.Name, NoPrefix)
		}
	}
	return refuse(AddressOutsidePool, "no accepted IPAddressPool has an address with the requested host part %v: request another address, or add it to a pool", host)
}

// NoPrefix is the text about a pool whose prefix is unknown.
const NoPrefix = "no node has reported an IPv6 prefix for it yet: check the IPv6 addresses of the nodes"

// whyUnavailable returns the reason why the Service does not get a requested address.
func (s *selection) whyUnavailable(addr netip.Addr) *service.Refusal {
	owner, t := s.ownerOf(addr), s.allocations[addr]
	if forbidden := s.whyForbidden(addr, owner, s.req); forbidden != nil {
		return forbidden
	}
	if user := s.users.takenBy(addr, s.req.Key, nil); user != nil {
		return refuse(AddressUsed, "requested address %v is used by %s: request another address", addr, user.Name)
	}
	if t != nil {
		for _, h := range t.holders {
			if h == s.holder {
				continue
			}
			if reason, obstacle := s.obstacle(h); obstacle != "" {
				return refuse(reason, "requested address %v is held by Service %s, %s: request another address for one of them, or let them share it on different ports", addr, h.key, obstacle)
			}
		}
	}
	switch {
	case t != nil && s.has(t):
		return refuse(AddressInUse, "requested address %v is still being released: it is assigned as soon as that is done", addr)
	case t != nil && t.pool != owner:
		return refuse(AddressInUse, "requested address %v is held by Service %s from pool %s: request another address", addr, t.holders[0].key, t.pool.Name)
	default:
		return refuse(QuotaExceeded, "requested address %v exceeds a quota: namespace %s has all the addresses that the namespaceQuota of pool %s allows (%d): request an address from another pool, or raise the quota", addr, s.req.Key.Namespace, owner.Name, owner.NamespaceQuota)
	}
}

// addConflict adds to a refusal the reason why the Service should leave its current address.
func (s *selection) addConflict(f family, why *service.Refusal) *service.Refusal {
	t := s.current(f)
	if t == nil || !s.holder.hasToMove(t) {
		return why
	}
	for _, h := range t.holders {
		if h == s.holder || !h.wants(t) {
			continue
		}
		if _, obstacle := s.obstacle(h); obstacle != "" {
			return refuse(SharingConflict, "%v is shared with Service %s, %s, and no other address is available: %s", t.addr, h.key, obstacle, why.Message)
		}
	}
	return why
}

// obstacle returns the reason why the Service must not share an address with h, or an empty text.
func (s *selection) obstacle(h *holder) (service.Reason, string) {
	theirs := h.sharing
	if theirs == nil {
		theirs = &service.Sharing{Namespace: h.key.Namespace}
	}
	reason := AddressInUse
	if theirs.Key != "" && theirs.Key == s.req.Sharing.Key {
		reason = SharingConflict
	}
	return reason, s.req.Sharing.Obstacle(theirs)
}

// explain returns the reason why no suitable pool has an address of a family for the Service, and why it cannot share one.
func (s *selection) explain(f family) *service.Refusal {
	fits := func(p *pool) bool { return s.fits(s.anyIn(p, f), pick{}) }
	if s.pools.first(s.choice, fits, f) != nil {
		return refuse(QuotaExceeded, "no %s address: the namespaceQuota of the only suitable pool leaves namespace %s one address, which the other IP family needs; raise the quota, or add addresses to another pool", familyNames[f], s.req.Key.Namespace)
	}
	why := s.describe(f)
	if s.req.Sharing.Key == "" || why.Reason != PoolExhausted {
		return why
	}
	for _, t := range s.nearest(f) {
		for _, h := range t.holders {
			if h == s.holder {
				continue
			}
			if _, obstacle := s.obstacle(h); obstacle != "" {
				return refuse(why.Reason, "%s; %v cannot be shared: it is held by Service %s, %s", why.Message, t.addr, h.key, obstacle)
			}
			if !h.sharing.SamePods(&s.req.Sharing) {
				return refuse(why.Reason, "%s; %v of Service %s is shared only on request, because the pods of both may be on different nodes: to request it, use %s",
					why.Message, t.addr, h.key, service.AnnotationAddresses)
			}
		}
	}
	return why
}

// nearest returns the addresses that a Service with a sharing key probably expects to share: those held with its key, or else
// the address of a pool that has only one.
func (s *selection) nearest(f family) (all []*allocation) {
	if group := s.groups[s.req.Sharing.Key]; group != nil {
		for _, t := range group.members[f] {
			if s.choice.has(t.pool) {
				all = append(all, t)
			}
		}
	}
	if len(all) > 0 {
		return all
	}
	for _, r := range s.pools.ranges[f] {
		if t := s.allocations[r.From()]; t != nil && r.From() == r.To() && s.choice.has(r.pool) {
			return []*allocation{t}
		}
	}
	return nil
}

// describe returns a refusal with the reason for each pool, the preferred ones first.
func (s *selection) describe(f family) *service.Refusal {
	seen := map[service.Reason]bool{}
	var passed []string
	var refusal *service.Refusal // the first one
	enlarge := "raise maxLeases" // unless an exhausted pool lists its addresses
	all := s.inOrder()
	for i, p := range all {
		reason := s.whySkipped(p, f)
		if refusal == nil && !seen[reason] {
			refusal = s.refusalOf(p, f)
		}
		if seen[reason] = true; reason == PoolExhausted && p.source == "" {
			enlarge = "add addresses to a pool"
		}
		if i < maxPoolsListed {
			passed = append(passed, fmt.Sprintf("pool %s: %s", p.Name, s.clause(reason, p, f)))
		}
	}
	if more := len(all) - len(passed); more > 0 {
		passed = append(passed, fmt.Sprintf("and %d more pools", more))
	}
	tried, name := strings.Join(passed, ", "), familyNames[f]
	switch {
	case len(all) == 0:
		return refuse(NoPools, "no IPAddressPool exists: create one")
	case len(all) == 1 && refusal != nil:
		return refusal
	case seen[PoolExhausted]:
		return refuse(PoolExhausted, "no %s address: %s; %s or delete unused Services", name, tried, enlarge)
	case seen[QuotaExceeded]:
		return refuse(QuotaExceeded, "no %s address: %s; raise the quota or delete unused Services", name, tried)
	case refusal != nil:
		return refuse(refusal.Reason, "no %s address: %s", name, tried)
	case seen[PoolDraining]:
		return refuse(PoolDraining, "no %s address: %s; end a drain or add another pool", name, tried)
	case seen[PrefixUnknown]:
		return refuse(PrefixUnknown, "no %s address: %s", name, tried)
	case seen[NoEligiblePool]:
		return refuse(NoEligiblePool, "no %s address: %s; request a pool by name, or change a pool's serviceAllocation", name, tried)
	case seen[FamilyUnavailable] && all[0].source != "":
		return refuse(FamilyUnavailable, "no %s address: %s; use a pool that lists %[1]s addresses", name, tried)
	case seen[FamilyUnavailable]:
		return refuse(FamilyUnavailable, "no %s address: %s; add %[1]s addresses to a pool", name, tried)
	default:
		return refuse(NoPools, "no IPAddressPool is accepted: %s", tried)
	}
}

// inOrder returns all considered pools, the preferred ones first.
func (s *selection) inOrder() []*pool {
	if s.choice.only != nil {
		return []*pool{s.choice.only}
	}
	var tiers [3][]*pool
	for _, p := range s.pools.all {
		tier := s.choice.tier(p)
		tiers[tier] = append(tiers[tier], p)
	}
	return slices.Concat(tiers[:]...)
}

// refusalOf returns why a pool refuses the Service although it is open to it, or nil.
func (s *selection) refusalOf(p *pool, f family) *service.Refusal {
	if !s.choice.has(p) || p.Drain {
		return nil
	}
	return p.supply.refuses(s.demand, f)
}

// whySkipped returns the reason why a pool has no address for the Service.
func (s *selection) whySkipped(p *pool, f family) service.Reason {
	switch refusal := s.refusalOf(p, f); {
	case refusal != nil:
		return refusal.Reason
	case !p.inForce:
		return NoPools
	case p.total[f].Sign() == 0 && f == ipv6 && p.FollowsNodes() && !p.Prefix().IsValid() && s.choice.has(p):
		return PrefixUnknown
	case p.total[f].Sign() == 0:
		return FamilyUnavailable
	case !s.choice.has(p):
		return NoEligiblePool
	case p.Drain:
		return PoolDraining
	case !s.fits(s.anyIn(p, f), pick{}):
		return QuotaExceeded
	default:
		return PoolExhausted
	}
}

// clause returns this reason as text.
func (s *selection) clause(reason service.Reason, p *pool, f family) string {
	if refusal := s.refusalOf(p, f); refusal != nil {
		return refusal.Message
	}
	switch name := familyNames[f]; reason {
	case NoPools:
		return "not accepted, see its condition Accepted"
	case FamilyUnavailable:
		return fmt.Sprintf("has no %s addresses", name)
	case PrefixUnknown:
		return NoPrefix
	case NoEligiblePool:
		if !p.AutoAssign {
			return "autoAssign is false, so it must be requested by name"
		}
		return "its serviceAllocation does not select this Service"
	case PoolDraining:
		return "draining"
	case QuotaExceeded:
		return fmt.Sprintf("namespace %s has used its namespaceQuota of %d", s.req.Key.Namespace, p.NamespaceQuota)
	default:
		return AllInUse(p.total[f], name, p.source)
	}
}

// AllInUse returns the text about a pool without free addresses of a family. source is empty if it lists them.
func AllInUse(total *big.Int, f corev1.IPFamily, source string) string {
	if source != "" {
		return fmt.Sprintf("all %v addresses that its maxLeases allows from %s are in use", total, source)
	}
	return fmt.Sprintf("all %v %s addresses are in use", total, f)
}

// Considered is what a pool could assign to a Service for one family. Reason is empty if it has an address.
type Considered struct {
	Pool   string
	Family corev1.IPFamily
	Reason service.Reason
	Why    string // a clause
}

// PassedOver returns why the pools that a Service uses before this one have no address of a family for it. It is empty if there are none.
func (a *Allocator) PassedOver(req service.Request, pool string, f corev1.IPFamily) string {
	s := selection{demand: demand{assignments: &a.assignments, req: &req}}
	if s.findPools() != nil {
		return ""
	}
	var all []string
	for _, p := range s.inOrder() {
		if p.Name == pool {
			break
		}
		family := familyOf(f)
		reason := s.whySkipped(p, family)
		exhausted := reason == PoolExhausted && !s.pools.assigning[family].has(p.rank)
		if exhausted || reason == QuotaExceeded || s.refusalOf(p, family) != nil && !LacksFamily(reason) {
			all = append(all, fmt.Sprintf("pool %s: %s", p.Name, s.clause(reason, p, family)))
		}
	}
	return strings.Join(all, ", ")
}

// Consider returns what each pool could assign to a Service, in the order in which they are used. It assigns nothing.
func (a *Allocator) Consider(req service.Request) (out []Considered) {
	for _, part := range req.Parts() {
		for _, c := range a.consider(part) {
			if !slices.Contains(out, c) {
				out = append(out, c)
			}
		}
	}
	return out
}

func (a *Allocator) consider(req *service.Request) (out []Considered) {
	s := selection{demand: demand{assignments: &a.assignments, req: req}}
	if closed := s.findPools(); closed != nil {
		return []Considered{{req.Pool(), "", closed.Reason, closed.Message}}
	}
	for _, p := range s.inOrder() {
		for _, name := range req.Families {
			f := familyOf(name)
			c := Considered{Pool: p.Name, Family: name, Reason: s.whySkipped(p, f)}
			if c.Reason == PoolExhausted && s.pools.assigning[f].has(p.rank) {
				c.Reason, c.Why = "", p.supply.offer(f)
			} else {
				c.Why = s.clause(c.Reason, p, f)
			}
			out = append(out, c)
		}
	}
	return out
}
