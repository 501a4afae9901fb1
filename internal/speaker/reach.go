package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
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
	Change(wish map[reach.Key]reach.Attempt, ended []reach.Key, askPause time.Duration)
	Report(reach.Key) reach.Report
	TakeChanged() []reach.Key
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

	paths    map[string][]path // by owner, in the order of its interfaces
	routed   map[string]bool   // groups of addresses that this node tries through a router
	request  test
	wish     map[netip.Addr][]attempt // what the driver tries for Services; nil until the first update
	newcomer []attempt                // what it tries for nodes, see newcomers
	served   []string                 // see network.Health.Reached
}

// attempt is how an address is tried for a Service.
type attempt struct {
	key reach.Key
	how reach.Attempt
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
	all := r.updateRequest(c.Nodes, c.now) || r.wish == nil || c.sessions
	if c.ring || c.Nodes != nil || c.Config != nil || c.links || all {
		all = r.updatePaths() || all || c.Nodes != nil && len(r.state.OnNodes) > 0
	}
	addrs := slices.Collect(maps.Keys(c.announced))
	if all {
		addrs = r.allAddresses()
	}
	changed := r.updateWish(addrs)
	if r.stale {
		for _, key := range r.driver.TakeChanged() {
			changed = append(changed, key.Addr)
		}
	}
	r.stale = false
	switch {
	case r.reporter == nil:
	case all:
		r.reporter.SetAttempts(slices.Concat(slices.Collect(maps.Values(r.results(addrs)))...))
	case len(changed) > 0:
		r.reporter.ChangeAttempts(r.results(changed))
	}
	return r.request.until
}

// allAddresses returns the addresses that this node tries, or may have to.
func (r *reachPart) allAddresses() []netip.Addr {
	addrs := slices.AppendSeq(slices.Collect(maps.Keys(r.state.Holders)), maps.Keys(r.state.OnNodes))
	for addr := range r.wish {
		if len(r.state.Holders[addr])+len(r.state.OnNodes[addr]) == 0 {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// updateWish updates the attempts at some addresses, and those for newcomers. It returns the addresses whose report may change.
func (r *reachPart) updateWish(addrs []netip.Addr) (changed []netip.Addr) {
	if r.wish == nil {
		r.wish = map[netip.Addr][]attempt{}
	}
	begun, ended := map[reach.Key]reach.Attempt{}, []reach.Key(nil)
	differ := func(before, next []attempt) bool {
		if slices.Equal(before, next) {
			return false
		}
		for _, a := range next {
			begun[a.key] = a.how
		}
		for _, a := range before {
			if _, stays := begun[a.key]; !stays {
				ended = append(ended, a.key)
			}
		}
		return true
	}
	for _, addr := range addrs {
		next := r.attempts(addr)
		if differ(r.wish[addr], next) || r.request.addrs[addr] { // a request is also answered with what cannot be tried
			changed = append(changed, addr)
		}
		if r.wish[addr] = next; len(next) == 0 {
			delete(r.wish, addr)
		}
	}
	before := r.newcomer
	r.newcomer = r.newcomers()
	if differ(before, r.newcomer); len(begun)+len(ended) > 0 {
		r.driver.Change(begun, ended, max(minAskPause, time.Duration(len(r.state.Members))*askShare))
	}
	return changed
}

const (
	// minAskPause is the minimum time between two requests of this node that go to all hosts on a link.
	minAskPause = 2 * time.Second
	// askShare is the same for all nodes together.
	askShare = 200 * time.Millisecond
)

// newcomers returns an attempt for each node that has just started, and that other nodes are to reach before it takes part. The
// address is tried there although another node announces it. Such attempts have no Service in the API.
func (r *reachPart) newcomers() (wish []attempt) {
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
		wish = append(wish, attempt{key, reach.Attempt{Interface: p.own.Name, Source: source, Via: p.theirs.MAC, Ports: ports}})
		if r.driver.Report(key).Verdict == v1beta1.ResultReached {
			r.served = append(r.served, name)
		}
	}
	return wish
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

// attempts returns how this node tries an address for each of its Services.
func (r *reachPart) attempts(addr netip.Addr) (wish []attempt) {
	requested := r.request.addrs[addr]
	if !requested && !r.mayWitness(addr) {
		return nil
	}
	w, skipped := r.wayTo(addr)
	if skipped != "" || !w.witness && !requested {
		return nil
	}
	if requested {
		w.Request = r.request.id
	}
	for _, key := range w.services {
		a := w.Attempt
		a.Expected = a.Absent != "" && r.state.Services[key].Checks == cluster.ChecksPass
		if a.Ports = r.portsOf(key, a.Source); a.Ports.Any() || a.Ask {
			wish = append(wish, attempt{reach.Key{Service: key, Addr: addr}, a})
		}
	}
	return wish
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

// results returns the attempts at some addresses for the API. Those without a verdict yet have no Result.
func (r *reachPart) results(addrs []netip.Addr) map[netip.Addr][]v1beta1.Attempt {
	out := map[netip.Addr][]v1beta1.Attempt{}
	for _, addr := range addrs {
		out[addr] = r.resultsAt(addr)
	}
	return out
}

func (r *reachPart) resultsAt(addr netip.Addr) (out []v1beta1.Attempt) {
	for _, a := range r.wish[addr] {
		out = append(out, reportedAttempt(a.key, a.how, r.driver.Report(a.key)))
	}
	if !r.request.addrs[addr] {
		return out
	}
	for _, service := range slices.Concat(r.state.Holders[addr], r.state.OnNodes[addr]) {
		key := reach.Key{Service: service, Addr: addr}
		if !slices.ContainsFunc(r.wish[addr], func(a attempt) bool { return a.key == key }) {
			skipped := reach.Report{Verdict: v1beta1.ResultSkipped, Reason: r.whySkipped(key)}
			out = append(out, reportedAttempt(key, reach.Attempt{Request: r.request.id}, skipped))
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
