package reach

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/service"
)

// Key identifies what is tried: an address for a Service.
type Key struct {
	Service types.NamespacedName
	Addr    netip.Addr
}

// Attempt is how an address is tried.
type Attempt struct {
	Interface string
	Source    netip.Addr   // of this node on the interface
	Subnet    netip.Prefix // of the clients for which the attempt stands
	Via       network.MAC  // see Target; zero if packets go to Router
	Router    netip.Addr
	Ports     Ports
	Steered   bool // see Target
	// Ask: clients on the link ask for the address by ARP or NDP.
	Ask bool
	// Absent is the owner of the address while its speaker is away. If the address was reached until then, it is tried in each
	// round, because nobody else would notice that the node has stopped.
	Absent string
	// Expected: it counts as reached if this node has no verdict of its own.
	Expected bool
	// Request is that of a user who waits for the result, if there is one. The address is then tried at once, and earlier results do not count.
	Request string
}

// Report is the verdict on an address, and when it began.
type Report struct {
	Verdict Verdict
	Reason  v1beta1.AttemptReason
	Port    uint16 // to which the verdict applies; 0 if none was tried
	Began   time.Time
}

const (
	// settling is how long an address that is new or has moved is left alone. Meanwhile, hosts learn where it is, and service proxies its pods.
	settling = 2 * time.Second
	// perSecond limits the attempts of this node, whose interval then grows with their number: 2,000 addresses take 200 s.
	perSecond = 10
)

// Prober repeats attempts and judges them.
type Prober struct {
	logger  log.Logger
	changed chan struct{}
	wake    chan struct{}
	network Network

	mu       sync.Mutex
	subjects map[Key]*subject
	absent   map[Key]*subject // those of them whose owner is absent
	news     map[Key]struct{} // see TakeChanged
	askPause time.Duration
	asked    time.Time // when the last request was sent to all hosts

	// Used by Run only.
	routers map[netip.Addr]router
	failure string // the last logged error
}

// router is a router whose MAC this node has asked for.
type router struct {
	mac network.MAC
	at  time.Time
}

// routerTTL is how long the MAC of a router is used. Redundant routers can swap their addresses.
const routerTTL = 30 * time.Second

// NewProber returns a Prober that tries nothing yet.
func NewProber(n Network, logger log.Logger) *Prober {
	return &Prober{network: n, logger: logger, changed: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		subjects: map[Key]*subject{}, absent: map[Key]*subject{}, news: map[Key]struct{}{}, routers: map[netip.Addr]router{}}
}

// Changed receives a value when TakeChanged or Stopped may return something new.
func (p *Prober) Changed() <-chan struct{} { return p.changed }

// Change adds or replaces some attempts, and ends others. Each ARP or NDP request goes to all hosts on a link; askPause is the minimum
// time between two of them.
func (p *Prober) Change(wish map[Key]Attempt, ended []Key, askPause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.askPause = askPause
	for _, k := range ended {
		delete(p.subjects, k)
		delete(p.absent, k)
		delete(p.news, k)
	}
	now := time.Now()
	soon := now.Add(settling)
	for k, a := range wish {
		s := p.subjects[k]
		if s == nil || a.Interface != s.Interface || a.Router != s.Router { // a verdict counts only for its way
			s = &subject{}
			p.subjects[k] = s
		}
		if delete(p.absent, k); a.Absent != "" {
			p.absent[k] = s
		}
		if a.Request != "" && a.Request != s.Request {
			*s = subject{Attempt: a}
			s.connected.next, s.found.next = now, now
		}
		if s.Attempt != a { // the verdict remains until the next one, because most moves change nothing for clients
			wasReached := good(s.connected.verdict) || s.connected.verdict == Unknown && a.Expected
			s.guarded = a.Absent != "" && (s.guarded && s.Absent == a.Absent || wasReached)
			if s.Ask = a.Ask; s.Attempt != a { // Ask alone changes when this node stops standing in, because of these failures
				s.unanswered = 0
			}
			s.Attempt, s.connected.next, s.found.next, s.answering = a, soon, soon, 0
			if s.guarded {
				s.connected.next = now
			}
		}
	}
	idle.Notify(p.wake)
}

// Report returns the verdict on an address, or the zero Report if it was not tried often enough.
func (p *Prober) Report(k Key) Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.subjects[k]; s != nil && s.report().Verdict != Unknown {
		return s.report()
	}
	return Report{}
}

// TakeChanged returns for which keys attempts have changed the Report since the last call.
func (p *Prober) TakeChanged() []Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	keys := slices.Collect(maps.Keys(p.news))
	p.news = map[Key]struct{}{}
	return keys
}

// Run tries the addresses until ctx is done.
func (p *Prober) Run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var earliest time.Time // of the next round, so that there are at most perSecond attempts
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
			earliest = time.Now().Add(time.Second)
			p.round(time.Now())
		}
		if next, ok := p.next(); ok {
			timer.Reset(max(time.Until(next), time.Until(earliest)))
		}
	}
}

// next returns when the next attempt is due. ok is false if there is nothing to try.
func (p *Prober) next() (next time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sooner := func(at time.Time) {
		if !ok || at.Before(next) {
			next, ok = at, true
		}
	}
	for _, s := range p.subjects {
		if s.Ports.Any() {
			sooner(s.connected.next)
		}
		if s.Ask {
			sooner(p.nextQuestion(s))
		}
	}
	return next, ok
}

// nextQuestion returns when the next ARP or NDP request for a subject is due.
func (p *Prober) nextQuestion(s *subject) time.Time {
	if rested := p.asked.Add(p.askPause); rested.After(s.found.next) && !s.awaited(&s.found) {
		return rested
	}
	return s.found.next
}

// link is an interface and an address family.
type link struct {
	name string
	v4   bool
}

// trial is an attempt to connect to an address.
type trial struct {
	Key
	Target
	router netip.Addr // has the MAC to which packets go; invalid if Target contains it
	ports  Ports
}

// round tries the addresses that are due.
func (p *Prober) round(now time.Time) {
	p.mu.Lock()
	trials, addrs := p.connectionsDue(now), p.questionsDue(now)
	p.mu.Unlock()
	p.log(errors.Join(p.tryConnections(trials, now), p.askAll(addrs)))
}

// mostUrgent returns at most perSecond of the subjects that are due. Those for which a user waits come first, and guarded
// ones. Among these, doubts are resolved before other addresses begin, so that results arrive steadily. Among the
// others, namespaces take turns: addresses that fail are due again and again.
func (p *Prober) mostUrgent(due []Key, of func(*subject) *history) []Key {
	rank := func(s *subject) int {
		if !s.awaited(of(s)) && !s.guarded {
			return 0
		}
		return 1 + of(s).contradicted
	}
	slices.SortFunc(due, func(i, j Key) int {
		x, y := p.subjects[i], p.subjects[j]
		return cmp.Or(cmp.Compare(rank(y), rank(x)), of(x).next.Compare(of(y).next), i.Addr.Compare(j.Addr))
	})
	if urgent := slices.IndexFunc(due, func(k Key) bool { return rank(p.subjects[k]) == 0 }); urgent >= 0 {
		copy(due[urgent:], service.InTurns(due[urgent:], func(k Key) string { return k.Service.Namespace }))
	}
	return due[:min(len(due), perSecond)]
}

// connectionsDue returns the connections to try now. Those that are due within a second are tried too, so that this
// process wakes up rarely.
func (p *Prober) connectionsDue(now time.Time) map[link][]trial {
	var due []Key
	for k, s := range p.subjects {
		if s.Ports.Any() && s.connected.next.Before(now.Add(time.Second)) {
			due = append(due, k)
		}
	}
	out := map[link][]trial{}
	for _, k := range p.mostUrgent(due, connections) {
		s := p.subjects[k]
		on := link{s.Interface, k.Addr.Is4()}
		target := Target{Source: s.Source, Via: s.Via, Addr: k.Addr, Port: cmp.Or(s.answering, s.Ports.TCP[0]),
			Flows: s.connected.flows(), Steered: s.Steered, Routed: s.Router.IsValid()}
		out[on] = append(out[on], trial{k, target, s.Router, s.Ports})
	}
	return out
}

// questionsDue returns the addresses to ask for, with their interfaces: the one that has waited longest, and those for which users wait.
func (p *Prober) questionsDue(now time.Time) map[Key]string {
	var due []Key
	for k, s := range p.subjects {
		if s.Ask && !p.nextQuestion(s).After(now) {
			due = append(due, k)
		}
	}
	out := map[Key]string{}
	for _, k := range p.mostUrgent(due, questions) {
		if s := p.subjects[k]; len(out) == 0 || s.awaited(&s.found) {
			out[k], p.asked = s.Interface, now
		}
	}
	return out
}

func (p *Prober) tryConnections(trials map[link][]trial, began time.Time) (err error) {
	for on, all := range trials {
		targets := make([]Target, len(all))
		for i, t := range all {
			if targets[i] = t.Target; t.router.IsValid() {
				targets[i].Via = p.macOf(on.name, t.router, began)
			}
		}
		results, failed := p.connectAll(on.name, targets)
		if failed == nil {
			failed = p.tryOtherPorts(on.name, all, targets, results)
		}
		for i, t := range all {
			p.update(t.Key, connections, func(s *subject, now time.Time) {
				if results == nil {
					s.connected.add(Unknown, now) // else it would stay due, and keep others waiting
					return
				}
				s.addConnections(targets[i].Port, results[i], now)
				s.guard(results[i], began, now)
			})
		}
		err = errors.Join(err, failed)
	}
	return err
}

// connectAll tries targets. If steering gives all flows of one to this node, as with session affinity, they show nothing. Then the
// owner has to serve them itself.
func (p *Prober) connectAll(link string, targets []Target) ([]Result, error) {
	results, err := p.network.Connect(link, targets)
	var again []Target
	var at []int
	for i, r := range results {
		if t := targets[i]; t.Steered && r == (Result{}) {
			t.Steered = false
			again, at = append(again, t), append(at, i)
		}
	}
	if len(again) == 0 {
		return results, err
	}
	direct, err := p.network.Connect(link, again)
	for i, r := range direct {
		results[at[i]] = r
	}
	return results, err
}

// askAll sends ARP or NDP requests, all at the same time.
func (p *Prober) askAll(addrs map[Key]string) error {
	failures := make(chan error, len(addrs))
	for k, where := range addrs {
		go func() {
			mac, err := p.network.Ask(where, k.Addr)
			verdict := v1beta1.ResultFound
			switch {
			case err != nil:
				verdict = Unknown
			case mac == network.MAC{}:
				verdict = v1beta1.ResultNotFound
			}
			p.update(k, questions, func(s *subject, now time.Time) { s.found.add(verdict, now) })
			failures <- err
		}()
	}
	var err error
	for range addrs {
		err = errors.Join(err, <-failures)
	}
	return err
}

// macOf returns the MAC of a router, or the zero MAC if it does not answer. Frames to nobody are like connections without an answer.
func (p *Prober) macOf(link string, addr netip.Addr, now time.Time) network.MAC {
	r := p.routers[addr]
	if now.Sub(r.at) >= routerTTL {
		mac, err := p.network.Ask(link, addr)
		p.log(err)
		r = router{mac, now}
		p.routers[addr] = r
	}
	return r.mac
}

// update calls add, which adds an attempt to a history of a subject.
func (p *Prober) update(k Key, of func(*subject) *history, add func(s *subject, now time.Time)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.subjects[k]
	if s == nil {
		return // meanwhile it is no longer to be tried
	}
	h, now, before := of(s), time.Now(), s.report()
	if add(s, now); s.report() != before || s.unanswered == toStop {
		p.news[k] = struct{}{}
		idle.Notify(p.changed)
	}
	if h == &s.connected && s.inconclusive() && h.contradicted == 0 {
		h.next = now.Add(usual) // nothing is known to need mending
	}
	if crowded := time.Duration(len(p.subjects)) * time.Second / perSecond; h.next.Sub(now) == usual && crowded > usual {
		h.next = now.Add(crowded)
	}
}

// log logs an error unless it is the last one again.
func (p *Prober) log(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if text != p.failure && text != "" {
		level.Warn(p.logger).Log("msg", "cannot check whether addresses are reachable", "err", err)
	}
	p.failure = text
}
