package ipam

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/property"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// universe contains the addresses of the random histories: few, so that pools fill up and conflict, and some of them buggy.
var universe = func() []netip.Addr {
	var all []netip.Addr
	for i := range 6 {
		all = append(all, netip.AddrFrom4([4]byte{192, 0, 2, byte(i) - 2}), netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i)))
	}
	for i := range 3 { // with another prefix
		all = append(all, netip.MustParseAddr(fmt.Sprintf("2001:db8:1::%x", i+2)))
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}()

// history is a random history of an allocator and its model.
type history struct {
	*rapid.T
	a *Allocator
	m *model

	tally  *excuse.Tally
	faults map[string]int // how often each known fault has occurred

	pools    []config.Pool // before WithPrefixes
	follower string        // the name of the pool with host parts, or ""
	restored bool          // the last step was emptyAndRestore
}

// TestRandomHistoriesMatchTheModel checks the rules of the package: no Service shares an address that it may not share, or
// loses one except by its own request or with its pool, or waits although it could be served. Use -rapid.checks and -rapid.seed
// to change the number of histories or to repeat one.
func TestRandomHistoriesMatchTheModel(t *testing.T) {
	seen := map[string]bool{}
	var tally excuse.Tally
	faults := map[string]int{}
	property.Check(t, 1000, func(t *rapid.T) {
		h := &history{T: t, a: New(), m: newModel(seen), tally: &tally, faults: faults}
		h.setPools()
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			before := h.holdings()
			own := h.step()
			h.Logf("after %v:%s", own, h.state())
			h.othersKeepAddresses(before, own)
			h.serve()
			h.compare()
		}
	})
	t.Logf("%v\nknown faults: %v", &tally, faults)
	for _, want := range []string{
		"Services swap addresses", "a Service keeps an address that it may no longer share", "a Service gets a withdrawn address again",
		"a host part is resolved", "a Service keeps its host part", "a Service also keeps an address with an earlier prefix",
		"a second address is shared", "a second address is replaced", "a surplus stays until the request is met",
		"a requested address is assigned last", "an address changes its pool", "an address of Services with other pods is shared only on request",
	} {
		if !seen[want] {
			t.Errorf("no history shows that %s", want)
		}
	}
}

// step makes one random change, and returns the Services that caused it; none for a change of the configuration.
func (h *history) step() []types.NamespacedName {
	h.restored = false
	what := rapid.IntRange(0, 25).Draw(h.T, "what")
	switch {
	case what < 11:
		req := h.request()
		h.allocate(req)
		return []types.NamespacedName{req.Key}
	case what < 13:
		k := h.someService()
		had := len(h.a.Held(k))
		if got := len(h.a.Release(k)); got != had {
			h.Fatalf("%v held %d addresses and released %d", k, had, got)
		}
		h.m.release(k)
		return []types.NamespacedName{k}
	case what < 16:
		k := h.someService()
		for _, addr := range slices.Clone(h.leaving(k)) {
			if !h.a.ReleaseAddress(k, addr) || !h.m.freeAddress(k, addr, false) {
				h.Fatalf("%v cannot release %v", k, addr)
			}
		}
		h.m.forget()
		return []types.NamespacedName{k}
	case what == 16:
		if rapid.Bool().Draw(h.T, "emptyAndRestore") {
			h.emptyAndRestore()
		} else {
			h.setPools()
		}
		return nil
	case what == 17:
		name := rapid.SampledFrom([]string{"a", "b"}).Draw(h.T, "namespace")
		team := rapid.SampledFrom([]labels.Set{nil, {}, {"team": "red"}}).Draw(h.T, "labels")
		if team == nil {
			h.a.DeleteNamespace(name)
		} else {
			h.a.SetNamespace(name, team)
		}
		h.m.namespaces[name] = team
		return nil
	case what < 20:
		h.use()
		return nil
	case what == 20:
		return h.requestEachOther()
	case what == 21 && h.follower != "":
		h.changePrefix()
		return nil
	case what == 22 && h.follower != "":
		return []types.NamespacedName{h.keepTwo()}
	default:
		req := h.request()
		for range rapid.IntRange(1, 2).Draw(h.T, "claims") {
			req.Held = append(req.Held, service.Held{
				Addr:   rapid.SampledFrom(universe).Draw(h.T, "claim"),
				Pool:   rapid.SampledFrom(poolNames).Draw(h.T, "of pool"),
				Origin: rapid.SampledFrom([]service.Origin{service.Foreign, service.Virtual}).Draw(h.T, "origin"),
			})
		}
		h.seat(req)
		return []types.NamespacedName{req.Key}
	}
}

func (h *history) allocate(req service.Request) {
	before, used := h.leases()[req.Key], h.quotaCounts(req.Key.Namespace)
	isNew := len(h.a.Held(req.Key)) == 0
	r := h.a.Allocate(req)
	met := h.m.allocate(req)
	h.same(req.Key, r, met)
	h.keepsWhatItNeeds(h.m.services[req.Key], before)
	if isNew {
		h.keepsQuotas(req.Key.Namespace, used)
	}
	h.m.forget()
}

// keepsWhatItNeeds checks that a Service still has each address that it requests, and that it has no fewer addresses of
// a family than before until it has all requested ones. Only an older Service of another Herald can take one.
func (h *history) keepsWhatItNeeds(s *modelService, before service.Addresses) {
	for f := range families {
		had := slices.DeleteFunc(addrs(before), func(a netip.Addr) bool { return familyOfAddr(a) != f || h.m.mustYield(s, a) })
		for _, a := range had {
			if _, has := s.slotOf(a); !has && slices.Contains(s.req.Addresses, a) {
				h.Fatalf("%v has lost %v, which it requests", s.req.Key, a)
			}
		}
		lacks := func(at slot) bool { return h.m.lacks(s, at) && !s.successor[s.has[at]] }
		if now := s.wanted(f); len(now) < len(had) && slices.ContainsFunc(s.slots(f), lacks) {
			h.Fatalf("%v had %v and has %v, although its request is not met", s.req.Key, had, now)
		}
	}
}

// quotaCounts returns how many addresses of each pool a namespace holds.
func (h *history) quotaCounts(namespace string) map[string]int {
	used := map[string]int{}
	for _, p := range h.m.pools {
		used[p.Name] = h.m.used(p.Name, namespace)
	}
	return used
}

// keepsQuotas checks that a Service without addresses gets none above a quota, however many it requests.
func (h *history) keepsQuotas(namespace string, before map[string]int) {
	for name, now := range h.quotaCounts(namespace) {
		if p, _ := h.m.pool(name); p.NamespaceQuota > 0 && now > max(before[name], p.NamespaceQuota) {
			h.Fatalf("namespace %s has %d addresses of pool %s, whose quota is %d", namespace, now, name, p.NamespaceQuota)
		}
	}
}

// same compares a result with the model's.
func (h *history) same(k types.NamespacedName, r Result, met bool) {
	s := h.m.services[k]
	var has, leaving []netip.Addr
	for _, f := range s.req.Families {
		has = append(has, slices.DeleteFunc(s.wanted(familyOf(f)), func(a netip.Addr) bool { return s.successor[a] })...)
	}
	for _, l := range r.Unwanted {
		leaving = append(leaving, l.Addr)
	}
	got := addrs(r.Addresses)
	if !slices.Equal(got, has) || met != (r.Refusal == nil) || !sameSet(leaving, s.leaving) {
		h.Fatalf("%v: got %s, want %v, leaving %v, met %v", k, spellResult(r), has, s.leaving, met)
	}
	for _, l := range r.Addresses {
		if l.Pool != h.m.counts[l.Addr] {
			h.Fatalf("%v: %v counts for pool %s, want %s", k, l.Addr, l.Pool, h.m.counts[l.Addr])
		}
	}
}

// serve retries the waiting Services, and checks that the oldest comes first and that no Service waits that could be served.
func (h *history) serve() {
	for tries := 0; ; tries++ {
		if tries > 10*len(h.m.services) {
			h.Fatalf("Serve retries the same Services forever")
		}
		servable, swappers := h.servable()
		k, r, ok := h.a.Serve()
		if !ok {
			if len(servable)+len(swappers) > 0 {
				h.Fatalf("%v wait although they could be served, %v could swap addresses", servable, swappers)
			}
			return
		}
		s := h.m.services[k]
		if s == nil || !s.waits {
			h.Fatalf("%v is retried although it does not wait", k)
		}
		if gains := slices.Contains(servable, k); gains && servable[0] != k {
			h.Fatalf("%v is served before %v", k, servable[0])
		}
		req := s.req
		req.Addresses = s.asked
		h.same(k, r, h.m.allocate(req))
		h.m.forget()
	}
}

// servable returns the waiting Services that could get an address now or have all that they request, the oldest first, and
// those that could swap addresses, in any order.
func (h *history) servable() (all, swappers []types.NamespacedName) {
	for _, s := range h.m.waiting() {
		if s.req.Fault != nil {
			continue
		}
		gains := len(h.m.lackingSlots(s)) == 0
		for i, part := range s.req.Parts() {
			n := len(h.m.best(s, i))
			gains = gains || n > 0 && (n == len(h.m.lacking(s, i)) || !part.AllFamilies)
		}
		if gains {
			all = append(all, s.req.Key)
		} else if h.m.swap(s) != nil {
			swappers = append(swappers, s.req.Key)
		}
	}
	return all, swappers
}

// othersKeepAddresses checks that only Services that caused a change have lost an address, unless its pool is gone.
func (h *history) othersKeepAddresses(before []holding, own []types.NamespacedName) {
	for _, l := range h.lost(before) {
		_, owned := h.m.owner(l.Addr)
		if _, exists := h.m.pool(l.Pool); slices.Contains(own, l.key) || !exists && !owned {
			continue
		}
		switch limit, excused := h.excuseLoss(l); {
		case excused:
			h.tally.Add(limit, 0)
		case h.restored && l.fault != "":
			h.faults[l.fault]++
		default:
			h.Fatalf("%v has lost %v without its own change", l.key, l.Held)
		}
	}
}

// holding is an address that a Service had before a step.
type holding struct {
	service.Held
	key      types.NamespacedName
	needed   bool // it met the request
	mustMove bool
	fault    string // see knownFault
}

func (h *history) holdings() (all []holding) {
	leases := h.leases()
	for _, k := range slices.SortedFunc(maps.Keys(leases), compareKeys) {
		for _, l := range leases[k] {
			s := h.m.services[k]
			all = append(all, holding{l, k, h.m.needs(s, l.Addr), s.mustMove[l.Addr], h.m.knownFault(s, l.Addr)})
		}
	}
	return all
}

// lost returns the holdings that have ended.
func (h *history) lost(before []holding) []holding {
	now := h.leases()
	return slices.DeleteFunc(slices.Clone(before), func(l holding) bool { return now[l.key].Has(l.Addr) })
}

// leases returns the addresses of all Services.
func (h *history) leases() map[types.NamespacedName]service.Addresses {
	all := map[types.NamespacedName]service.Addresses{}
	for k, x := range h.a.holders {
		all[k] = h.a.addressesOf(k, x.wanted(ipv4, ipv6))
	}
	return all
}

// compare compares the visible state of the allocator with the model, and checks the rules of sharing.
func (h *history) compare() {
	for _, addr := range universe {
		all, staying := h.m.tenants(addr)
		var want []types.NamespacedName
		for _, s := range all {
			want = append(want, s.req.Key)
		}
		if got := h.a.Holders(addr); !sameSet(got, want) {
			h.Fatalf("%v is held by %v, want %v", addr, got, want)
		}
		for _, s := range staying {
			switch {
			case share(staying, s, &s.req.Sharing):
			case s.mustMove[addr]:
				h.tally.Add(stillShares, 0)
			case !h.m.keeps(s, addr):
				h.Fatalf("%v is shared by Services that may not: %v", addr, want)
			}
		}
	}
	waiting := 0
	for _, s := range h.m.services {
		if s.waits {
			waiting++
		}
	}
	if got := h.a.Waiting(); got != waiting {
		h.Fatalf("%d wait, want %d", got, waiting)
	}
	for _, c := range h.a.Counts() {
		want := h.m.count(c.Pool, c.Family)
		if got := [5]int{int(c.Total.Int64()), c.Assigned, int(c.Available.Int64()), c.Outside, c.Reserved}; got != want {
			h.Fatalf("pool %s counts %v %s addresses (total, assigned, available, outside, reserved), want %v", c.Pool, got, c.Family, want)
		}
	}
}

// requestEachOther lets up to three Services request the address that the next one holds.
func (h *history) requestEachOther() (own []types.NamespacedName) {
	f := slot{family: familyOf(rapid.SampledFrom(fourFirst).Draw(h.T, "family"))}
	var all []service.Request
	for _, k := range []types.NamespacedName{{Namespace: "a", Name: "s"}, {Namespace: "a", Name: "t"}, {Namespace: "b", Name: "s"}, {Namespace: "b", Name: "t"}} {
		if s := h.m.services[k]; s != nil && s.has[f].IsValid() && len(all) < 3 {
			req := s.req
			req.Fault, req.Pools, req.Addresses = nil, nil, nil
			all = append(all, req)
		}
	}
	for i := range all {
		next := h.m.services[all[(i+1)%len(all)].Key]
		if next != nil && next.has[f].IsValid() {
			all[i].Addresses = []netip.Addr{next.has[f]}
		}
	}
	for _, req := range all {
		h.allocate(req)
		own = append(own, req.Key)
	}
	return own
}

// use changes the addresses of a node, the API servers, a Service with spec.externalIPs or one of another Herald. Holders that
// have to release theirs allocate again.
func (h *history) use() {
	user := rapid.SampledFrom([]User{
		{ID: "n"}, {ID: "a", OnRequest: true}, {ID: "e", Service: types.NamespacedName{Namespace: "a", Name: "s"}}, {ID: "r", Rival: true, Service: types.NamespacedName{Namespace: "a", Name: "t"}, Created: time.Unix(1, 0)},
	}).Draw(h.T, "user")
	addrs := rapid.SliceOfNDistinct(rapid.SampledFrom(universe), 0, 3, rapid.ID[netip.Addr]).Draw(h.T, "uses")
	again := h.a.Use(user, addrs)
	h.m.use(user, addrs)
	for _, k := range again {
		h.allocate(h.m.services[k].req)
	}
}

func (h *history) leaving(k types.NamespacedName) []netip.Addr {
	if s := h.m.services[k]; s != nil {
		return s.leaving
	}
	return nil
}

func (h *history) someService() types.NamespacedName {
	return types.NamespacedName{
		Namespace: rapid.SampledFrom([]string{"a", "b"}).Draw(h.T, "namespace"),
		Name:      rapid.SampledFrom([]string{"s", "t", "u", "v"}).Draw(h.T, "name"),
	}
}

var poolNames = []string{"p0", "p1", "p2"}

// request returns a random request. Most of its options are rare.
func (h *history) request() service.Request {
	req := service.Request{Key: h.someService()}
	req.Created = time.Unix(int64(req.Key.Name[0])%3, 0)
	req.Families = rapid.SampledFrom([][]corev1.IPFamily{only4, only6, fourFirst, sixFirst}).Draw(h.T, "families")
	req.AllFamilies = rapid.Bool().Draw(h.T, "all")
	traits := rapid.Uint16().Draw(h.T, "traits")
	req.Sharing.Namespace = req.Key.Namespace
	if traits&3 == 0 {
		req.Pools = []string{poolNames[int(traits>>2)%len(poolNames)]}
	}
	if traits>>4&3 == 0 {
		of := universe
		if held := slices.SortedFunc(maps.Keys(h.m.counts), netip.Addr.Compare); len(held) > 0 && traits>>3&1 == 0 {
			of = held
		}
		if addr := rapid.SampledFrom(of).Draw(h.T, "address"); slices.Contains(req.Families, service.FamilyOf(addr)) {
			req.Addresses = []netip.Addr{addr}
			if addr.Is6() && traits>>7&1 == 0 {
				req.Addresses[0] = config.HostPart(addr)
			}
		}
	}
	for range rapid.SampledFrom([]int{0, 0, 1, 2}).Draw(h.T, "further addresses") {
		h.addAddress(&req)
	}
	if traits>>6&1 == 0 {
		req.Sharing.Key = "k"
		req.Sharing.Ports = []service.Port{{Protocol: "TCP", Number: int32(traits >> 7 & 3)}}
		req.Sharing.AnyNamespace = traits>>9&1 == 0
		req.Sharing.Local = traits>>10&3 == 0
		req.Sharing.Selector = [2]string{"app=x", "app=y"}[traits>>12&1]
	}
	if traits>>13&1 == 0 {
		req.Labels = labels.Set{"tier": "front"}
	}
	if traits>>14&3 == 0 && req.Pools == nil && req.Addresses == nil && traits&4 == 0 {
		req.Fault = &service.Refusal{Reason: service.InvalidAddress}
	}
	return req
}

// addAddress lets a request with a specific address or a pool ask for one more.
func (h *history) addAddress(req *service.Request) {
	switch {
	case len(req.Addresses) > 0:
		addr := rapid.SampledFrom(universe).Draw(h.T, "further address")
		if slices.Contains(req.Families, service.FamilyOf(addr)) && !slices.Contains(req.Addresses, addr) {
			req.Addresses = append(req.Addresses, addr)
		}
	case len(req.Pools) > 0:
		req.Pools = append(req.Pools, rapid.SampledFrom(poolNames).Draw(h.T, "further pool"))
	}
}

// setPools sets up to three random pools.
func (h *history) setPools() {
	n := rapid.IntRange(0, len(poolNames)).Draw(h.T, "pools")
	owners := rapid.Uint64().Draw(h.T, "owners")
	var r config.Resources
	var idle []config.Pool
	h.follower = ""
	following := rapid.IntRange(0, 3).Draw(h.T, "follows the prefix")
	for i, name := range poolNames[:n] {
		p := h.poolObject(name)
		for j, addr := range universe {
			if int(owners>>(2*j)&3) == i {
				p.Spec.Addresses = append(p.Spec.Addresses, netip.PrefixFrom(addr, addr.BitLen()).String())
			}
		}
		if i == following {
			p.Spec.Addresses = append(p.Spec.Addresses, "::2-::4")
			h.follower = name
		}
		if len(p.Spec.Addresses) == 0 {
			idle = append(idle, config.Pool{Name: name, Addresses: &netipx.IPSet{}})
		} else {
			r.Pools = append(r.Pools, p)
		}
	}
	cfg, problems := config.New(r)
	if len(problems) > 0 {
		h.Fatalf("%v", problems)
	}
	h.pools = append(cfg.Pools, idle...)
	h.changePrefix()
}

// changePrefix gives the pool with host parts another prefix, or an unknown one.
func (h *history) changePrefix() {
	prefix := netip.Prefix{}
	if h.follower != "" {
		prefix = rapid.SampledFrom([]netip.Prefix{{}, netip.MustParsePrefix("2001:db8::/64"), netip.MustParsePrefix("2001:db8:1::/64")}).Draw(h.T, "prefix")
	}
	h.replacePools(config.WithPrefixes(h.pools, map[string]netip.Prefix{h.follower: prefix}))
}

// keepTwo lets a Service keep addresses with two prefixes of the pool with host parts, as after a restart.
func (h *history) keepTwo() types.NamespacedName {
	req := h.request()
	host := rapid.SampledFrom([]string{"::2", "::3", "::4"}).Draw(h.T, "host part")
	for _, prefix := range rapid.Permutation([]string{"2001:db8::/64", "2001:db8:1::/64"}).Draw(h.T, "prefixes") {
		addr := config.InPrefix(netip.MustParsePrefix(prefix), netip.MustParseAddr(host))
		req.Held = append(req.Held, service.Held{Addr: addr, Pool: h.follower, Origin: service.Virtual})
	}
	h.seat(req)
	return req.Key
}

// seat lets a Service keep addresses.
func (h *history) seat(req service.Request) {
	if got, want := len(h.a.Seat(req)), h.m.seat(req); got != want {
		h.Fatalf("%v cannot keep %d addresses, want %d", req.Key, got, want)
	}
	h.allocate(req)
}

// replacePools sets pools, and allocates again for Services that lose an address.
func (h *history) replacePools(in []config.Pool) {
	requests := map[types.NamespacedName]service.Request{}
	for k, s := range h.m.services {
		requests[k] = s.req
	}
	withdrawn := map[netip.Addr]bool{}
	gone := h.a.SetPools(in)
	for _, ls := range gone {
		for _, l := range ls {
			withdrawn[l.Addr] = true
		}
	}
	for _, addr := range h.m.setPools(in) {
		if !withdrawn[addr] {
			h.Fatalf("%v is not withdrawn", addr)
		}
		delete(withdrawn, addr)
	}
	if len(withdrawn) > 0 {
		h.Fatalf("%v are withdrawn", withdrawn)
	}
	for _, k := range slices.SortedFunc(maps.Keys(gone), func(x, y types.NamespacedName) int { return strings.Compare(x.String(), y.String()) }) {
		h.allocate(requests[k])
	}
}

// emptyAndRestore deletes the configuration and restores it. othersKeepAddresses then finds the addresses that are not back.
func (h *history) emptyAndRestore() {
	pools := slices.Clone(h.m.pools)
	h.replacePools(nil)
	h.serve()
	h.replacePools(pools)
	h.serve()
	h.restored = true
}

func (h *history) poolObject(name string) *v1beta1.IPAddressPool {
	traits := rapid.Uint16().Draw(h.T, "pool's traits")
	p := &v1beta1.IPAddressPool{}
	p.Name = name
	if traits&7 == 0 {
		off := false
		p.Spec.AutoAssign = &off
	}
	p.Spec.AvoidBuggyIPs = traits>>3&3 == 0
	p.Spec.Drain = traits>>5&7 == 0
	if quota := int32(traits >> 8 & 3); quota > 0 {
		p.Spec.NamespaceQuota = &quota
	}
	if traits>>14&3 == 0 {
		p.Annotations = map[string]string{config.AnnotationRenumber: "true"}
	}
	choice := &v1beta1.ServiceAllocation{Priority: int32(traits >> 10 & 1)}
	switch traits >> 11 & 7 {
	case 0:
		choice.Namespaces = []string{"a"}
	case 1:
		choice.NamespaceSelectors = []metav1.LabelSelector{selector("team=red")}
	case 2:
		choice.ServiceSelectors = []metav1.LabelSelector{selector("tier=front")}
	}
	p.Spec.ServiceAllocation = choice
	return p
}

func addrs(ls service.Addresses) []netip.Addr {
	var out []netip.Addr
	for _, l := range ls {
		out = append(out, l.Addr)
	}
	return out
}

// sameSet reports whether two lists have the same elements in any order.
func sameSet[T fmt.Stringer](x, y []T) bool {
	texts := func(all []T) []string {
		var out []string
		for _, one := range all {
			out = append(out, one.String())
		}
		slices.Sort(out)
		return out
	}
	return slices.Equal(texts(x), texts(y))
}

// state formats the model for a failure message.
func (h *history) state() string {
	var b strings.Builder
	for _, p := range h.m.pools {
		fmt.Fprintf(&b, " %s:%v auto=%v avoid=%v drain=%v quota=%d prio=%d", p.Name, p.Addresses.Ranges(), p.AutoAssign, p.AvoidBuggyIPs, p.Drain, p.NamespaceQuota, p.Priority)
	}
	for k, s := range h.m.services {
		fmt.Fprintf(&b, "\n    %v fam=%v all=%v pool=%s addr=%v key=%q has=%v mustMove=%v successor=%v leaving=%v waits=%v", k, s.req.Families, s.req.AllFamilies, s.req.Pools, s.req.Addresses, s.req.Sharing.Key, s.has, s.mustMove, s.successor, s.leaving, s.waits)
	}
	fmt.Fprintf(&b, "\n    freed=%v last=%v users=%v", h.m.freed, h.m.last, h.m.users)
	return b.String()
}
