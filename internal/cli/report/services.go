package report

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// counter counts Services for a Status, and finds out why some of them do not work.
type counter struct {
	*Status
	settled
	observes, unread bool // the controllers only observe; the AnnouncementSlices could not be read
	byService        map[string][]Announcement
	former           map[holding]string
	lastSession      map[string]time.Time
	blame            func(Finding) Finding
}

// countServices sets st.Services, and st.waiting to the reasons why some of them do not work.
func (st *Status) countServices(s *Snapshot) {
	c := counter{
		Status: st, settled: s.reported(), observes: s.Observes(), unread: s.unread(InputAnnouncements),
		byService: announcementsByService(s), former: s.formerOwners(),
		blame: st.blame(s), lastSession: st.lastSessions(),
	}
	for i := range s.Services {
		if svc := &s.Services[i]; service.OfClass(svc, s.Class) {
			c.count(svc)
		}
	}
	st.Services.Unreachable = len(st.down)
}

func (c *counter) count(svc *corev1.Service) {
	c.Services.Total++
	name, before := serviceObject(svc).key(), len(c.waiting)
	held := c.addresses(svc)
	if !c.observes && lacksLease(svc) {
		c.wait(leaseFinding(svc))
	}
	unserved := c.unservedOnNodes(svc, held)
	announced, works, reached := 0, 0, 0 // addresses
	for _, h := range held {
		if h.Origin == service.OnNode && unserved {
			continue
		}
		if f := c.unannounced(svc, h); f != nil {
			c.wait(*f)
			continue
		}
		announced++
		r := c.reach[holding{name, h.Addr}]
		f := c.unreached(svc, h.Addr, r)
		if f == nil || f.Reason == string(v1beta1.ResultPartly) {
			works++
		}
		if f != nil {
			c.wait(*f)
			continue
		}
		if r.Result == v1beta1.ResultReached {
			reached++
		}
		if r.Reason != "" {
			c.wait(limitOf(svc, h.Addr, r))
		}
	}
	if announced > 0 && announced == len(held) && (!c.unread || len(held.From(service.OnNode)) == len(held)) {
		c.Services.Announced++
		c.reached[name] = reached == len(held)
	}
	if reached > 0 && reached == len(held) {
		c.Services.Reached++
	}
	if works == 0 && len(c.waiting) > before {
		c.down[name] = true
	}
}

// wait records why a Service does not work.
func (c *counter) wait(f Finding) {
	if f.Remedy == "" { // the message has it
		f.Remedy = "heraldctl explain service " + f.Service()
	}
	c.waiting = append(c.waiting, f)
}

// addresses returns the addresses of a Service, and records why it lacks some.
func (c *counter) addresses(svc *corev1.Service) service.Addresses {
	switch allocated := service.Condition(svc); {
	case c.observes:
		held := service.AddressesOf(svc)
		if len(held) > 0 {
			c.Services.Addressed++
		}
		return held
	case allocated == nil:
		p := problem.NotConsidered
		c.wait(found(p, serviceObject(svc), p.Meaning).since(svc.CreationTimestamp.Time))
	case allocated.Reason == string(ipam.WaitingForDHCP) && lacksLease(svc): // see leaseFinding
	case allocated.Status != metav1.ConditionTrue:
		f := found(problem.Unassigned.Of(allocated.Reason), serviceObject(svc), allocated.Message)
		f.pool, f.cause.subject = requestedPool(svc), svc.Annotations[service.AnnotationAddressPool]
		if f.cause.subject != "" && f.Reason == string(ipam.PoolExhausted) {
			f.cause.problem = problem.PoolUnavailable.Of(f.Reason)
		}
		c.wait(f.since(allocated.LastTransitionTime.Time))
	default:
		c.Services.Addressed++
	}
	return service.AddressesOf(svc).Assigned()
}

// leaseFinding returns why the DHCP server does not grant or renew the lease of a Service. It is an error only if the
// Service has no address.
func leaseFinding(svc *corev1.Service) Finding {
	leased := service.Leased(svc)
	p := problem.NotLeased.Of(leased.Reason)
	if len(service.AddressesOf(svc).Assigned()) == 0 {
		p.Severity, p.Affects = problem.Error, problem.TheService
	}
	f := found(p, serviceObject(svc), leased.Message)
	start, _, _ := strings.Cut(p.Remedy, problem.Pool)
	if message, rest, has := strings.Cut(leased.Message, ": "+start); has && start != "" { // with the name of the pool
		f.Message, f.Remedy, f.cause.subject = message, start+rest, rest
	}
	return f.since(leased.LastTransitionTime.Time)
}

func lacksLease(svc *corev1.Service) bool {
	c := service.Leased(svc)
	return c != nil && c.Status == metav1.ConditionFalse
}

// unannounced returns why an address is not announced, or nil if it is. If the controllers only observe, it is enough
// that a node would announce it.
func (c *counter) unannounced(svc *corev1.Service, h service.Held) *Finding {
	if c.unread || h.Origin == service.OnNode {
		return nil
	}
	o := serviceObject(svc)
	because := func(p problem.Problem, why string) Finding {
		f := found(p, o, h.Addr.String()+" is not announced: "+why)
		f.address, f.pool, f.summary = h.Addr.String(), h.Pool, why
		return f
	}
	f := because(problem.NotAnnounced, cmp.Or(c.former[holding{o.key(), h.Addr}], "no speaker reports why"))
	for _, a := range c.byService[o.key()] {
		switch {
		case a.source.Addr != h.Addr:
		case a.Role == v1beta1.RoleNone:
			f = because(problem.Unannounced.Of(a.Reason), a.Message).since(a.Since)
			f.cause.subject, f.summary = c.inCommon(f, h.Pool)
		case a.observed() && !c.observes:
			why := "the speaker of node " + a.Node + " runs with --observe"
			f = because(problem.Unannounced.Of(service.ReasonObserving), why)
		case !a.withoutSession():
			return nil
		case f.Reason != service.ReasonNoSession || !c.lastSession[a.Node].Before(f.Since): // the last node to lose one
			why := "node " + a.Node + " has no established BGP session"
			f = because(problem.Unannounced.Of(service.ReasonNoSession), why)
			f.node, f.Since = a.Node, c.lastSession[a.Node]
		}
	}
	f = c.blame(f)
	if h.Addr.Is4() && lacksLease(svc) && service.Leased(svc).Reason == string(v1beta1.LeaseSubnetLost) {
		lost := leaseFinding(svc)
		f.cause, f.Remedy = lost.cause, lost.Remedy
	}
	return &f
}

// inCommon returns the subject and the summary that the finding about an address of a pool shares with others. The
// speakers' messages name the Service.
func (c *counter) inCommon(f Finding, pool string) (subject, summary string) {
	accepted := func(p Pool) bool { return p.Name == pool && p.accepted }
	switch {
	case f.Reason == v1beta1.ReasonNoEndpoints:
		return "", f.problem.Meaning
	case f.Reason == v1beta1.ReasonNoAdvertisement && slices.ContainsFunc(c.Pools, accepted):
		return pool, "no advertisement selects pool " + pool
	}
	return pool, f.summary
}

// unreached returns why clients do not reach an address that is announced, or nil if nothing speaks against it.
func (c *counter) unreached(svc *corev1.Service, addr netip.Addr, r reports.Reach) *Finding {
	o := serviceObject(svc)
	if service.AdmitsNobody(svc) {
		p := problem.Unreached.Of(service.ReasonNoClients)
		f := found(p, o, p.Meaning)
		return &f
	}
	if len(r.Failed) == 0 || c.observes {
		return nil
	}
	f := found(problem.Unreached.Of(string(r.Result)), o, r.Describe(addr.String())).since(r.Since)
	f.address = addr.String()
	all := keep(c.byService[o.key()], func(a Announcement) bool { return a.source.Addr == addr })
	if why := whyUnreached(r, all); why != "" {
		f.Message += ": " + why
		f.Remedy, f.cause.subject, f.summary = "", why, why
	}
	for _, a := range all {
		if p, is := c.brokenNode(a.Node); is && a.ownsL2() {
			f.cause = cause{problem: p}
		}
	}
	return &f
}

// limitOf returns the note about an address that was tried without a fault, but with a reason.
func limitOf(svc *corev1.Service, addr netip.Addr, r reports.Reach) Finding {
	f := found(problem.Limits.Of(string(r.Reason)), serviceObject(svc), r.Describe(addr.String()))
	return f.since(r.Since)
}

// whyUnreached returns why clients do not reach an address that has these announcements, and what to do. It is empty if
// that is unknown.
func whyUnreached(r reports.Reach, all []Announcement) string {
	var sources []reports.Announcement
	for _, a := range all {
		sources = append(sources, a.source)
	}
	return r.Why(sources)
}

// brokenNode returns a problem of a node because of which connections to its addresses can fail.
func (c *counter) brokenNode(node string) (p problem.Problem, is bool) {
	for _, sp := range c.Speakers {
		if sp.Node != node {
			continue
		}
		if sp.ServicePath == metav1.ConditionFalse {
			return problem.ServicePathDown, true
		}
		for _, f := range sp.measured {
			// Probes come from the node's own link, so a fault of its routes does not explain them.
			if f.problem.Check == problem.CheckPackets && f.problem.Affects == problem.Announced {
				return f.problem, true
			}
		}
	}
	return p, false
}

// blame returns a function that sets the cause of an address without an announcement, if that is a router or a dead node.
func (st *Status) blame(s *Snapshot) func(Finding) Finding {
	routers, dead := map[string]cause{}, deadSince(s)
	for _, p := range st.peers {
		if _, known := routers[p.Node]; !known && !p.Up() && p.State != "Disabled" {
			routers[p.Node] = p.cause()
		}
	}
	lost := map[[2]string]time.Time{} // by Service and address: when their last owner died
	for _, a := range s.reported().former {
		if at := dead[a.Node]; !at.IsZero() {
			lost[[2]string{a.Service, a.Address}] = at
		}
	}
	return func(f Finding) Finding {
		at := lost[[2]string{f.Service(), f.address}]
		followsDeath := !at.IsZero() && (f.Since.IsZero() || f.Since.Sub(at).Abs() < deathNoticed)
		switch {
		case f.Reason == service.ReasonNoSession:
			f.cause = cmp.Or(routers[f.node], f.cause)
		case f.Reason == v1beta1.ReasonAddressConflict:
			f.cause = cause{problem.AddressConflict, f.address}
		case followsDeath && f.Reason != v1beta1.ReasonNoAdvertisement:
			f.cause = deadNodes
		}
		return f
	}
}

// deathNoticed is the time within which speakers report that nobody announces the addresses of a dead node. It includes the difference of clocks.
const deathNoticed = 2 * time.Minute

// lastSessions returns when each node lost its last BGP session.
func (st *Status) lastSessions() map[string]time.Time {
	lost := map[string]time.Time{}
	for _, p := range st.peers {
		if !p.Up() && p.State != "Disabled" && p.Since.After(lost[p.Node]) {
			lost[p.Node] = p.Since.Time
		}
	}
	return lost
}
