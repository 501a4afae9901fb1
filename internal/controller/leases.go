package controller

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// This file fills ipam's orders for pools with DHCP. The controller lists a lease for each order in the status of the
// pool. A speaker gets it from the server, and reports the address, which the controller checks and assigns.
//
//	queued --room--> ordered --address--> in use --Services gone--> unused --keepUnused--> released --report--> removed
//	                                         ^----Service is back-----'

// reportPatience is how long the last report about a lease counts while no speaker has one. A new owner needs half a
// minute to find that the server is away.
const reportPatience = 45 * time.Second

// Reasons of events.
const (
	eventLeaseChanged  = "LeaseChanged"
	eventHostNameTaken = "HostNameTaken"
	eventLeased        = "Leased"
	eventNotLeased     = "NotLeased"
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
	uid      types.UID // of the pool
	pool     string
	dhcp     *config.DHCP
	renumber bool
	leases   map[string]*lease // by MAC address
	declined []v1beta1.DeclinedAddress
}

// lease is a lease of the DHCP server, or the request for one.
type lease struct {
	v1beta1.PoolLease
	table    *leaseTable
	services []*serviceState // that hold the address or wait for it
	ordered  bool            // they wait
	queued   bool            // it is not listed until the pool has room
	taken    bool            // a host outside the cluster had the address first

	progress
	naming
}

// progress is what is known about the speakers' work on a lease. Each time is zero while it does not apply.
type progress struct {
	report        reports.Lease // the last one; its State is empty without a report
	ignored       string        // why the report of another address does not count, as a sentence
	unreported    time.Time     // since when no speaker has had a report
	failedSince   time.Time     // since when Services have waited for it although the request has failed
	replacedSince time.Time     // since when its interface has had another subnet
}

func (l *lease) addr() netip.Addr { return addrOf(l.Address) }

// addrOf parses an address. The zero Addr means none.
func addrOf(text string) netip.Addr {
	addr, _ := netip.ParseAddr(text)
	return addr
}

// stamp returns a time as the API stores it.
func stamp(now time.Time) *metav1.Time { return new(metav1.NewTime(now.Truncate(time.Second))) }

// fails reports whether the last report is about a failure.
func (l *lease) fails() bool { return l.report.State != "" && l.report.State != v1beta1.LeaseBound }

// isBound reports whether the server grants the address that the Services have and keep.
func (l *lease) isBound() bool {
	return l.report.State == v1beta1.LeaseBound && l.report.Address == l.Address && !l.ordered && !l.taken
}

// abandoned reports whether no speaker has had a report for too long.
func (l *lease) abandoned(now time.Time) bool {
	return !l.unreported.IsZero() && now.Sub(l.unreported) >= reportPatience
}

// leaseFacts is what leases depend on, apart from the state.
type leaseFacts struct {
	cluster   string                // the UID of kube-system
	nodeNames map[string]bool       // which are host names too
	labels    map[string]labels.Set // of the nodes
	config    *config.Config
	reports   reports.Leases
	subnets   reports.IPv4Subnets
	now       time.Time
}

// update lists a lease for each order and each address from DHCP, and applies the speakers' reports.
func (p *leasePart) update(f *facts) time.Duration {
	if !f.acting {
		return 0
	}
	p.updateTables(f.pools, f.objects)
	known := leaseFacts{cluster: f.cluster, nodeNames: map[string]bool{}, labels: map[string]labels.Set{}, config: f.config, now: f.now}
	if len(p.tables) > 0 {
		known.reports, known.subnets = f.speakers.Leases(), f.speakers.IPv4Subnets()
		for _, n := range f.nodes {
			known.nodeNames[firstLabel(n.Name)], known.labels[n.Name] = true, n.Labels
		}
	}
	return p.updateLeases(known)
}

// addStatus lists the leases of a pool. One without a table keeps those that it shows, so that speakers renew them.
func (p *leasePart) addStatus(pool *v1beta1.IPAddressPool, s *v1beta1.IPAddressPoolStatus) {
	t := p.tables[pool.Name]
	if t == nil {
		s.Leases, s.Declined = pool.Status.Leases, pool.Status.Declined
		return
	}
	for _, l := range t.sorted() {
		if !l.queued {
			s.Leases = append(s.Leases, l.PoolLease)
		}
	}
	s.Declined = slices.Clone(t.declined)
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
			t.declined = slices.Clone(o.shown.Declined)
			for _, l := range o.shown.Leases {
				t.leases[l.MAC] = &lease{PoolLease: l, table: t, taken: l.Address != "" && l.Declined == l.Address}
			}
		}
		t.dhcp = cmp.Or(pool.DHCP, &config.DHCP{MaxLeases: v1beta1.MaxLeases})
		t.renumber = pool.Renumber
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
		t.forgetDeclines(f.now)
		t.retire(f)
		t.admit(f.now)
	}
	all = p.sortedLeases()
	for _, l := range all {
		l.followSubnet(f)
		p.updateDeclined(l, f.now)
		l.Assist = l.needsAssistance(f.now)
	}
	p.nameLeases(all, f.nodeNames)
	p.updateLeased(all, f.now)
	return p.untilDeadline(f.now)
}

// untilDeadline returns after which time something can change by itself; 0 for never.
func (p *leasePart) untilDeadline(now time.Time) (again time.Duration) {
	for _, t := range p.tables {
		deadlines := t.declineDeadlines()
		for _, l := range t.leases {
			deadlines = append(deadlines, l.deadlines()...)
		}
		for _, at := range deadlines {
			again = sooner(again, at.Sub(now))
		}
	}
	return again
}

// needsAssistance reports whether the owner of an address in use fails to renew its lease.
func (l *lease) needsAssistance(now time.Time) bool {
	inUse := l.services != nil && !l.ordered && !l.taken && !l.lost()
	return inUse && (l.fails() || l.report.Assists || l.abandoned(now))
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

// withAddress returns the lease that has an address, or nil. Earlier versions can list two: it prefers one in use.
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
			l := t.leaseFor(p.oldestFirst(p.state.alloc.Confirm(s.Addr, s.Pool)), cluster)
			l.Address, l.queued = s.Addr.String(), false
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
			t.leases[mac] = &lease{PoolLease: v1beta1.PoolLease{MAC: mac}, table: t, queued: true}
		}
		l = t.leases[mac]
	}
	if l.ReleasedAt != nil { // the server may have given the address to another host
		*l = lease{PoolLease: v1beta1.PoolLease{MAC: l.MAC}, table: t}
	}
	l.services = services
	return l
}

// applyReport reads what speakers report about a lease. If the server has granted another address, the lease takes it,
// and its Services move.
func (p *leasePart) applyReport(l *lease, f leaseFacts) {
	report, exists := l.credibleReport(f)
	if !exists || l.queued {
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
	case p.obstacle(granted) == "":
		if !l.ordered && l.services != nil {
			p.moveServices(l, granted)
		}
		if forgotten := l.table.withAddress(granted); forgotten != nil { // no Service holds it, or that would be an obstacle
			forgotten.Address, forgotten.progress = "", progress{}
		}
		l.Address, l.Expires, l.taken = granted.String(), nil, false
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

func (p *leasePart) moveServices(l *lease, to netip.Addr) {
	why := "which the DHCP server has granted instead: to keep an address, reserve it in the server"
	if l.MoveTo != "" {
		why = "because the pool is now on another subnet"
	}
	for _, e := range p.statesOf(p.state.alloc.Replace(l.addr(), to)) {
		e.note(eventLeaseChanged, "%v is replaced by %v, %s", l.addr(), to, why)
		p.state.allocate(e)
	}
}

// deadlines returns the times at which a lease or its condition can change by itself.
func (l *lease) deadlines() []time.Time {
	all := []time.Time{l.replacedSince.Add(subnetPatience)}
	switch {
	case l.ReleasedAt != nil:
		return append(all, l.ReleasedAt.Add(releaseTime), l.ReleasedAt.Add(releasePatience))
	case l.UnusedSince != nil:
		return append(all, l.UnusedSince.Add(keepUnused))
	case l.Expires != nil:
		all = append(all, l.Expires.Time)
	}
	return append(all, l.unreported.Add(reportPatience), l.failedSince.Add(orderPatience))
}
