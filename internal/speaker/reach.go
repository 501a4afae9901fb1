package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/reach"
)

// Reach is the driver that tries addresses of other nodes as a client would; *reach.Prober is one.
type Reach interface {
	Set(wish map[reach.Key]reach.Attempt, askPause time.Duration)
	Reports() map[reach.Key]reach.Report
	Stopped() map[string][]netip.Addr
	Changed() <-chan struct{}
}

// TryAddresses makes the loop try addresses of other nodes, and report the results. It must be called before Run.
func (l *Loop) TryAddresses(r Reach) { partOf[*reachPart](l).driver = r }

// reachPart selects which addresses this node tries. Each node has witnesses, which try all addresses that it owns or has.
// Those that are announced by BGP alone have no owner; the witnesses of each group of them send their packets to a
// router, which selects a node.
type reachPart struct {
	basePart
	driver Reach // nil if nothing is tried
	stale  bool  // the driver may have new reports

	paths   map[string][]path // by owner, in the order of its interfaces
	routed  map[string]bool   // groups of addresses that this node tries through a router
	request test
	wish    map[reach.Key]reach.Attempt
	number  map[netip.Addr]int // of the attempts in wish
	served  []string           // see network.Health.Reached
}

// test is a request of a user to try addresses, see [owner.AnnotationTest].
type test struct {
	value string
	id    string // "" if there is none
	until time.Time
	addrs map[netip.Addr]bool
}

// updateRequest reads the node's annotation, and reports whether another request is in force.
func (r *reachPart) updateRequest(nodes map[string]cluster.Node, now time.Time) (changed bool) {
	value := r.request.value
	if nodes != nil {
		value = nodes[r.node].Annotations[owner.AnnotationTest]
	}
	if value == r.request.value {
		if r.request.id == "" || now.Before(r.request.until) {
			return false
		}
		r.request = test{value: value}
		return true
	}
	r.request = test{value: value}
	m, err := owner.ParseMove(value)
	if err != nil || !now.Before(m.Until) || m.Until.Sub(now) > owner.LongestMove {
		return true // users see that no result arrives
	}
	_, r.request.id, _ = strings.Cut(value, owner.MoveUntil)
	r.request.until, r.request.addrs = m.Until, map[netip.Addr]bool{}
	for _, addr := range m.Addrs {
		r.request.addrs[addr] = true
	}
	return true
}

func (r *reachPart) wakeup() (<-chan struct{}, func()) {
	if r.driver == nil {
		return nil, nil
	}
	return r.driver.Changed(), func() { r.stale = true }
}

// read publishes which absent owners have stopped serving.
func (r *reachPart) read(*changes) {
	if !r.stale && len(r.published.stopped) == 0 {
		return
	}
	r.published.stopped = r.driver.Stopped()
}

func (r *reachPart) addHealth(h *network.Health) { h.Reached = r.served }

func (r *reachPart) update(c *changes) time.Time {
	if r.driver == nil || !c.joined {
		return time.Time{}
	}
	maps.Copy(c.announced, c.onNodes) // no part follows
	addrs := slices.Collect(maps.Keys(c.announced))
	all := r.updateRequest(c.Nodes, c.now) || r.wish == nil || c.sessions
	r.stale = r.stale || all // a request is also answered with what cannot be tried
	if c.ring || c.Nodes != nil || c.Config != nil || c.links || all {
		all = r.updatePaths() || all || c.Nodes != nil && len(r.state.OnNodes) > 0
	}
	if all {
		addrs = slices.AppendSeq(slices.Collect(maps.Keys(r.state.Holders)), maps.Keys(r.state.OnNodes))
	}
	next := map[reach.Key]reach.Attempt{}
	for _, addr := range addrs {
		r.attempts(addr, next)
	}
	sameNumber := len(next) == r.numberAt(c.announced)
	r.newcomers(next)
	if all {
		r.setWish(next)
	} else if !sameNumber || !r.hasAll(next) { // else the step costs nothing for the other addresses
		wish := maps.Clone(r.wish)
		maps.DeleteFunc(wish, func(key reach.Key, _ reach.Attempt) bool { _, again := c.announced[key.Addr]; return again })
		maps.Copy(wish, next)
		r.setWish(wish)
	}
	if r.stale && r.reporter != nil {
		r.reporter.SetAttempts(r.results())
	}
	r.stale = false
	return r.request.until
}

// numberAt returns how many attempts the driver has for some addresses.
func (r *reachPart) numberAt(addrs map[netip.Addr]struct{}) (n int) {
	for addr := range addrs {
		n += r.number[addr]
	}
	return n
}

// hasAll reports whether the driver has these attempts already.
func (r *reachPart) hasAll(attempts map[reach.Key]reach.Attempt) bool {
	for key, a := range attempts {
		if r.wish[key] != a {
			return false
		}
	}
	return true
}

// setWish replaces all attempts of the driver.
func (r *reachPart) setWish(wish map[reach.Key]reach.Attempt) {
	if r.wish != nil && maps.Equal(r.wish, wish) {
		return
	}
	r.wish, r.number, r.stale = wish, map[netip.Addr]int{}, true
	for key := range wish {
		r.number[key.Addr]++
	}
	r.driver.Set(wish, max(minAskPause, time.Duration(len(r.state.Members))*askShare))
}

const (
	// minAskPause is the minimum time between two requests of this node that go to all hosts on a link.
	minAskPause = 2 * time.Second
	// askShare is the same for all nodes together.
	askShare = 200 * time.Millisecond
)

// newcomers adds an address of each node that has just started, and that other nodes are to reach before it takes part. It is tried there although
// another node announces it. Such attempts have no Service in the API.
func (r *reachPart) newcomers(wish map[reach.Key]reach.Attempt) {
	reports := sync.OnceValue(r.driver.Reports)
	r.served = nil
	for _, name := range slices.Sorted(maps.Keys(r.paths)) {
		health := r.state.Members[name].Health
		first := slices.IndexFunc(r.paths[name], func(p path) bool { return p.witness })
		if first < 0 || !health.ServicePathDown || health.Draining {
			continue
		}
		p := r.paths[name][first] // any link shows whether its service proxy works
		addr, ports := r.servedBy(name, p.own)
		if !ports.Any() {
			continue
		}
		key := reach.Key{Service: types.NamespacedName{Name: name}, Addr: addr}
		source := p.own.Address(addr.Is4())
		wish[key] = reach.Attempt{Interface: p.own.Name, Source: source, Via: p.theirs.MAC, Ports: ports}
		if reports()[key].Verdict == v1beta1.ResultReached {
			r.served = append(r.served, name)
		}
	}
}

// servedBy returns an address with a TCP port that a node serves if packets reach it.
func (r *reachPart) servedBy(node string, own network.Interface) (addr netip.Addr, ports reach.Ports) {
	for candidate, holders := range r.state.Holders {
		source := own.Address(candidate.Is4())
		if !source.IsValid() || ports.Any() && addr.Less(candidate) {
			continue
		}
		served, _ := r.state.Divide(node, candidate, holders)
		for _, key := range served {
			if p := r.portsOf(key, source); p.Any() {
				addr, ports = candidate, p
				break
			}
		}
	}
	return addr, ports
}

// portsOf returns the ports of a Service that are tried from an address of this node.
func (r *reachPart) portsOf(key types.NamespacedName, source netip.Addr) reach.Ports {
	svc := r.state.Services[key]
	return reach.PortsOf(svc.PortsFor(source), len(svc.Ports))
}

// attempts adds how this node tries an address for each of its Services.
func (r *reachPart) attempts(addr netip.Addr, wish map[reach.Key]reach.Attempt) {
	requested := r.request.addrs[addr]
	if !requested && !r.mayWitness(addr) {
		return
	}
	w, skipped := r.wayTo(addr)
	if skipped != "" || !w.witness && !requested {
		return
	}
	if requested {
		w.Request = r.request.id
	}
	for _, key := range w.services {
		a := w.Attempt
		a.Expected = a.Absent != "" && r.state.Services[key].Checks == cluster.ChecksPass
		if a.Ports = r.portsOf(key, a.Source); a.Ports.Any() || a.Ask {
			wish[reach.Key{Service: key, Addr: addr}] = a
		}
	}
}

// whySkipped returns why this node does not try an address for a Service, although a user asks for it.
func (r *reachPart) whySkipped(key reach.Key) v1beta1.AttemptReason {
	w, skipped := r.wayTo(key.Addr)
	switch {
	case skipped != "":
		return skipped
	case !slices.Contains(w.services, key.Service):
		return v1beta1.AttemptNotAnnounced
	}
	return v1beta1.AttemptNoPort
}

// results returns all attempts for the API. Those without a verdict yet have no Result.
func (r *reachPart) results() (out []v1beta1.Attempt) {
	reports := r.driver.Reports()
	for key, a := range r.wish {
		if key.Service.Namespace != "" { // else see newcomers
			out = append(out, reportedAttempt(key, a, reports[key]))
		}
	}
	for addr := range r.request.addrs {
		for _, service := range slices.Concat(r.state.Holders[addr], r.state.OnNodes[addr]) {
			if key := (reach.Key{Service: service, Addr: addr}); r.wish[key] == (reach.Attempt{}) {
				skipped := reach.Report{Verdict: v1beta1.ResultSkipped, Reason: r.whySkipped(key)}
				out = append(out, reportedAttempt(key, reach.Attempt{Request: r.request.id}, skipped))
			}
		}
	}
	return out
}

// reportedAttempt returns an attempt as the API shows it.
func reportedAttempt(key reach.Key, a reach.Attempt, report reach.Report) v1beta1.Attempt {
	out := v1beta1.Attempt{
		Namespace: key.Service.Namespace, Name: key.Service.Name, Address: key.Addr.String(), Port: int32(report.Port),
		Result: report.Verdict, Reason: report.Reason, Since: metav1.NewMicroTime(report.Began), Request: a.Request,
	}
	if a.Subnet.IsValid() {
		out.Subnet = a.Subnet.String()
	}
	if a.Router.IsValid() {
		out.Router = a.Router.String()
	}
	return out
}
