package controller

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
)

// This file fills ipam's orders for pools with DHCP. The controller lists a lease for each order in the status of the
// pool. A speaker gets it from the server, and reports the address, which the controller checks and assigns.
//
//	ordered --address--> in use --Services gone--> unused --keepUnused--> released --releaseTime--> removed
//	                        ^----Service is back-----'

const (
	// keepUnused is how long a lease is kept without a Service. After a release, Kea gives a Service that is created
	// again another address.
	keepUnused = 10 * time.Minute
	// releaseTime is how long speakers have to release a lease. If none does, it expires.
	releaseTime = 30 * time.Second
	// reportPatience is how long the last report about a lease counts while no speaker has one. A new owner needs
	// half a minute to find that the server is away.
	reportPatience = 45 * time.Second
)

// leaseTable contains the leases of a pool.
type leaseTable struct {
	uid    types.UID // of the pool
	pool   config.Pool
	leases map[string]*lease // by MAC address
}

// lease is a lease of the DHCP server, or the request for one.
type lease struct {
	v1beta1.PoolLease
	services []*serviceState // that hold the address or wait for it; the first one gives the lease its names
	ordered  bool            // they wait

	report      reports.Lease // the last one; its State is empty without a report
	unreported  time.Time     // since when no speaker has had a report; zero while one has
	failedSince time.Time     // since when Services have waited for it although the request has failed, or zero
}

func (l *lease) addr() netip.Addr {
	addr, _ := netip.ParseAddr(l.Address) // the zero Addr means none
	return addr
}

// abandoned reports whether no speaker has had a report for too long.
func (l *lease) abandoned(now time.Time) bool {
	return !l.unreported.IsZero() && now.Sub(l.unreported) >= reportPatience
}

// leaseFacts is what leases depend on, apart from the state.
type leaseFacts struct {
	cluster   string          // the UID of kube-system
	nodeNames map[string]bool // which are host names too
	reports   reports.Leases
	now       time.Time
}

// updateLeases lists a lease for each order and each address from DHCP, and applies the speakers' reports.
func (c *Controller) updateLeases() {
	if c.speakers == nil || !c.assigning || c.observe || !c.speakers.synced() {
		return
	}
	c.state.updateLeaseTables(c.config.pools, c.config.objects)
	facts := leaseFacts{now: time.Now()}
	if len(c.state.leases) > 0 {
		facts = c.leaseFacts()
	}
	if again := c.state.updateLeases(facts); again > 0 {
		c.queue.AddAfter(reviewKey, again)
	}
}

func (c *Controller) leaseFacts() leaseFacts {
	f := leaseFacts{nodeNames: map[string]bool{}, now: time.Now()}
	if ns, exists, _ := c.namespaces.GetStore().GetByKey(metav1.NamespaceSystem); exists {
		f.cluster = string(ns.(metav1.Object).GetUID())
	}
	for _, name := range c.nodes.GetStore().ListKeys() {
		f.nodeNames[firstLabel(name)] = true
	}
	if c.speakers.states == nil {
		c.speakers.setStates(c.speakers.evaluate().States)
	}
	f.reports = reports.LeasesOf(c.speakers.all(), c.speakers.states)
	return f
}

// leaseStatus returns the leases for the status of a pool. A pool with DHCP that is not in force keeps those that it
// shows, so that speakers go on to renew them.
func (c *Controller) leaseStatus(o configObject) (out []v1beta1.PoolLease) {
	pool, isPool := o.Object.(*v1beta1.IPAddressPool)
	if !isPool {
		return nil
	}
	if t := c.state.leases[pool.Name]; t != nil {
		for _, l := range t.sorted() {
			out = append(out, l.PoolLease)
		}
	} else if pool.Spec.DHCP != nil {
		out = o.shown.Leases
	}
	return out
}

// updateLeaseTables keeps a table for each pool with DHCP. A new one starts with the leases in the pool's status.
func (b *state) updateLeaseTables(pools []config.Pool, objects map[queueKey]configObject) {
	before := b.leases
	b.leases = map[string]*leaseTable{}
	for _, p := range pools {
		if p.DHCP == nil {
			continue
		}
		o, t := objects[configKey(config.KindIPAddressPool, p.Name)], before[p.Name]
		if t == nil || t.uid != o.GetUID() {
			t = &leaseTable{uid: o.GetUID(), leases: map[string]*lease{}}
			for _, l := range o.shown.Leases {
				t.leases[l.MAC] = &lease{PoolLease: l}
			}
		}
		t.pool, b.leases[p.Name] = p, t
	}
}

// updateLeases updates all leases and the condition service.ConditionLeased. It returns after which time to call it
// again although nothing happens; 0 for never.
func (b *state) updateLeases(f leaseFacts) (again time.Duration) {
	b.matchLeases(f.cluster)
	all := b.sortedLeases()
	for _, l := range all {
		b.applyReport(l, f)
	}
	if b.fillOrders(all) {
		b.matchLeases(f.cluster)
	}
	if b.bypassFailedOrders(all, f.now) {
		b.matchLeases(f.cluster)
	}
	for _, t := range b.leases {
		t.retire(f.now)
	}
	all = b.sortedLeases()
	b.nameLeases(f.nodeNames)
	b.updateLeased(all, f.now)
	for _, l := range all {
		for _, at := range l.deadlines() {
			if left := at.Sub(f.now); left > 0 && (again == 0 || left < again) {
				again = left
			}
		}
	}
	return again
}

func (t *leaseTable) sorted() []*lease {
	return slices.SortedFunc(maps.Values(t.leases), func(x, y *lease) int { return cmp.Compare(x.MAC, y.MAC) })
}

func (b *state) sortedLeases() (all []*lease) {
	for _, name := range slices.Sorted(maps.Keys(b.leases)) {
		all = append(all, b.leases[name].sorted()...)
	}
	return all
}

// leaseWith returns the lease that has an address, or nil.
func (b *state) leaseWith(addr netip.Addr) *lease {
	for _, t := range b.leases {
		if l := t.withAddress(addr); l != nil {
			return l
		}
	}
	return nil
}

// withAddress returns the lease that has an address, or nil. If a server has granted it twice, it prefers one in use.
func (t *leaseTable) withAddress(addr netip.Addr) (found *lease) {
	for _, l := range t.leases {
		if l.addr() == addr && (found == nil || found.UnusedSince != nil) {
			found = l
		}
	}
	return found
}

// matchLeases finds the lease of each address and each order, and adds those that are missing. cluster is the UID of
// kube-system.
func (b *state) matchLeases(cluster string) {
	for _, l := range b.sortedLeases() {
		l.services, l.ordered = nil, false
	}
	supplied := b.alloc.Supplied()
	for _, s := range supplied { // first, so that no other Service gets these leases
		if l := b.leases[s.Pool].withAddress(s.Addr); l != nil {
			l.services = b.oldestFirst(s.Services)
		}
	}
	for _, s := range supplied {
		if t := b.leases[s.Pool]; t.withAddress(s.Addr) == nil { // the pool's status is lost or late
			t.leaseFor(b.oldestFirst(s.Services), cluster).Address = s.Addr.String()
		}
	}
	for _, o := range b.alloc.Orders() {
		b.leases[o.Pool].leaseFor(b.statesOf(o.Services), cluster).ordered = true
	}
}

func (b *state) statesOf(keys []types.NamespacedName) (all []*serviceState) {
	for _, key := range keys {
		all = append(all, b.services[key])
	}
	return all
}

func (b *state) oldestFirst(keys []types.NamespacedName) []*serviceState {
	all := b.statesOf(keys)
	slices.SortFunc(all, func(x, y *serviceState) int { return older(x.svc, y.svc) })
	return all
}

// leaseFor gives Services the lease that they had before, or else a new one.
func (t *leaseTable) leaseFor(services []*serviceState, cluster string) *lease {
	cluster, req := cmp.Or(t.pool.DHCP.ClusterName, cluster), &services[0].req
	l := t.leases[macOf(cluster, t.pool.Name, req.Key, "", 0)] // the Service may have had no sharing key then
	for n := 0; l == nil || l.services != nil; n++ {
		mac := macOf(cluster, t.pool.Name, req.Key, req.Sharing.Key, n)
		if t.leases[mac] == nil {
			t.leases[mac] = &lease{PoolLease: v1beta1.PoolLease{MAC: mac}}
		}
		l = t.leases[mac]
	}
	if l.ReleasedAt != nil { // the server may have given the address to another host
		*l = lease{PoolLease: v1beta1.PoolLease{MAC: l.MAC}}
	}
	l.services = services
	return l
}

// applyReport reads what speakers report about a lease. If the server has granted another address, the lease takes it,
// and its Services move.
func (b *state) applyReport(l *lease, f leaseFacts) {
	if declined, err := netip.ParseAddr(l.Declined); err != nil || b.obstacle(declined) == "" {
		l.Declined = ""
	}
	report, exists := f.reports.About(l.MAC, l.Address)
	if !exists {
		if l.unreported = cmp.Or(l.unreported, f.now); l.abandoned(f.now) {
			l.report = reports.Lease{}
		}
		return
	}
	l.report, l.unreported = report, time.Time{}
	if report.State != v1beta1.LeaseBound {
		l.Expires = cmp.Or(report.Expires, l.Expires)
		return
	}
	granted, err := netip.ParseAddr(report.Address)
	switch {
	case err != nil:
		l.report = reports.Lease{}
	case granted == l.addr():
		l.Expires = nil
	case b.obstacle(granted) != "":
		l.Declined = granted.String()
	default:
		if !l.ordered && l.services != nil {
			b.moveServices(l.addr(), granted)
		}
		l.Address, l.Declined, l.Expires = granted.String(), "", nil
	}
}

// obstacle returns why an address from a DHCP server cannot be assigned, as a clause, or an empty text.
func (b *state) obstacle(addr netip.Addr) string {
	for subnet := range b.networks {
		if subnet.Contains(addr) {
			return b.alloc.Obstacle(addr)
		}
	}
	return "it is in no subnet of the nodes"
}

func (b *state) moveServices(from, to netip.Addr) {
	for _, e := range b.statesOf(b.alloc.Replace(from, to)) {
		e.note(eventLeaseChanged, "%v is replaced by %v, which the DHCP server has granted instead: to keep an "+
			"address, reserve it in the server", from, to)
		b.allocate(e)
	}
}

// retire releases and removes the leases without Services. They make room early if the pool has more than it may.
func (t *leaseTable) retire(now time.Time) {
	stamp := new(metav1.NewTime(now.Truncate(time.Second))) // the API has no shorter times
	var unused []*lease
	released := 0
	for _, l := range t.sorted() {
		switch {
		case l.services != nil:
			l.UnusedSince, l.ReleasedAt = nil, nil
		case l.ReleasedAt == nil:
			l.UnusedSince = cmp.Or(l.UnusedSince, stamp)
			unused = append(unused, l)
		case now.Sub(l.ReleasedAt.Time) >= releaseTime || released == v1beta1.MaxLeases:
			delete(t.leases, l.MAC)
		default:
			released++
		}
	}
	slices.SortStableFunc(unused, func(x, y *lease) int { return x.UnusedSince.Compare(y.UnusedSince.Time) })
	excess := len(t.leases) - released - t.pool.DHCP.MaxLeases
	for i, l := range unused {
		if i < excess || !now.Before(l.keptUntil()) {
			l.ReleasedAt = stamp
		}
	}
}

// keptUntil returns when an unused lease is released. A request stays only until its answer can have arrived.
func (l *lease) keptUntil() time.Time {
	if l.Address == "" {
		return l.UnusedSince.Add(releaseTime)
	}
	return l.UnusedSince.Add(keepUnused)
}

// deadlines returns the times at which a lease or its condition can change by itself.
func (l *lease) deadlines() []time.Time {
	switch {
	case l.ReleasedAt != nil:
		return []time.Time{l.ReleasedAt.Add(releaseTime)}
	case l.UnusedSince != nil:
		return []time.Time{l.keptUntil()}
	}
	all := []time.Time{l.unreported.Add(reportPatience), l.failedSince.Add(orderPatience)}
	if l.Expires != nil {
		all = append(all, l.Expires.Time)
	}
	return all
}
