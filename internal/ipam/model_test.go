package ipam

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// model is a simple implementation of the allocator's rules. It has no index, and iterates over all addresses, pools and
// Services.
type model struct {
	addresses  []netip.Addr // all addresses, sorted
	pools      []config.Pool
	namespaces map[string]labels.Set // nil if unknown
	services   map[types.NamespacedName]*modelService
	counts     map[netip.Addr]string // the pool that each address in use counts for
	users      map[string]modelUser
	freed      []netip.Addr // released addresses that are free, oldest release first
	last       map[lastKey]lastAddress
	seen       map[string]bool // rare cases that occurred
}

// modelUser is a User with its addresses.
type modelUser struct {
	User
	addrs []netip.Addr
}

// modelService is a Service that holds an address or waits for one.
type modelService struct {
	req       service.Request
	asked     []netip.Addr // req.Addresses before resolve
	has       map[slot]netip.Addr
	mustMove  map[netip.Addr]bool // it may no longer share the address
	successor map[netip.Addr]bool // previous holders are still releasing the address after a swap
	leaving   []netip.Addr
	waits     bool
	lost      bool
}

// slotOf returns the slot of an address, and whether the Service has it and is not releasing it.
func (s *modelService) slotOf(a netip.Addr) (slot, bool) {
	for at, has := range s.has {
		if has == a {
			return at, true
		}
	}
	return slot{}, false
}

// wanted returns the addresses of a family that the Service is not releasing, in the order of their slots.
func (s *modelService) wanted(f family) (all []netip.Addr) {
	for _, a := range s.has {
		if familyOfAddr(a) == f {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, func(x, y netip.Addr) int {
		first, _ := s.slotOf(x)
		second, _ := s.slotOf(y)
		return first.part - second.part
	})
	return all
}

// slots returns the slots of a family that the Service requests.
func (s *modelService) slots(f family) []slot { return slotsOf(s.req.Parts(), f) }

// requested returns the address that the Service requests for a slot, or the zero Addr.
func (s *modelService) requested(at slot) netip.Addr {
	return s.req.Parts()[at.part].Address(familyNames[at.family])
}

// drop removes an address from its slot.
func (s *modelService) drop(a netip.Addr) {
	if at, has := s.slotOf(a); has {
		delete(s.has, at)
	}
	delete(s.mustMove, a)
	delete(s.successor, a)
}

func newModel(seen map[string]bool) *model {
	return &model{
		addresses: universe, namespaces: map[string]labels.Set{}, services: map[types.NamespacedName]*modelService{},
		counts: map[netip.Addr]string{}, users: map[string]modelUser{}, last: map[lastKey]lastAddress{}, seen: seen,
	}
}

func (m *model) service(req *service.Request) *modelService {
	s := m.services[req.Key]
	if s == nil {
		s = &modelService{has: map[slot]netip.Addr{}, mustMove: map[netip.Addr]bool{}, successor: map[netip.Addr]bool{}}
		m.services[req.Key] = s
	}
	return s
}

func (m *model) pool(name string) (config.Pool, bool) {
	i := slices.IndexFunc(m.pools, func(p config.Pool) bool { return p.Name == name })
	if i < 0 {
		return config.Pool{}, false
	}
	return m.pools[i], true
}

func (m *model) owner(a netip.Addr) (config.Pool, bool) {
	for _, p := range m.pools {
		last := a.AsSlice()[len(a.AsSlice())-1]
		if p.Addresses.Contains(a) && !(p.AvoidBuggyIPs && a.Is4() && (last == 0 || last == 255)) {
			return p, true
		}
	}
	return config.Pool{}, false
}

// tenants returns the holders of an address, and those of them that are not releasing it.
func (m *model) tenants(a netip.Addr) (all, staying []*modelService) {
	for _, s := range m.services {
		switch _, has := s.slotOf(a); {
		case has:
			all, staying = append(all, s), append(staying, s)
		case slices.Contains(s.leaving, a):
			all = append(all, s)
		}
	}
	return all, staying
}

func share(with []*modelService, but *modelService, x *service.Sharing) bool {
	return !slices.ContainsFunc(with, func(s *modelService) bool { return s != but && !s.req.Sharing.With(x) })
}

// used returns how many addresses of a pool a namespace holds.
func (m *model) used(pool, namespace string) int {
	n := 0
	for a, counts := range m.counts {
		all, _ := m.tenants(a)
		if counts == pool && !m.outdated(a) && slices.ContainsFunc(all, func(s *modelService) bool { return s.req.Key.Namespace == namespace }) {
			n++
		}
	}
	return n
}

// outdated reports whether an address in use has an earlier prefix of its pool.
func (m *model) outdated(a netip.Addr) bool {
	from, _ := m.pool(m.counts[a])
	owner, _ := m.owner(a)
	return owner.Name != from.Name && from.IsOutdated(a)
}

// resolve returns the requested addresses, with a prefix for those that are only host parts.
func (m *model) resolve(req *service.Request) []netip.Addr {
	out := slices.Clone(req.Addresses)
	for i, host := range out {
		if !config.IsHostPart(host) {
			continue
		}
		var found []netip.Addr
		for _, a := range m.addresses {
			if owner, owned := m.owner(a); owned && config.HostPart(a) == host && (req.Pool() == "" || req.Pool() == owner.Name) {
				found = append(found, a)
			}
		}
		if len(found) == 0 {
			continue
		}
		has := m.service(req).wanted(ipv6)
		out[i] = slices.MinFunc(found, func(x, y netip.Addr) int {
			return slices.Compare(m.rankForHost(req, x, has), m.rankForHost(req, y, has))
		})
		m.seen["a host part is resolved"] = true
	}
	var distinct []netip.Addr
	for _, a := range out {
		if !slices.Contains(distinct, a) {
			distinct = append(distinct, a)
		}
	}
	return distinct
}

func (m *model) rankForHost(req *service.Request, a netip.Addr, has []netip.Addr) []int {
	owner, _ := m.owner(a)
	if i := slices.Index(has, a); i >= 0 && m.counts[a] == owner.Name {
		return []int{0, i}
	}
	selected, restricted := owner.Selects(req.Key.Namespace, m.namespaces[req.Key.Namespace], req.Labels)
	serves := !owner.Drain && (selected || !restricted)
	return []int{
		1, no(serves), no(serves && selected), no(serves && owner.FollowsNodes()),
		slices.IndexFunc(m.pools, func(p config.Pool) bool { return p.Name == owner.Name }), slices.Index(m.addresses, a),
	}
}

// usersOf returns the users of an address.
func (m *model) usersOf(a netip.Addr) (all []User) {
	for _, u := range m.users {
		if slices.Contains(u.addrs, a) {
			all = append(all, u.User)
		}
	}
	return all
}

// taken reports whether a user prevents a Service from getting an address on request.
func (m *model) taken(a netip.Addr, key types.NamespacedName) bool {
	return slices.ContainsFunc(m.usersOf(a), func(u User) bool { return u.Rival || !u.OnRequest && u.Service != key })
}

// mustYield reports whether an older Service of another Herald has the address of a Service.
func (m *model) mustYield(s *modelService, a netip.Addr) bool {
	return slices.ContainsFunc(m.usersOf(a), func(u User) bool {
		return u.Rival && older(u.Created, u.Service, s.req.Created, s.req.Key) < 0
	})
}

// meetsRequest reports whether an address meets a part of a Service's request.
func (m *model) meetsRequest(s *modelService, part int, a netip.Addr) bool {
	req := s.req.Parts()[part]
	if s.mustMove[a] || s.successor[a] {
		return false
	}
	if requested := req.Address(service.FamilyOf(a)); requested.IsValid() {
		return a == requested || requested == config.HostPart(a)
	}
	from, _ := m.pool(m.counts[a])
	if owner, _ := m.owner(a); from.Renumber && owner.Name != from.Name || m.outdated(a) {
		return false
	}
	return req.Pool() == "" || m.counts[a] == req.Pool()
}

// lacks reports whether a requested slot does not have the requested address.
func (m *model) lacks(s *modelService, at slot) bool {
	a, has := s.has[at]
	return !has || !m.meetsRequest(s, at.part, a)
}

// lacking returns the families for which a part of the request is not met.
func (m *model) lacking(s *modelService, part int) (lacks []corev1.IPFamily) {
	for _, f := range s.req.Parts()[part].Families {
		if m.lacks(s, slot{familyOf(f), part}) {
			lacks = append(lacks, f)
		}
	}
	return lacks
}

// lackingSlots returns all slots for which the request is not met.
func (m *model) lackingSlots(s *modelService) []slot {
	return slices.DeleteFunc(append(s.slots(ipv4), s.slots(ipv6)...), func(at slot) bool { return !m.lacks(s, at) })
}

// needs reports whether an address is in a requested slot, and meets the request.
func (m *model) needs(s *modelService, a netip.Addr) bool {
	at, has := s.slotOf(a)
	return has && slices.Contains(s.slots(at.family), at) && !m.lacks(s, at)
}

// keeps reports whether a Service may share an address with the holders that stay.
func (m *model) keeps(s *modelService, a netip.Addr) bool {
	_, staying := m.tenants(a)
	staying = slices.DeleteFunc(staying, func(x *modelService) bool { return x.mustMove[a] })
	return share(staying, s, &s.req.Sharing)
}

// startRelease marks an address of a Service as unwanted. It may be the zero Addr.
func (m *model) startRelease(s *modelService, a netip.Addr) {
	if a.IsValid() {
		s.leaving = append(s.leaving, a)
		s.drop(a)
	}
}

// updateRequest applies a new request. changed means that its sharing rules differ.
func (m *model) updateRequest(s *modelService, changed bool) {
	for f := range families {
		for _, a := range s.wanted(f) {
			switch {
			case len(s.slots(f)) == 0 || m.mustYield(s, a):
				m.startRelease(s, a)
			case changed || s.mustMove[a]:
				s.mustMove[a] = !m.keeps(s, a)
			}
		}
		m.arrange(s, f)
	}
	for _, a := range slices.Clone(s.leaving) {
		slots := s.slots(familyOfAddr(a))
		i := slices.IndexFunc(slots, func(at slot) bool { return m.lacks(s, at) && m.meetsRequest(s, at.part, a) })
		if i < 0 {
			i = slices.IndexFunc(slots, func(at slot) bool { return !s.has[at].IsValid() })
		}
		if i >= 0 && m.keeps(s, a) && !m.mustYield(s, a) {
			m.startRelease(s, s.has[slots[i]])
			s.leaving = slices.DeleteFunc(slices.Clone(s.leaving), func(x netip.Addr) bool { return x == a })
			s.has[slots[i]] = a
		}
	}
}

// arrange puts the addresses of a family into slots: each time the pair of slot and address that suits best.
func (m *model) arrange(s *modelService, f family) {
	left, empty, before := s.wanted(f), s.slots(f), maps.Clone(s.has)
	maps.DeleteFunc(s.has, func(at slot, _ netip.Addr) bool { return at.family == f })
	for len(left) > 0 && len(empty) > 0 {
		var pairs [][]int
		for i, at := range empty {
			requested := s.requested(at)
			owner := s.req.Parts()[at.part].Pool()
			for j, a := range left {
				samePool := m.counts[a] == owner
				if requested.IsValid() {
					p, _ := m.owner(requested)
					samePool = samePool || m.counts[a] == p.Name
				}
				likeness := slices.Index([]bool{m.meetsRequest(s, at.part, a), a == requested, samePool, true}, true)
				moves := slices.Index([]bool{before[at] == a, true}, true)
				pairs = append(pairs, []int{likeness, moves, i, j})
			}
		}
		best := slices.MinFunc(pairs, slices.Compare)
		i, j := best[2], best[3]
		s.has[empty[i]] = left[j]
		empty, left = slices.Delete(empty, i, i+1), slices.Delete(left, j, j+1)
	}
	for i, a := range left {
		s.has[slot{f, len(s.slots(f)) + i}] = a
	}
}

// option is an address that a Service may get, and how much it adds to the quota count.
type option struct {
	addr     netip.Addr
	pool     config.Pool
	shared   bool
	previous bool // the Service held it before
	cost     int
}

// options returns the addresses of a family that a Service may get, the preferred ones first. Of the free addresses of a pool,
// only the next one and the Service's previous one count.
func (m *model) options(s *modelService, part int, f corev1.IPFamily) []option {
	req, at := s.req.Parts()[part], slot{familyOf(f), part}
	var found []option
	requested, last := req.Address(f), m.last[lastKey{s.req.Key, at}]
	if a, has := s.has[at]; has && m.outdated(a) {
		last = lastAddress{addr: a, pool: m.counts[a]}
	}
	if from, _ := m.pool(last.pool); from.IsOutdated(last.addr) {
		if owner, _ := m.owner(last.addr); owner.Name != from.Name {
			last.addr = config.InPrefix(from.Prefix(), last.addr)
			m.seen["a Service keeps its host part"] = true
		}
	}
	for _, p := range m.candidates(req, requested.IsValid()) {
		next := m.next(p, f)
		for _, a := range m.addresses {
			owner, exists := m.owner(a)
			if service.FamilyOf(a) != f || !exists || owner.Name != p.Name {
				continue
			}
			if requested.IsValid() && (a != requested || m.taken(a, s.req.Key)) || !requested.IsValid() && len(m.usersOf(a)) > 0 {
				continue
			}
			one := option{addr: a, pool: p, cost: 1, previous: a == last.addr && !requested.IsValid()}
			if all, _ := m.tenants(a); len(all) > 0 {
				if slices.Contains(all, s) || !share(all, nil, &s.req.Sharing) || m.counts[a] != p.Name {
					continue
				}
				if !requested.IsValid() && !one.previous && slices.ContainsFunc(all, func(t *modelService) bool { return !t.req.Sharing.SamePods(&s.req.Sharing) }) {
					m.seen["an address of Services with other pods is shared only on request"] = true
					continue
				}
				one.shared = true
				if slices.ContainsFunc(all, func(t *modelService) bool { return t.req.Key.Namespace == s.req.Key.Namespace }) {
					one.cost = 0
				}
			} else if a != next && !one.previous && a != requested {
				continue
			} else if m.makesRoom(s, at, p) {
				one.cost = 0
			}
			if m.room(s, one) {
				found = append(found, one)
			}
		}
	}
	return found
}

// next returns the next free address of a pool: first those that were never used, then the one that was released first.
// Addresses that waiting Services request come last.
func (m *model) next(p config.Pool, f corev1.IPFamily) netip.Addr {
	free := func(a netip.Addr) bool {
		owner, exists := m.owner(a)
		all, _ := m.tenants(a)
		return service.FamilyOf(a) == f && exists && owner.Name == p.Name && len(all) == 0 && len(m.usersOf(a)) == 0
	}
	inOrder := slices.DeleteFunc(slices.Clone(m.addresses), func(a netip.Addr) bool { return slices.Contains(m.freed, a) })
	inOrder = slices.DeleteFunc(append(inOrder, m.freed...), func(a netip.Addr) bool { return !free(a) })
	for _, a := range inOrder {
		if !slices.ContainsFunc(m.waiting(), func(s *modelService) bool { return slices.Contains(s.req.Addresses, a) }) {
			return a
		}
		m.seen["a requested address is assigned last"] = true
	}
	if len(inOrder) > 0 {
		return inOrder[0]
	}
	return netip.Addr{}
}

// makesRoom reports whether a new address in a slot replaces one of the same pool, so that the quota count stays the same.
func (m *model) makesRoom(s *modelService, at slot, p config.Pool) bool {
	a, has := s.has[at]
	if !has || m.counts[a] != p.Name || m.outdated(a) || !m.lacks(s, at) {
		return false
	}
	all, _ := m.tenants(a)
	return !slices.ContainsFunc(all, func(t *modelService) bool { return t != s && t.req.Key.Namespace == s.req.Key.Namespace })
}

// candidates returns the pools that may serve a Service, the preferred ones first.
func (m *model) candidates(req *service.Request, anyByAddress bool) []config.Pool {
	if m.namespaces[req.Key.Namespace] == nil && slices.ContainsFunc(m.pools, config.Pool.SelectsNamespaces) {
		return nil
	}
	var selecting, open []config.Pool
	for _, p := range m.pools {
		selected, restricted := p.Selects(req.Key.Namespace, m.namespaces[req.Key.Namespace], req.Labels)
		switch {
		case p.Drain || restricted && !selected || req.Pool() != "" && req.Pool() != p.Name:
		case !p.AutoAssign && req.Pool() == "" && !anyByAddress:
		case selected:
			selecting = append(selecting, p)
		default:
			open = append(open, p)
		}
	}
	return append(selecting, open...)
}

// room reports whether the quotas permit all of these options together.
func (m *model) room(s *modelService, all ...option) bool {
	for _, one := range all {
		cost := 0
		for _, other := range all {
			if other.pool.Name == one.pool.Name {
				cost += other.cost
			}
		}
		if q := one.pool.NamespaceQuota; q > 0 && cost > 0 && m.used(one.pool.Name, s.req.Key.Namespace)+cost > q {
			return false
		}
	}
	return true
}

// best returns the options to assign for the missing families: if possible the best pair, else one option, preferably for a
// family with a requested address.
func (m *model) best(s *modelService, part int) []option {
	req, lacks := s.req.Parts()[part], m.lacking(s, part)
	options := map[corev1.IPFamily][]option{}
	for _, f := range lacks {
		options[f] = m.options(s, part, f)
	}
	var pairs [][]int
	for i, x := range options[corev1.IPv4Protocol] {
		for j, y := range options[corev1.IPv6Protocol] {
			if m.room(s, x, y) {
				pairs = append(pairs, m.rank(req, i, x, j, y))
			}
		}
	}
	if len(pairs) > 0 {
		best := slices.MinFunc(pairs, slices.Compare)
		return []option{options[corev1.IPv4Protocol][best[len(best)-2]], options[corev1.IPv6Protocol][best[len(best)-1]]}
	}
	order := slices.Sorted(slices.Values(lacks))
	slices.SortStableFunc(order, func(x, y corev1.IPFamily) int {
		return no(req.Address(x).IsValid()) - no(req.Address(y).IsValid())
	})
	for _, f := range order {
		if len(options[f]) > 0 {
			return []option{m.single(s, slot{1 - familyOf(f), part}, options[f])}
		}
	}
	return nil
}

// rank compares pairs; lower is better. Previous addresses come first, then pairs from the same pool, then shared addresses,
// then the order of options, IPv4 before IPv6. The last two elements are the indexes.
func (m *model) rank(req *service.Request, i int, x option, j int, y option) []int {
	same := x.pool.Name == y.pool.Name
	had := []int{no(x.previous) + no(y.previous), no(x.previous)}
	switch {
	case x.previous || y.previous:
		return append(had, no(same), no(x.shared && !x.previous || y.shared && !y.previous), i, j)
	case len(req.Addresses) > 0: // the other family has no other option
		return append(had, no(same), no(x.shared), no(y.shared), i, j)
	case same:
		return append(had, 0, no(x.shared)+no(y.shared), i, j)
	default:
		return append(had, 1, no(x.shared), i, no(y.shared), i, j)
	}
}

// no returns 0 for true and 1 for false, to sort true first.
func no(b bool) int {
	if b {
		return 0
	}
	return 1
}

// single returns the best option for one family: the previous address, then one from the pool of the other family's address,
// then a shared one, then the first.
func (m *model) single(s *modelService, other slot, options []option) option {
	beside := ""
	if a := s.has[other]; m.needs(s, a) {
		beside = m.counts[a]
	}
	rank := func(o option) int { return 4*no(o.previous) + 2*no(o.pool.Name == beside) + no(o.shared) }
	return slices.MinFunc(options, func(x, y option) int { return rank(x) - rank(y) })
}

// allocate applies a request, and reports whether it is fully met.
func (m *model) allocate(req service.Request) (met bool) {
	asked := req.Addresses
	req.Addresses = m.resolve(&req)
	s := m.service(&req)
	s.asked = asked
	changed, repooled := !sameSharing(&s.req.Sharing, &req.Sharing), !slices.Equal(s.req.Pools, req.Pools)
	s.req = req
	if repooled {
		for _, a := range s.has {
			m.recount(a)
		}
	}
	m.updateRequest(s, changed)
	s.waits, s.lost = false, false
	if req.Fault == nil {
		met = true
		for part := range req.Parts() {
			met = m.fill(s, part) && met
		}
		if !met {
			m.swapAddresses(m.swap(s))
		}
		m.releaseSurplus(s)
	}
	for _, at := range m.lackingSlots(s) {
		s.lost = s.lost || m.last[lastKey{req.Key, at}].withdrawn
	}
	s.waits = !met && (req.Fault == nil || s.lost)
	return met
}

// fill assigns what a part of a request lacks, and reports whether it is met.
func (m *model) fill(s *modelService, part int) (met bool) {
	lacks, picks := m.lacking(s, part), m.best(s, part)
	met = len(picks) == len(lacks)
	for _, f := range lacks {
		if !met && s.mustMove[s.has[slot{familyOf(f), part}]] {
			m.seen["a Service keeps an address that it may no longer share"] = true
		}
	}
	if !met && s.req.Parts()[part].AllFamilies {
		return false
	}
	for _, one := range picks {
		at := slot{familyOfAddr(one.addr), part}
		if part > 0 && one.shared {
			m.seen["a second address is shared"] = true
		}
		if part > 0 && s.has[at].IsValid() {
			m.seen["a second address is replaced"] = true
		}
		m.enter(s, at, one.addr, one.pool.Name)
	}
	return met
}

// releaseSurplus releases the addresses that are not requested, in each family in which the request is met.
func (m *model) releaseSurplus(s *modelService) {
	for f := range families {
		met := !slices.ContainsFunc(s.slots(f), func(at slot) bool { return m.lacks(s, at) })
		for _, a := range s.wanted(f) {
			if at, _ := s.slotOf(a); at.part < len(s.slots(f)) {
				continue
			}
			if met {
				m.startRelease(s, a)
			} else {
				m.seen["a surplus stays until the request is met"] = true
			}
		}
	}
}

// restore returns withdrawn addresses to waiting Services, the oldest first.
func (m *model) restore() {
	for _, s := range m.waiting() {
		for _, f := range s.req.Families {
			var withdrawn []lastAddress
			for part := range service.MaxAddresses {
				if last := m.last[lastKey{s.req.Key, slot{familyOf(f), part}}]; s.lost && last.withdrawn {
					withdrawn = append(withdrawn, last)
				}
			}
			for _, last := range withdrawn {
				if all, _ := m.tenants(last.addr); len(m.usersOf(last.addr)) > 0 || !share(all, nil, &s.req.Sharing) {
					continue
				}
				req := s.req
				req.Held = []service.Held{{Addr: last.addr, Pool: last.pool, Origin: service.Virtual}}
				if m.seat(req) == 0 {
					m.seen["a Service gets a withdrawn address again"] = true
				}
			}
		}
	}
}

// waiting returns the waiting Services: first those with requested addresses, then the oldest.
func (m *model) waiting() (all []*modelService) {
	for _, s := range m.services {
		if s.waits {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(x, y *modelService) int {
		return cmp.Or(no(len(x.req.Addresses) > 0)-no(len(y.req.Addresses) > 0), older(x.req.Created, x.req.Key, y.req.Created, y.req.Key))
	})
	return all
}

func sameSharing(x, y *service.Sharing) bool { return x.Key == "" && y.Key == "" || x.Equal(y) }

func (m *model) enter(s *modelService, at slot, a netip.Addr, pool string) {
	m.startRelease(s, s.has[at])
	s.has[at], m.counts[a] = a, pool
	m.freed = slices.DeleteFunc(m.freed, func(x netip.Addr) bool { return x == a })
	delete(m.last, lastKey{s.req.Key, at})
}

// swap returns the Services that can swap addresses so that each gets its requested one, or nil.
func (m *model) swap(s *modelService) []*modelService {
	if len(s.has) == 0 && len(s.leaving) == 0 || len(s.req.Addresses) == 0 {
		return nil
	}
	all, wanted := []*modelService{s}, map[netip.Addr]bool{}
	for i := 0; i < len(all); i++ {
		for _, at := range m.lackingSlots(all[i]) {
			a := all[i].requested(at)
			if !a.IsValid() || wanted[a] || !m.swappable(all[i], at, a) {
				return nil
			}
			wanted[a] = true
			holders, _ := m.tenants(a)
			for _, other := range holders {
				if m.needs(other, a) {
					return nil
				}
				if slices.Contains(all, other) {
					continue
				}
				if !other.waits || other.req.Fault != nil {
					return nil
				}
				all = append(all, other)
			}
		}
	}
	return all
}

func (m *model) swappable(s *modelService, at slot, a netip.Addr) bool {
	owner, exists := m.owner(a)
	candidates := m.candidates(&s.req, true)
	if !exists || !slices.ContainsFunc(candidates, func(p config.Pool) bool { return p.Name == owner.Name }) || m.taken(a, s.req.Key) {
		return false
	}
	holders, staying := m.tenants(a)
	if len(holders) > len(staying) || slices.Contains(holders, s) || len(holders) > 0 && m.counts[a] != owner.Name ||
		slices.ContainsFunc(staying, func(x *modelService) bool { return x.successor[a] }) {
		return false
	}
	most := m.used(owner.Name, s.req.Key.Namespace) + max(2, len(m.lackingSlots(s)))
	return m.makesRoom(s, at, owner) || owner.NamespaceQuota == 0 || most <= owner.NamespaceQuota
}

func (m *model) swapAddresses(all []*modelService) {
	m.seen["Services swap addresses"] = m.seen["Services swap addresses"] || len(all) > 0
	lacks := map[*modelService][]slot{}
	for _, s := range all {
		lacks[s] = m.lackingSlots(s)
		for _, a := range append(s.wanted(ipv4), s.wanted(ipv6)...) {
			if !m.needs(s, a) {
				m.startRelease(s, a)
			}
		}
	}
	for _, s := range all {
		for _, at := range lacks[s] {
			a := s.requested(at)
			holders, _ := m.tenants(a)
			owner, _ := m.owner(a)
			m.enter(s, at, a, owner.Name)
			s.successor[a] = len(holders) > 0
		}
	}
}

// count returns the number of addresses of a pool in one family: total, assigned, available, outside and reserved.
func (m *model) count(name string, f corev1.IPFamily) (n [5]int) {
	for _, a := range m.addresses {
		if service.FamilyOf(a) != f {
			continue
		}
		owner, owned := m.owner(a)
		counts, used := m.counts[a]
		if owned && owner.Name == name {
			n[0]++
			switch {
			case used:
			case len(m.usersOf(a)) > 0:
				n[4]++
			default:
				n[2]++
			}
		}
		if used && counts == name {
			n[1]++
			if !owned || owner.Name != name {
				n[3]++
			}
		}
	}
	return n
}

// forget removes Services that neither hold nor wait for an address.
func (m *model) forget() {
	for key, s := range m.services {
		if len(s.has) == 0 && len(s.leaving) == 0 && !s.waits {
			delete(m.services, key)
		}
	}
}

func (m *model) freeAddress(key types.NamespacedName, a netip.Addr, withdrawn bool) bool {
	s, f := m.services[key], familyOfAddr(a)
	if s == nil {
		return false
	}
	at, has := s.slotOf(a)
	if has || len(s.wanted(f)) == 0 {
		m.last[lastKey{key, slot{f, at.part}}] = lastAddress{addr: a, pool: m.counts[a], withdrawn: withdrawn}
	}
	if has {
		s.drop(a)
	} else {
		s.leaving = slices.DeleteFunc(s.leaving, func(x netip.Addr) bool { return x == a })
	}
	all, staying := m.tenants(a)
	if len(all) == len(staying) {
		for _, x := range staying {
			delete(x.successor, a)
		}
	}
	if len(all) == 0 {
		delete(m.counts, a)
		m.free(a)
	}
	return true
}

// free adds an address to the released ones, unless it has a user.
func (m *model) free(a netip.Addr) {
	if len(m.usersOf(a)) == 0 {
		m.freed = append(m.freed, a)
	}
}

// release releases all addresses of a Service, the one that it wanted last at the end.
func (m *model) release(key types.NamespacedName) {
	s := m.services[key]
	if s == nil {
		return
	}
	for _, a := range slices.Backward(slices.Clone(s.leaving)) {
		m.freeAddress(key, a, false)
	}
	for _, a := range slices.Backward(append(s.wanted(ipv4), s.wanted(ipv6)...)) {
		m.freeAddress(key, a, false)
	}
	delete(m.services, key)
}

// use replaces the addresses of a user.
func (m *model) use(user User, addrs []netip.Addr) {
	had := m.users[user.ID].addrs
	m.users[user.ID] = modelUser{user, addrs}
	for _, a := range m.addresses {
		all, _ := m.tenants(a)
		switch is := len(m.usersOf(a)) > 0; {
		case is:
			m.freed = slices.DeleteFunc(m.freed, func(x netip.Addr) bool { return x == a })
		case slices.Contains(had, a) && len(all) == 0:
			m.freed = append(m.freed, a)
		}
	}
}

// home returns the pool that an address counts for after a change of the pools.
func (m *model) home(a netip.Addr, from, requested string) (string, bool) {
	owner, owned := m.owner(a)
	if _, exists := m.pool(from); exists && (!owned || from == requested) {
		return from, true
	}
	return owner.Name, owned
}

// recount updates the pool that an address counts for, and reports whether there is one.
func (m *model) recount(a netip.Addr) bool {
	from, requested := m.counts[a], ""
	if _, staying := m.tenants(a); slices.ContainsFunc(staying, func(s *modelService) bool { return slices.Contains(s.req.Pools, from) }) {
		requested = from
	}
	home, ok := m.home(a, from, requested)
	if ok {
		m.seen["an address changes its pool"] = m.seen["an address changes its pool"] || home != from
		m.counts[a] = home
	}
	return ok
}

// setPools replaces the pools and returns the withdrawn addresses.
func (m *model) setPools(pools []config.Pool) (gone []netip.Addr) {
	m.pools = slices.SortedFunc(slices.Values(pools), config.ComparePools)
	for a := range m.counts {
		if !m.recount(a) {
			gone = append(gone, a)
		}
	}
	slices.SortFunc(gone, netip.Addr.Compare)
	for _, a := range gone {
		all, _ := m.tenants(a)
		for _, s := range all {
			m.freeAddress(s.req.Key, a, true)
		}
	}
	m.forget()
	m.restore()
	return gone
}

// seat lets a Service keep the addresses that it holds, and returns how many it cannot keep.
func (m *model) seat(req service.Request) (refused int) {
	for _, held := range req.Held {
		f := familyOfAddr(held.Addr)
		all, _ := m.tenants(held.Addr)
		s := m.services[req.Key]
		if s != nil && slices.Contains(all, s) {
			continue
		}
		home, ok := m.counts[held.Addr], true
		if len(all) == 0 {
			requested := ""
			if slices.Contains(req.Pools, held.Pool) {
				requested = held.Pool
			}
			home, ok = m.home(held.Addr, held.Pool, requested)
		}
		_, owned := m.owner(held.Addr)
		if held.Origin != service.Foreign && m.mustYield(&modelService{req: req}, held.Addr) {
			ok = false
		}
		if held.Origin == service.Foreign && (!owned && len(all) == 0 || m.taken(held.Addr, req.Key) || !share(all, nil, &req.Sharing)) {
			ok = false
		}
		has := 0
		if s != nil {
			has = len(s.wanted(f))
		}
		if !ok || held.Origin == service.Foreign && has >= max(1, len(slotsOf(req.Parts(), f))) {
			refused++
			continue
		}
		if s == nil || len(s.has) == 0 && len(s.leaving) == 0 {
			s = m.service(&req)
			s.req = req // the first information about this Service
		}
		at := slot{family: f}
		for s.has[at].IsValid() {
			at.part++
		}
		m.enter(s, at, held.Addr, home)
		if has > 0 && m.outdated(held.Addr) {
			m.seen["a Service also keeps an address with an earlier prefix"] = true
			m.startRelease(s, held.Addr)
		} else if s.mustMove[held.Addr] = !m.keeps(s, held.Addr); s.mustMove[held.Addr] {
			refused++
		}
	}
	return refused
}
