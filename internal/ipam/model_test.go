package ipam

import (
	"cmp"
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
	has       map[corev1.IPFamily]netip.Addr
	mustMove  map[corev1.IPFamily]bool // it may no longer share its address
	successor map[corev1.IPFamily]bool // previous holders are still releasing its new address after a swap
	leaving   []netip.Addr
	waits     bool
	lost      bool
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
		s = &modelService{has: map[corev1.IPFamily]netip.Addr{}, mustMove: map[corev1.IPFamily]bool{}, successor: map[corev1.IPFamily]bool{}}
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
		switch {
		case s.has[service.FamilyOf(a)] == a:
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
			if owner, owned := m.owner(a); owned && config.HostPart(a) == host && (req.Pool == "" || req.Pool == owner.Name) {
				found = append(found, a)
			}
		}
		if len(found) == 0 {
			continue
		}
		has := m.service(req).has[corev1.IPv6Protocol]
		out[i] = slices.MinFunc(found, func(x, y netip.Addr) int {
			return slices.Compare(m.rankForHost(req, x, has), m.rankForHost(req, y, has))
		})
		m.seen["a host part is resolved"] = true
	}
	return out
}

func (m *model) rankForHost(req *service.Request, a, has netip.Addr) []int {
	owner, _ := m.owner(a)
	selected, restricted := owner.Selects(req.Key.Namespace, m.namespaces[req.Key.Namespace], req.Labels)
	serves := !owner.Drain && (selected || !restricted)
	return []int{
		no(a == has && m.counts[a] == owner.Name), no(serves), no(serves && selected), no(serves && owner.FollowsNodes()),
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

// meetsRequest reports whether an address meets a Service's request.
func (m *model) meetsRequest(s *modelService, a netip.Addr) bool {
	f := service.FamilyOf(a)
	if s.has[f] == a && (s.mustMove[f] || s.successor[f]) {
		return false
	}
	if requested := s.req.Address(f); requested.IsValid() {
		return a == requested || requested == config.HostPart(a)
	}
	from, _ := m.pool(m.counts[a])
	if owner, _ := m.owner(a); from.Renumber && owner.Name != from.Name || m.outdated(a) {
		return false
	}
	return s.req.Pool == "" || m.counts[a] == s.req.Pool
}

func (m *model) lacking(s *modelService) (lacks []corev1.IPFamily) {
	for _, f := range s.req.Families {
		if a, has := s.has[f]; !has || !m.meetsRequest(s, a) {
			lacks = append(lacks, f)
		}
	}
	return lacks
}

// keeps reports whether a Service may share an address with the holders that stay.
func (m *model) keeps(s *modelService, a netip.Addr) bool {
	_, staying := m.tenants(a)
	staying = slices.DeleteFunc(staying, func(x *modelService) bool { return x.mustMove[service.FamilyOf(a)] })
	return share(staying, s, &s.req.Sharing)
}

// startRelease marks the address of a Service as unwanted.
func (m *model) startRelease(s *modelService, f corev1.IPFamily) {
	if a, has := s.has[f]; has {
		s.leaving = append(s.leaving, a)
	}
	delete(s.has, f)
	delete(s.mustMove, f)
	delete(s.successor, f)
}

// updateRequest applies a new request. changed means that its sharing rules differ.
func (m *model) updateRequest(s *modelService, changed bool) {
	for _, f := range []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol} {
		a, has := s.has[f]
		switch {
		case !has:
		case !slices.Contains(s.req.Families, f) || m.mustYield(s, a):
			m.startRelease(s, f)
		case changed || s.mustMove[f]:
			s.mustMove[f] = !m.keeps(s, a)
		}
	}
	for _, a := range slices.Clone(s.leaving) {
		f := service.FamilyOf(a)
		now, has := s.has[f]
		if slices.Contains(s.req.Families, f) && m.keeps(s, a) && !m.mustYield(s, a) && (!has || !m.meetsRequest(s, now) && m.meetsRequest(s, a)) {
			m.startRelease(s, f)
			s.leaving = slices.DeleteFunc(slices.Clone(s.leaving), func(x netip.Addr) bool { return x == a })
			s.has[f] = a
		}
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
func (m *model) options(s *modelService, f corev1.IPFamily) []option {
	var found []option
	requested, last := s.req.Address(f), m.last[lastKey{s.req.Key, familyOf(f)}]
	if a, has := s.has[f]; has && m.outdated(a) {
		last = lastAddress{addr: a, pool: m.counts[a]}
	}
	if from, _ := m.pool(last.pool); from.IsOutdated(last.addr) {
		if owner, _ := m.owner(last.addr); owner.Name != from.Name {
			last.addr = config.InPrefix(from.Prefix(), last.addr)
			m.seen["a Service keeps its host part"] = true
		}
	}
	for _, p := range m.candidates(&s.req, requested.IsValid()) {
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
			} else if m.makesRoom(s, f, p) {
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

// makesRoom reports whether a new address of the family replaces one of the same pool, so that the quota count stays the same.
func (m *model) makesRoom(s *modelService, f corev1.IPFamily, p config.Pool) bool {
	a, has := s.has[f]
	if !has || m.counts[a] != p.Name || m.outdated(a) || !slices.Contains(m.lacking(s), f) {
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
		case p.Drain || restricted && !selected || req.Pool != "" && req.Pool != p.Name:
		case !p.AutoAssign && req.Pool == "" && !anyByAddress:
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
func (m *model) best(s *modelService, lacks []corev1.IPFamily) []option {
	options := map[corev1.IPFamily][]option{}
	for _, f := range lacks {
		options[f] = m.options(s, f)
	}
	var pairs [][]int
	for i, x := range options[corev1.IPv4Protocol] {
		for j, y := range options[corev1.IPv6Protocol] {
			if m.room(s, x, y) {
				pairs = append(pairs, m.rank(s, i, x, j, y))
			}
		}
	}
	if len(pairs) > 0 {
		best := slices.MinFunc(pairs, slices.Compare)
		return []option{options[corev1.IPv4Protocol][best[len(best)-2]], options[corev1.IPv6Protocol][best[len(best)-1]]}
	}
	order := slices.Sorted(slices.Values(lacks))
	slices.SortStableFunc(order, func(x, y corev1.IPFamily) int {
		return no(s.req.Address(x).IsValid()) - no(s.req.Address(y).IsValid())
	})
	for _, f := range order {
		if len(options[f]) > 0 {
			return []option{m.single(s, f, options[f])}
		}
	}
	return nil
}

// rank compares pairs; lower is better. Previous addresses come first, then pairs from the same pool, then shared addresses,
// then the order of options, IPv4 before IPv6. The last two elements are the indexes.
func (m *model) rank(s *modelService, i int, x option, j int, y option) []int {
	same := x.pool.Name == y.pool.Name
	had := []int{no(x.previous) + no(y.previous), no(x.previous)}
	switch {
	case x.previous || y.previous:
		return append(had, no(same), no(x.shared && !x.previous || y.shared && !y.previous), i, j)
	case len(s.req.Addresses) > 0: // the other family has no other option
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
func (m *model) single(s *modelService, f corev1.IPFamily, options []option) option {
	beside := ""
	for other, a := range s.has {
		if other != f && !slices.Contains(m.lacking(s), other) {
			beside = m.counts[a]
		}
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
	changed, repooled := !sameSharing(&s.req.Sharing, &req.Sharing), s.req.Pool != req.Pool
	s.req = req
	if repooled {
		for _, a := range s.has {
			m.recount(a)
		}
	}
	m.updateRequest(s, changed)
	s.waits, s.lost = false, false
	lacks := m.lacking(s)
	if req.Fault != nil {
		for _, f := range lacks {
			s.lost = s.lost || m.last[lastKey{req.Key, familyOf(f)}].withdrawn
		}
		s.waits = s.lost
		return false
	}
	picks := m.best(s, lacks)
	met = len(picks) == len(lacks)
	for _, f := range lacks {
		m.seen["a Service keeps an address that it may no longer share"] = m.seen["a Service keeps an address that it may no longer share"] || !met && s.mustMove[f]
	}
	if met || !req.AllFamilies {
		for _, one := range picks {
			m.startRelease(s, service.FamilyOf(one.addr))
			m.enter(s, one.addr, one.pool.Name)
		}
	}
	if !met {
		m.swapAddresses(m.swap(s))
	}
	s.waits = !met
	for _, f := range m.lacking(s) {
		s.lost = s.lost || m.last[lastKey{req.Key, familyOf(f)}].withdrawn
	}
	return met
}

// restore returns withdrawn addresses to waiting Services, the oldest first.
func (m *model) restore() {
	for _, s := range m.waiting() {
		for _, f := range s.req.Families {
			last := m.last[lastKey{s.req.Key, familyOf(f)}]
			if _, has := s.has[f]; has || !s.lost || !last.withdrawn || len(m.usersOf(last.addr)) > 0 {
				continue
			}
			all, _ := m.tenants(last.addr)
			home, ok := m.home(last.addr, last.pool, s.req.Pool)
			if len(all) > 0 {
				home, ok = m.counts[last.addr], share(all, nil, &s.req.Sharing)
			}
			if ok {
				m.seen["a Service gets a withdrawn address again"] = true
				m.enter(s, last.addr, home)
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

func (m *model) enter(s *modelService, a netip.Addr, pool string) {
	s.has[service.FamilyOf(a)], m.counts[a] = a, pool
	m.freed = slices.DeleteFunc(m.freed, func(x netip.Addr) bool { return x == a })
	delete(m.last, lastKey{s.req.Key, familyOfAddr(a)})
}

// swap returns the Services that can swap addresses so that each gets its requested one, or nil.
func (m *model) swap(s *modelService) []*modelService {
	if len(s.has) == 0 && len(s.leaving) == 0 {
		return nil
	}
	all, wanted := []*modelService{s}, map[netip.Addr]bool{}
	for i := 0; i < len(all); i++ {
		for _, f := range m.lacking(all[i]) {
			a := all[i].req.Address(f)
			if !a.IsValid() || wanted[a] || !m.swappable(all[i], f, a) {
				return nil
			}
			wanted[a] = true
			holders, _ := m.tenants(a)
			for _, other := range holders {
				if slices.Contains(all, other) {
					continue
				}
				if !other.waits || !slices.Contains(m.lacking(other), f) {
					return nil
				}
				all = append(all, other)
			}
		}
	}
	return all
}

func (m *model) swappable(s *modelService, f corev1.IPFamily, a netip.Addr) bool {
	owner, exists := m.owner(a)
	candidates := m.candidates(&s.req, true)
	if !exists || !slices.ContainsFunc(candidates, func(p config.Pool) bool { return p.Name == owner.Name }) || m.taken(a, s.req.Key) {
		return false
	}
	holders, staying := m.tenants(a)
	if len(holders) > len(staying) || slices.Contains(holders, s) || len(holders) > 0 && m.counts[a] != owner.Name ||
		slices.ContainsFunc(staying, func(x *modelService) bool { return x.successor[f] }) {
		return false
	}
	return m.makesRoom(s, f, owner) || owner.NamespaceQuota == 0 || m.used(owner.Name, s.req.Key.Namespace)+2 <= owner.NamespaceQuota
}

func (m *model) swapAddresses(all []*modelService) {
	m.seen["Services swap addresses"] = m.seen["Services swap addresses"] || len(all) > 0
	lacks := map[*modelService][]corev1.IPFamily{}
	for _, s := range all {
		lacks[s] = m.lacking(s)
	}
	for _, s := range all {
		for _, f := range lacks[s] {
			m.startRelease(s, f)
		}
	}
	for _, s := range all {
		for _, f := range lacks[s] {
			a := s.req.Address(f)
			holders, _ := m.tenants(a)
			owner, _ := m.owner(a)
			m.enter(s, a, owner.Name)
			s.successor[f] = len(holders) > 0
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
	s, f := m.services[key], service.FamilyOf(a)
	if s == nil {
		return false
	}
	had, has := s.has[f]
	if !has || had == a {
		m.last[lastKey{key, familyOf(f)}] = lastAddress{addr: a, pool: m.counts[a], withdrawn: withdrawn}
	}
	if had == a {
		delete(s.has, f)
		delete(s.mustMove, f)
		delete(s.successor, f)
	} else {
		s.leaving = slices.DeleteFunc(s.leaving, func(x netip.Addr) bool { return x == a })
	}
	all, staying := m.tenants(a)
	if len(all) == len(staying) {
		for _, x := range staying {
			delete(x.successor, f)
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
	for _, a := range s.has {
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
	if _, staying := m.tenants(a); slices.ContainsFunc(staying, func(s *modelService) bool { return s.req.Pool == from }) {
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
		f := service.FamilyOf(held.Addr)
		all, _ := m.tenants(held.Addr)
		s := m.services[req.Key]
		if s != nil && slices.Contains(all, s) {
			continue
		}
		home, ok := m.counts[held.Addr], true
		if len(all) == 0 {
			home, ok = m.home(held.Addr, held.Pool, req.Pool)
		}
		_, owned := m.owner(held.Addr)
		if held.Given && m.mustYield(&modelService{req: req}, held.Addr) {
			ok = false
		}
		if !held.Given && (!owned && len(all) == 0 || m.taken(held.Addr, req.Key) || !share(all, nil, &req.Sharing)) {
			ok = false
		}
		if ok && held.Given && s != nil && s.has[f].IsValid() {
			before, was := m.counts[held.Addr]
			if m.counts[held.Addr] = home; m.outdated(held.Addr) {
				m.seen["a Service also keeps an address with an earlier prefix"] = true
				now, must, successor := s.has[f], s.mustMove[f], s.successor[f]
				m.enter(s, held.Addr, home)
				m.startRelease(s, f)
				s.has[f], s.mustMove[f], s.successor[f] = now, must, successor
				continue
			}
			if m.counts[held.Addr] = before; !was {
				delete(m.counts, held.Addr)
			}
		}
		if !ok || s != nil && s.has[f].IsValid() {
			refused++
			continue
		}
		if s == nil || len(s.has) == 0 && len(s.leaving) == 0 {
			s = m.service(&req)
			s.req = req // the first information about this Service
		}
		m.enter(s, held.Addr, home)
		if s.mustMove[f] = !m.keeps(s, held.Addr); s.mustMove[f] {
			refused++
		}
	}
	return refused
}
