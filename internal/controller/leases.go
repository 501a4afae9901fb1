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
	"heraldlb.io/herald/internal/service"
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

// Reasons of events.
const (
	eventLeaseChanged = "LeaseChanged"
	eventLeased       = "Leased"
	eventNotLeased    = "NotLeased"
)

// leasePart keeps the leases of all pools, and derives service.ConditionLeased from them.
type leasePart struct {
	basePart
	tables     map[string]*leaseTable // by pool
	conditions conditionSet
}

func newLeasePart(base basePart) *leasePart {
	return &leasePart{basePart: base, conditions: conditionSet{kind: service.ConditionLeased}}
}

// leaseTable contains the leases of a pool. Each lasts while a Service holds its address, whatever the pool says now.
type leaseTable struct {
	uid    types.UID // of the pool
	pool   string
	dhcp   *config.DHCP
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

// update lists a lease for each order and each address from DHCP, and applies the speakers' reports.
func (p *leasePart) update(f *facts) time.Duration {
	if !f.acting {
		return 0
	}
	p.updateTables(f.pools, f.objects)
	nodeNames := map[string]bool{}
	for _, n := range f.nodes {
		nodeNames[firstLabel(n.Name)] = true
	}
	return p.updateLeases(leaseFacts{f.cluster, nodeNames, f.speakers.Leases(), f.now})
}

// addStatus lists the leases of a pool. One without a table keeps those that it shows, so that speakers renew them.
func (p *leasePart) addStatus(pool *v1beta1.IPAddressPool, s *v1beta1.IPAddressPoolStatus) {
	t := p.tables[pool.Name]
	if t == nil {
		s.Leases = pool.Status.Leases
		return
	}
	for _, l := range t.sorted() {
		s.Leases = append(s.Leases, l.PoolLease)
	}
}

// updateTables keeps a table for each pool that has DHCP or leases. A new one starts with those in the pool's status.
func (p *leasePart) updateTables(pools []config.Pool, objects map[queueKey]configObject) {
	before := p.tables
	p.tables = map[string]*leaseTable{}
	for _, pool := range pools {
		o, t := objects[configKey(config.KindIPAddressPool, pool.Name)], before[pool.Name]
		if t == nil || t.uid != o.GetUID() {
			if pool.DHCP == nil && len(o.shown.Leases) == 0 {
				continue
			}
			t = &leaseTable{uid: o.GetUID(), pool: pool.Name, leases: map[string]*lease{}}
			for _, l := range o.shown.Leases {
				t.leases[l.MAC] = &lease{PoolLease: l}
			}
		}
		t.dhcp = cmp.Or(pool.DHCP, &config.DHCP{MaxLeases: v1beta1.MaxLeases})
		p.tables[pool.Name] = t
	}
}

// updateLeases updates all leases and the condition service.ConditionLeased. It returns after which time to call it
// again although nothing happens; 0 for never.
func (p *leasePart) updateLeases(f leaseFacts) (again time.Duration) {
	p.matchLeases(f.cluster)
	all := p.sortedLeases()
	for _, l := range all {
		p.applyReport(l, f)
	}
	if p.fillOrders(all) {
		p.matchLeases(f.cluster)
	}
	if p.bypassFailedOrders(all, f.now) {
		p.matchLeases(f.cluster)
	}
	for _, t := range p.tables {
		t.retire(f.now)
	}
	all = p.sortedLeases()
	p.nameLeases(f.nodeNames)
	p.updateLeased(all, f.now)
	for _, l := range all {
		for _, at := range l.deadlines() {
			again = sooner(again, at.Sub(f.now))
		}
	}
	return again
}

func (t *leaseTable) sorted() []*lease {
	return slices.SortedFunc(maps.Values(t.leases), func(x, y *lease) int { return cmp.Compare(x.MAC, y.MAC) })
}

func (p *leasePart) sortedLeases() (all []*lease) {
	for _, name := range slices.Sorted(maps.Keys(p.tables)) {
		all = append(all, p.tables[name].sorted()...)
	}
	return all
}

// replaces declines the lease of an address. Its Services move when the DHCP server grants another one.
func (p *leasePart) replaces(addr netip.Addr) bool {
	for _, t := range p.tables {
		if l := t.withAddress(addr); l != nil && l.services != nil {
			l.Declined = addr.String()
			return true
		}
	}
	return false
}

// withAddress returns the lease that has an address, or nil. If a server has granted it twice, it prefers one in use.
func (t *leaseTable) withAddress(addr netip.Addr) (found *lease) {
	for _, l := range t.leases {
		if l.addr() == addr && (found == nil || found.services == nil && (l.services != nil || found.UnusedSince != nil)) {
			found = l
		}
	}
	return found
}

// matchLeases finds the lease of each address and each order, and adds those that are missing. cluster is the UID of
// kube-system.
func (p *leasePart) matchLeases(cluster string) {
	for _, t := range p.tables { // first, so that no other Service gets these leases
		for _, l := range t.leases {
			l.services, l.ordered = nil, false
		}
		for _, l := range t.leases {
			if keys := p.state.alloc.Confirm(l.addr(), t.pool); len(keys) > 0 {
				t.withAddress(l.addr()).services = p.oldestFirst(keys)
			}
		}
	}
	for _, s := range p.state.alloc.Supplied() {
		if t := p.tables[s.Pool]; t.withAddress(s.Addr) == nil { // the pool's status is lost or late
			t.leaseFor(p.oldestFirst(p.state.alloc.Confirm(s.Addr, s.Pool)), cluster).Address = s.Addr.String()
		}
	}
	for _, o := range p.state.alloc.Orders() {
		p.tables[o.Pool].leaseFor(p.statesOf(o.Services), cluster).ordered = true
	}
}

func (p *leasePart) statesOf(keys []types.NamespacedName) (all []*serviceState) {
	for _, key := range keys {
		all = append(all, p.state.services[key])
	}
	return all
}

func (p *leasePart) oldestFirst(keys []types.NamespacedName) []*serviceState {
	all := p.statesOf(keys)
	slices.SortFunc(all, func(x, y *serviceState) int { return older(x.svc, y.svc) })
	return all
}

// leaseFor gives Services the lease that they had before, or else a new one.
func (t *leaseTable) leaseFor(services []*serviceState, cluster string) *lease {
	cluster, req := cmp.Or(t.dhcp.ClusterName, cluster), &services[0].req
	l := t.leases[macOf(cluster, t.pool, req.Key, "", 0)] // the Service may have had no sharing key then
	for n := 0; l == nil || l.services != nil; n++ {
		mac := macOf(cluster, t.pool, req.Key, req.Sharing.Key, n)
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
func (p *leasePart) applyReport(l *lease, f leaseFacts) {
	if declined, err := netip.ParseAddr(l.Declined); err != nil || p.obstacle(declined) == "" {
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
	case p.obstacle(granted) != "":
		l.Declined = granted.String()
	default:
		if !l.ordered && l.services != nil {
			p.moveServices(l.addr(), granted)
		}
		l.Address, l.Declined, l.Expires = granted.String(), "", nil
	}
}

// obstacle returns why an address from a DHCP server cannot be assigned, as a clause, or an empty text.
func (p *leasePart) obstacle(addr netip.Addr) string {
	for subnet := range p.state.networks {
		if subnet.Contains(addr) {
			return p.state.alloc.Obstacle(addr)
		}
	}
	return "it is in no subnet of the nodes"
}

func (p *leasePart) moveServices(from, to netip.Addr) {
	for _, e := range p.statesOf(p.state.alloc.Replace(from, to)) {
		e.note(eventLeaseChanged, "%v is replaced by %v, which the DHCP server has granted instead: to keep an "+
			"address, reserve it in the server", from, to)
		p.state.allocate(e)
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
	excess := len(t.leases) - released - t.dhcp.MaxLeases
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
