package owner

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
)

// The times of package layer2.
const (
	simProbes        = 3 // before an address is used
	simQuestions     = 2 // before it is free for whoever asks because the ring lost its owner
	simProbeInterval = 100 * time.Millisecond
	simSuspectAsks   = 5 // before a suspect is silent
	simSuspectPause  = 12 * time.Millisecond
	simAskSoon       = 400 * time.Millisecond // for what another node has just got; who has it may be settled otherwise
	simAskAgain      = time.Second            // for what another node has
	simRemind        = time.Second            // from the return of a member to the reminder and its probe
	simHoldInterval  = 10 * time.Second       // for what a stranger has
	simQuiet         = 150 * time.Millisecond
	simSilence       = 525 * time.Millisecond // from the last sign of life
	simOverslept     = 500 * time.Millisecond
	simLateProbe     = 500 * time.Millisecond // after an address was taken over without asking
)

// simNetwork is a network of nodes. It can be partitioned, and there are other hosts in each part.
type simNetwork struct {
	off   bool // its switch
	since time.Duration
	whole bool // until then all nodes heard each other, for a while
}

// simPort is the connection of a node to a network.
type simPort struct {
	carrier bool          // this the node notices by itself
	cut     bool          // nothing gets through all the same
	island  int           // it reaches those on the same one
	since   time.Duration // when one of these changed last
}

func (w *simNetwork) works(p *simPort) bool { return !w.off && p.carrier && !p.cut }

func (w *simNetwork) joins(p, o *simPort) bool {
	return w.works(p) && w.works(o) && p.island == o.island
}

// simDriver simulates package layer2 on a node.
type simDriver struct {
	n         *simNode
	uses      map[netip.Addr]*simUse
	questions map[netip.Addr]*simQuestion
	suspects  map[network.Neighbor]*int // how many requests each has not answered; negative after an answer
	minority  bool
	silent    bool
	met       bool          // somebody was heard there once
	hearing   bool          // somebody is there to be heard
	since     time.Duration // when that changed
	last      time.Duration // when somebody was heard last, before it changed
	held      map[netip.Addr]struct{}
}

// simUse is an address for which the driver is to answer.
type simUse struct {
	place   string // the node whose MAC it tells
	answers bool   // else it asks whether somebody has it
	heldBy  string // who does; a node or the stranger
	turn    int    // outdates what was begun before
}

// simQuestion is a question of the planner.
type simQuestion struct {
	network.Question
	network.Answer
}

const simStranger = "a stranger"

func newSimDriver(n *simNode) *simDriver {
	return &simDriver{n: n, uses: map[netip.Addr]*simUse{}, questions: map[netip.Addr]*simQuestion{}, held: map[netip.Addr]struct{}{}}
}

// apply carries out a Plan.
func (d *simDriver) apply(c Change) {
	addr := c.New.Addr
	if !c.New.AnsweredBy(d.n.name) {
		delete(d.uses, addr)
		d.tellHeld()
		return
	}
	u, had := d.uses[addr]
	if !had {
		u = &simUse{}
		d.uses[addr] = u
	}
	u.place = c.New.Owner
	switch {
	case had:
	case c.New.Scope.Probe:
		d.probe(addr, u, simProbes, true)
	default:
		u.answers = true
		d.probeLater(simLateProbe, addr, u)
	}
}

// probeLater sends one probe for an address that is in use.
func (d *simDriver) probeLater(after time.Duration, addr netip.Addr, u *simUse) {
	d.n.later(after, func() {
		if d.uses[addr] == u && u.answers {
			d.n.w.askFor(d.n, addr, !d.minority)
		}
	})
}

// probe asks whether another host has an address before this node uses it.
func (d *simDriver) probe(addr netip.Addr, u *simUse, times int, take bool) {
	d.n.w.say("%s asks who has %s before it answers for it", d.n.name, addr)
	u.answers = false
	u.turn++
	turn := u.turn
	var ask func(left int)
	ask = func(left int) {
		if d.uses[addr] != u || u.turn != turn {
			return
		}
		who := d.n.w.askFor(d.n, addr, take && !d.minority)
		switch {
		case who != "" && who != u.place:
			d.lose(addr, u, who)
		case left > 0:
			d.n.later(simProbeInterval, func() { ask(left - 1) })
		case !d.hearing && d.met: // silence proves nothing, unless the link has always been empty
			d.n.later(simAskAgain, func() { ask(simProbes) })
		default:
			u.answers, u.heldBy = true, ""
			d.tellHeld()
		}
	}
	ask(times)
}

// lose leaves an address to another host until that one is gone.
func (d *simDriver) lose(addr netip.Addr, u *simUse, who string) {
	wait := simAskSoon
	switch {
	case who == simStranger:
		wait = simHoldInterval
	case u.heldBy != "":
		wait = simAskAgain
	}
	d.n.w.say("%s leaves %s to %s", d.n.name, addr, who)
	u.answers, u.heldBy = false, who
	u.turn++
	turn := u.turn
	d.n.later(wait, func() {
		if d.uses[addr] == u && u.turn == turn {
			d.probe(addr, u, simProbes, true)
		}
	})
	d.tellHeld()
}

// setMinority tells whether the node sees no majority. What it gave up because of that, it asks for at once when that is over.
func (d *simDriver) setMinority(minority bool) {
	over := d.minority && !minority
	d.minority = minority
	if !over {
		return
	}
	for _, addr := range slices.SortedFunc(maps.Keys(d.uses), netip.Addr.Compare) {
		if u := d.uses[addr]; u.heldBy != "" && u.heldBy != simStranger {
			d.probe(addr, u, simProbes, true)
		} else if u.place == d.n.name {
			d.probeLater(simRemind, addr, u) // members have returned
		}
	}
}

// tellHeld publishes the addresses that this node does not use because of a conflict, or did not use when it last owned them.
func (d *simDriver) tellHeld() {
	for addr, u := range d.uses {
		if u.answers {
			delete(d.held, addr)
		} else if u.heldBy != "" {
			d.held[addr] = struct{}{}
		}
	}
	held := slices.AppendSeq(d.n.planner.HeldByGone(), maps.Keys(d.held))
	slices.SortFunc(held, netip.Addr.Compare)
	if held = slices.Compact(held); !slices.Equal(held, d.n.says.Held) {
		d.n.says.Held = held
		d.n.tells()
		d.n.plan()
	}
}

// askFor sends a question about an address to all hosts on a node's link, and returns the one that answers, or "". A node that sees
// no majority gives up what is taken.
func (w *simWorld) askFor(n *simNode, addr netip.Addr, take bool) (who string) {
	if w.stranger == addr && w.lan.works(n.lan) && n.lan.island == 0 {
		who = simStranger
	}
	for _, o := range w.nodes {
		if o == n || !o.speaking() || !n.reaches(o) {
			continue
		}
		u := o.driver.uses[addr]
		if u == nil || !u.answers {
			continue
		}
		if take && o.driver.minority {
			if w.ring.off && w.ring.whole && o.woke < w.ring.since && o.freshAt < w.ring.since {
				w.breaks("%s has %s given up by %s, and all have lost each other", n.name, addr, o.name)
			}
			o.driver.lose(addr, u, n.name)
			continue
		}
		who = u.place
	}
	return who
}

// ask replaces the questions.
func (d *simDriver) ask(questions []network.Question) {
	open := map[netip.Addr]*simQuestion{}
	for _, q := range questions {
		if old := d.questions[q.Addr]; old != nil && old.Question.Equal(q) {
			open[q.Addr] = old
			continue
		}
		open[q.Addr] = &simQuestion{Question: q}
		defer d.inquire(open[q.Addr], simQuestions)
	}
	d.questions = open
}

func (d *simDriver) inquire(q *simQuestion, left int) {
	if d.questions[q.Addr] != q {
		return
	}
	before, again := q.Answer, false
	who := d.n.w.askFor(d.n, q.Addr, q.Take && !d.minority)
	switch {
	case who != "":
		q.Answer, again = network.Answer{MAC: simMAC(who)}, true
	case left > 0:
		d.n.later(simProbeInterval, func() { d.inquire(q, left-1) })
	default:
		again = true
		if d.hearing {
			q.Answer = network.Answer{Free: true}
		}
	}
	if again {
		d.n.later(simAskAgain, func() { d.inquire(q, simQuestions) })
	}
	if before.Free != q.Free || before.MAC != q.MAC {
		d.n.plan()
	}
}

func (d *simDriver) answers() map[netip.Addr]network.Answer {
	out := map[netip.Addr]network.Answer{}
	for addr, q := range d.questions {
		if q.Free || q.MAC != (network.MAC{}) {
			out[addr] = q.Answer
		}
	}
	return out
}

// watch replaces the suspects.
func (d *simDriver) watch(suspects map[network.Neighbor]network.Suspect) {
	known := d.suspects
	d.suspects = map[network.Neighbor]*int{}
	for _, o := range d.n.w.nodes {
		who := network.Neighbor{Interface: "eth0", MAC: simMAC(o.name)}
		if _, is := suspects[who]; !is {
			continue
		}
		if d.suspects[who] = known[who]; known[who] == nil {
			d.suspects[who] = new(int)
			d.askSuspect(o, who, d.suspects[who])
		}
	}
}

// askSuspect asks the kernel of a node until it answers.
func (d *simDriver) askSuspect(o *simNode, who network.Neighbor, unanswered *int) {
	if d.n.reaches(o) {
		*unanswered = -1
		return
	}
	d.n.later(simSuspectPause, func() {
		if d.suspects[who] != unanswered {
			return
		}
		if d.hearing {
			*unanswered++
		}
		if d.hearing && *unanswered == simSuspectAsks {
			d.n.w.say("%s finds %s silent on the link", d.n.name, o.name)
			d.n.plan()
		}
		d.askSuspect(o, who, unanswered)
	})
}

func (d *simDriver) silentSuspects() map[network.Neighbor]bool {
	out := map[network.Neighbor]bool{}
	for who, unanswered := range d.suspects {
		if *unanswered >= simSuspectAsks {
			out[who] = true
		}
	}
	return out
}

// simMAC returns the MAC of a host on the link.
func simMAC(who string) network.MAC {
	if who == simStranger {
		return network.MAC{2, 0, 0, 0, 9, 9}
	}
	return network.MAC{2, 0, 0, 0, 0, who[len(who)-1]}
}

// heard returns when another host was last heard. A driver that hears none for a while sends a request.
func (d *simDriver) heard() time.Duration {
	now := d.n.w.now
	if at := now - (now+d.n.phase)%simQuiet; d.hearing && at > d.since {
		return at
	}
	return d.last
}

// listen updates whether there is another host on the link.
func (d *simDriver) listen() {
	hears := d.n.w.lan.works(d.n.lan)
	if hears == d.hearing {
		return
	}
	if d.hearing {
		d.last = max(d.heard(), d.since)
	}
	d.hearing, d.since = hears, d.n.w.now
	since := d.since
	if !hears {
		d.n.later(d.last+simSilence-d.n.w.now, func() {
			if !d.hearing && d.since == since && d.met && d.n.lan.carrier {
				d.n.w.say("%s hears nobody", d.n.name)
				d.silent = true
				d.n.looks()
			}
		})
		return
	}
	d.met = true
	d.n.later(d.n.w.between(0, simQuiet), func() {
		if d.hearing && d.since == since && d.silent {
			d.n.w.say("%s hears somebody again", d.n.name)
			d.silent = false
			d.doubt()
			d.n.looks()
		}
	})
}

// doubt has the driver ask for all its addresses once more before it answers for them. It does not know whether it is still with the
// majority, and takes nothing.
func (d *simDriver) doubt() {
	for _, addr := range slices.SortedFunc(maps.Keys(d.questions), netip.Addr.Compare) {
		q := *d.questions[addr]
		d.questions[addr] = &q // what was begun before is outdated
		d.inquire(&q, simQuestions)
	}
	for _, addr := range slices.SortedFunc(maps.Keys(d.uses), netip.Addr.Compare) {
		d.probe(addr, d.uses[addr], 1, false)
	}
}
