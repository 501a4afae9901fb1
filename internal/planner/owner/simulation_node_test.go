package owner

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// The times of the parts around the planners, as measured or configured (internal/gossip, internal/layer2).
const (
	simPacketLeast, simPacketMost = 500 * time.Microsecond, 20 * time.Millisecond
	simNoticeLeast, simNoticeMost = 200 * time.Millisecond, 400 * time.Millisecond // that a member does not answer
	simSuspect                    = 110 * time.Millisecond                         // until the ring suspects it
	simMeetMost                   = 5 * time.Second                                // until two parts of a ring find each other
	simJoinLeast, simJoinMost     = 20 * time.Millisecond, 400 * time.Millisecond
	simReadyMost                  = 2 * time.Second // from joining until a speaker says what it can announce, mostly a tenth of that
	simAloneAfter                 = 3 * time.Second // that a speaker is believed to have no peers
	simColdStart                  = 3 * time.Second // that it waits for others when there is no ring
	simLookInterval               = time.Second
	simRest                       = 50 * time.Millisecond  // until others know all of what a node with many interfaces says
	simSync                       = 500 * time.Millisecond // until a member finds that it knows other claims than a peer
	simGrace                      = 30 * time.Second
	simWatchLeast, simWatchMost   = 2 * time.Millisecond, 150 * time.Millisecond // from the API server to a speaker
)

// simNode is a node of the cluster, its speaker, and the speaker's information.
type simNode struct {
	w    *simWorld
	name string

	// The truth.
	up      bool // the machine
	running bool // the speaker
	frozen  bool // as by SIGSTOP
	ring    *simPort
	lan     *simPort // the same when one network is for everything
	api     bool
	facts   cluster.Node
	move    string        // what a person asks it to take, as its Node says
	slow    time.Duration // by which the speaker acts late
	phase   time.Duration
	crowded bool                     // it has more interfaces than fit into a packet
	lost    map[string]time.Duration // since when it cannot hear others

	// The speaker.
	had      []netip.Addr // what it announced before
	life     int          // counts its starts, so that what was meant for the one before is dropped
	planner  *node
	driver   *simDriver
	slept    time.Duration // since when it was frozen, the last time
	woke     time.Duration // until when
	waiting  []func()      // what it does when it is frozen no more
	joined   bool
	inRing   time.Duration // since when others see it; negative while they do not
	offers   bool          // it has said that it can announce
	leaving  bool          // it drains
	says     network.Health
	told     time.Duration                // when it changed last
	sees     map[string]network.Member    // the others
	absent   map[string]time.Duration     // until when the absence of another one lasts, or has lasted
	knew     map[string]time.Duration     // since when it knows that another one is away or dead
	since    map[netip.Addr]time.Duration // when the owner of an address changed last
	planning bool                         // a plan is due
	began    time.Duration                // when it was started
	freshAt  time.Duration                // since when it has joined and sees the API server
	missed   bool                         // something changed that it has not seen
	took     map[simTaken]bool            // what it was asked to take
}

// talks reports whether two speakers reach each other in the ring.
func (n *simNode) talks(o *simNode) bool {
	return n == o || n.up && o.up && n.w.ring.joins(n.ring, o.ring)
}

// reaches reports whether two nodes reach each other on the link of the addresses.
func (n *simNode) reaches(o *simNode) bool { return n.up && o.up && n.w.lan.joins(n.lan, o.lan) }

func (n *simNode) speaking() bool { return n.up && n.running && !n.frozen }

// offering reports whether the speaker has published its interfaces.
func (n *simNode) offering() bool { return n.speaking() && n.offers }

// interfaces returns the interfaces that a node reports.
func (n *simNode) interfaces() (out []network.Interface) {
	add := func(name, subnet string, port *simPort, silent bool) {
		i := on(name, subnet)
		i.MAC, i.Silent = simMAC(n.name), silent
		i.IPv4 = i.Subnets[0].Addr()
		for range n.name[1] - '0' {
			i.IPv4 = i.IPv4.Next()
		}
		if port.carrier {
			out = append(out, i)
		}
	}
	if n.ring != n.lan {
		add("mgmt0", "10.0.0.0/24", n.ring, false)
	}
	add("eth0", "192.0.2.0/24", n.lan, n.driver.silent)
	return out
}

// looks makes the speaker read its interfaces.
func (n *simNode) looks() {
	if !n.offers {
		return
	}
	before := n.says.Interfaces
	n.tells()
	if cluster.Gained(before, n.says.Interfaces) && len(n.sees) < len(n.w.nodes)-1 {
		n.joined = false // it looks for its peers before it believes to be alone
		n.join()
	}
	n.plan()
}

// start starts a speaker without any information.
func (n *simNode) start() {
	w := n.w
	n.life++
	n.running, n.joined, n.offers, n.leaving, n.planning = true, false, false, false, false
	n.frozen, n.waiting, n.inRing = false, nil, -1
	n.planner, n.driver = newNode(n.name), newSimDriver(n)
	n.planner.Resume(n.had)
	n.planner.Heard = func(string) time.Time { return simStart.Add(n.driver.heard()) }
	n.driver.listen()
	n.sees = map[string]network.Member{}
	n.absent, n.knew = map[string]time.Duration{}, map[string]time.Duration{}
	n.says = network.Health{Steers: true}
	n.since = map[netip.Addr]time.Duration{}
	n.took = map[simTaken]bool{}
	n.freshAt, n.began = w.now, w.now
	n.read()
	n.join()
	n.later(w.between(0, simSync), n.sync)
}

// owned returns the addresses that the speaker owns, as it has reported to the API server.
func (n *simNode) owned() (out []netip.Addr) {
	for _, s := range n.w.services {
		if n.planner.Decision(s.addr).Owner == n.name {
			out = append(out, s.addr)
		}
	}
	return out
}

// later calls a function after a time, if the speaker still runs.
func (n *simNode) later(d time.Duration, do func()) {
	life := n.life
	n.w.after(d+n.slow, func() { n.run(life, do) })
}

func (n *simNode) run(life int, do func()) {
	switch {
	case n.life != life || !n.up || !n.running:
	case n.frozen:
		n.waiting = append(n.waiting, func() { n.run(life, do) })
	default:
		do()
	}
}

// read reads everything from the API server, if that can be reached.
func (n *simNode) read() {
	if !n.api {
		n.missed = true
		return
	}
	n.missed = false
	n.planner.SetConfig(n.w.config())
	n.planner.SetNodes(n.w.nodeFacts())
	n.hearMove()
	for _, s := range n.w.services {
		n.planner.SetService(key(s.name), s.contribution())
	}
	n.plan()
}

// join looks for peers. It ends when it has found one, or none for a while.
func (n *simNode) join() { n.lookAround(simAloneAfter) }

func (n *simNode) lookAround(left time.Duration) {
	for _, o := range n.w.nodes {
		if o != n && o.speaking() && n.talks(o) {
			n.later(n.w.between(simJoinLeast, simJoinMost), func() { n.meets(o) })
			return
		}
	}
	if left <= 0 {
		n.w.say("%s finds nobody and believes to be alone", n.name)
		n.isJoined()
		return
	}
	n.later(simLookInterval, func() { n.lookAround(left - simLookInterval) })
}

// meets exchanges tables with a peer: members, absences and claims.
func (n *simNode) meets(o *simNode) {
	if !o.speaking() || !n.talks(o) {
		n.join()
		return
	}
	n.sees[o.name] = o.member()
	for _, name := range slices.Sorted(maps.Keys(o.sees)) {
		if m, p := o.sees[name], n.w.node(name); p != n {
			n.sees[name] = m
			if m.Away {
				n.endAbsence(p, o.absent[name])
			}
			n.notice(p, simNoticeLeast, simNoticeMost) // the peer may not have noticed yet how that one is
		}
	}
	for _, p := range n.w.nodes { // a member is ready once it has met all whom it can reach
		if p != n && p.speaking() && n.talks(p) {
			n.exchange(p)
		}
	}
	if n.inRing < 0 {
		n.inRing = n.w.now
	}
	ready := time.Duration(0)
	if !n.offers {
		if ready = n.w.between(0, simReadyMost); !n.w.chance(0.2) {
			ready /= 10
		}
	}
	n.later(ready, n.isJoined) // after what it heard was taken in
	for _, p := range n.w.nodes {
		p.notice(n, simPacketLeast, 100*time.Millisecond)
		n.notice(p, simPacketLeast, 100*time.Millisecond)
	}
}

func (n *simNode) isJoined() {
	if n.missed || n.returning() {
		n.later(200*time.Millisecond, n.isJoined) // a speaker that has read nothing waits
		return
	}
	if !n.joined {
		n.w.say("%s has joined and sees %s", n.name, strings.Join(slices.Sorted(maps.Keys(n.sees)), " "))
	}
	if !n.offers && n.life > 1 { // what became of addresses before, others may not know, or not yet
		w := n.w
		w.forgot = w.forgot || w.now-w.fault < simOverslept || !slices.ContainsFunc(n.w.nodes, func(o *simNode) bool { return o != n && o.offering() && o.freshAt < n.began })
	}
	n.joined, n.offers = true, true
	n.inRing = max(0, n.inRing)
	n.freshAt = n.w.now
	n.tells()
	n.plan()
}

// returning reports whether there is no ring yet, but other speakers may be starting.
func (n *simNode) returning() bool {
	if n.joined || n.w.now-n.began >= simColdStart {
		return false
	}
	expects := false
	for _, o := range n.w.nodes {
		if n.sees[o.name].Away || o.offering() && n.talks(o) {
			return false // there is a ring, and it remembers
		}
		expects = expects || o != n && n.talks(o) && (!o.running || o.inRing < 0)
	}
	return expects
}

// member returns the speaker as others see it.
func (n *simNode) member() network.Member {
	m := network.Member{Node: n.name, Health: n.says}
	m.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, 10 + n.name[1]}), 7947)
	if n.ring != n.lan {
		m.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, 10 + n.name[1]}), 7947)
	}
	return m
}

// tells publishes the speaker's health.
func (n *simNode) tells() {
	n.says.Draining = n.leaving
	if n.joined {
		n.says.Interfaces = n.interfaces()
	}
	n.told = n.w.now
	for _, o := range n.w.nodes {
		o.notice(n, 5*time.Millisecond, 100*time.Millisecond)
		if n.crowded {
			o.notice(n, simRest, simRest+50*time.Millisecond)
		}
	}
}

// notice makes the speaker observe another one after a while.
func (n *simNode) notice(o *simNode, least, most time.Duration) {
	if n == o || !n.speaking() {
		return
	}
	n.later(n.w.between(least, most), func() { n.observe(o) })
}

// observe makes the speaker see how another one is. One that goes without having asked to be relieved is away for as long
// as its machine is there, and until it offers something again.
func (n *simNode) observe(o *simNode) {
	before, had := n.sees[o.name]
	there := n.talks(o)
	if there {
		delete(n.lost, o.name)
	} else if n.w.now-n.lost[o.name] < simNoticeLeast {
		return // that takes longer, and is noticed then
	}
	switch {
	case there && o.offering() && !had && o.crowded && n.w.now-o.told < simRest: // nobody is to judge it before the rest has come
	case there && o.offering():
		if !had { // what brings a member back is an exchange of tables
			n.exchange(o)
		}
		m := o.member()
		if o.crowded && n.w.now-o.told < simRest { // the rest is on its way
			m.Health.Interfaces, m.Health.Held = before.Health.Interfaces, before.Health.Held
		}
		n.sees[o.name] = m
	case there && o.speaking() && o.inRing >= 0 && !before.Away && len(before.Health.Interfaces) == 0:
		n.sees[o.name] = network.Member{Node: o.name} // it starts
	case there && had && !o.leaving && len(before.Health.Interfaces) > 0:
		if !before.Away {
			n.sees[o.name] = network.Member{Node: o.name, Addr: before.Addr, Health: network.Health{Interfaces: before.Health.Interfaces, Held: before.Health.Held}, Away: true}
			n.endAbsence(o, n.w.now+simGrace)
		}
	default:
		delete(n.sees, o.name)
	}
	after, has := n.sees[o.name]
	if had && !has {
		n.knew[o.name] = n.w.now
	}
	if has != had || after.Away != before.Away || len(after.Health.Interfaces) != len(before.Health.Interfaces) {
		state := "dead"
		if after.Away {
			state = "away"
		} else if has && len(after.Health.Interfaces) == 0 {
			state = "starting"
		} else if has {
			state = "alive"
		}
		n.w.say("%s holds %s for %s", n.name, o.name, state)
	}
	n.plan()
}

// hearMembers receives another speaker's list of members and absences.
func (n *simNode) hearMembers(o *simNode) {
	for _, name := range slices.Sorted(maps.Keys(o.sees)) {
		m, p, until := o.sees[name], n.w.node(name), o.absent[name]
		news := func() bool {
			_, sees := n.sees[name]
			return !sees && p != n && n.talks(p) && p.offering() != m.Away && (!m.Away || until > n.w.now+simSync)
		}
		switch {
		case !news():
		case !m.Away:
			n.notice(p, simPacketLeast, 100*time.Millisecond)
		default:
			n.later(n.w.between(simPacketLeast, simPacketMost), func() {
				if !news() {
					return
				}
				n.w.say("%s hears from %s that %s is away", n.name, o.name, name)
				n.sees[name] = m
				n.endAbsence(p, until)
				n.notice(p, simNoticeLeast, simNoticeMost) // the peer may not have noticed yet how that one is
				n.plan()
			})
		}
	}
}

// endAbsence ends an absence when its time is over.
func (n *simNode) endAbsence(o *simNode, at time.Duration) {
	n.absent[o.name], n.knew[o.name] = at, n.w.now
	n.later(at-n.w.now, func() {
		if n.sees[o.name].Away && n.absent[o.name] == at {
			n.w.say("%s waits for %s no more", n.name, o.name)
			delete(n.sees, o.name)
			n.plan()
		}
	})
}

// suspected returns the nodes that have not answered in the ring for a moment.
func (n *simNode) suspected() (out []string) {
	for name, since := range n.lost {
		if n.w.now-since >= simSuspect {
			out = append(out, name)
		}
	}
	return out
}

// plan calls Plan soon, and carries out the result.
func (n *simNode) plan() {
	if n.planning {
		return
	}
	n.planning = true
	n.later(n.w.between(0, time.Millisecond), func() {
		n.planning = false
		n.act()
	})
}

// reportMisplaced publishes the addresses that should leave the node. All of them pass their test in the next plan.
func (n *simNode) reportMisplaced() {
	misplaced := n.planner.Misplaced()
	changed := !slices.Equal(n.says.Misplaced, misplaced)
	if changed {
		n.says.Misplaced = misplaced
		n.tells()
	}
	if changed || len(n.planner.WantsPreflight()) > len(misplaced) {
		n.plan()
	}
}

func (n *simNode) act() {
	if !n.offers {
		return
	}
	members := []network.Member{n.member()}
	for _, name := range slices.Sorted(maps.Keys(n.sees)) {
		members = append(members, n.sees[name])
	}
	n.planner.SetJoined(n.joined && !n.leaving)
	n.planner.SetMembers(members)
	n.planner.SetAnswers(n.driver.answers())
	n.planner.SetSuspected(n.suspected())
	n.planner.SetSilent(n.driver.silentSuspects())
	n.planner.testsShow(steering.Finding{})
	p := n.planner.Plan(n.w.clock())
	n.reportMisplaced()
	n.driver.setMinority(!n.planner.SeesMajority())
	for _, c := range p.Changes {
		n.w.checkMove(n, c)
		n.driver.apply(c)
		if c.New.Owner != c.Old.Owner {
			n.since[c.New.Addr] = n.w.now
		}
		if c.Taken == election.Unclaimed {
			n.w.checkUnclaimed(n, c.New.Addr)
		}
		if c.Taken == election.Requested {
			n.w.checkTaken(n, c.New.Addr)
		}
		switch {
		case c.Taken != "":
			n.w.say("%s claims %s from %q: %s (epoch %d)", n.name, c.New.Addr, c.From, c.Taken, n.planner.claim(c.New.Addr).Epoch)
		case c.Old.Owner == n.name && c.New.Owner != n.name:
			n.w.say("%s yields %s to %q: %s", n.name, c.New.Addr, c.New.Owner, c.New.Reason)
		case c.New.Owner == n.name && c.Old.Owner != n.name:
			n.w.say("%s announces %s again", n.name, c.New.Addr)
		case c.New.Heir != c.Old.Heir && c.New.Heir != "":
			n.w.say("%s waits for %s to claim %s", n.name, c.New.Heir, c.New.Addr)
		case c.New.StandIn == n.name && c.Old.StandIn != n.name:
			n.w.say("%s stands in for %s on %s", n.name, c.New.Owner, c.New.Addr)
		}
	}
	if p.Asks {
		n.driver.ask(p.Questions)
	}
	if p.Watches {
		n.driver.watch(p.Suspects)
	}
	n.driver.tellHeld()
	if len(p.Claims) > 0 {
		n.w.moves += len(p.Claims)
		n.w.claimed = n.w.now
	}
	n.broadcast(p.Claims)
	if !p.Wake.IsZero() {
		n.later(max(0, p.Wake.Sub(n.w.clock())), n.act)
	}
}

// broadcast spreads claims: each packet is sent a few times and may be lost each time, and who hears news passes it on.
func (n *simNode) broadcast(claims []election.Claim) {
	if len(claims) == 0 {
		return
	}
	for _, o := range n.w.nodes {
		if _, sees := n.sees[o.name]; !sees {
			continue
		}
		for try := range 3 {
			if n.w.chance(n.w.loss) {
				continue
			}
			n.w.after(time.Duration(try)*20*time.Millisecond+n.w.between(simPacketLeast, simPacketMost), func() {
				if n.up && o.speaking() && n.talks(o) {
					o.hear(claims)
				}
			})
			break
		}
	}
}

// hear receives claims, and forwards new ones.
func (n *simNode) hear(claims []election.Claim) {
	n.later(0, func() {
		var news []election.Claim
		for _, c := range claims {
			before := n.planner.claim(c.Addr)
			n.planner.SetClaims([]election.Claim{c}, n.w.clock())
			if n.planner.claim(c.Addr) != before {
				news = append(news, c)
			}
		}
		if len(news) > 0 {
			n.broadcast(news)
			n.plan()
		}
	})
}

// sync exchanges tables with some peer now and then, when the two differ.
func (n *simNode) sync() {
	for _, i := range n.w.rng.Perm(len(n.w.nodes)) {
		if o := n.w.nodes[i]; o != n && o.speaking() && n.talks(o) {
			if _, sees := n.sees[o.name]; sees {
				n.exchange(o)
				break
			}
		}
	}
	n.w.checkAbsences(n)
	n.later(simSync, n.sync)
}

// exchange gives two speakers each other's tables.
func (n *simNode) exchange(o *simNode) {
	n.hearMembers(o)
	o.hearMembers(n)
	mine, theirs := n.table(), o.table()
	if slices.Equal(mine, theirs) {
		return
	}
	n.hear(theirs)
	o.hear(mine)
}

func (n *simNode) table() (out []election.Claim) {
	for _, addr := range slices.SortedFunc(maps.Keys(n.planner.addresses), netip.Addr.Compare) {
		if c := n.planner.claim(addr); c.Node != "" {
			out = append(out, c)
		}
	}
	return out
}

// place returns the node to which the speaker directs clients of an address, or "" if it does not answer.
func (n *simNode) place(addr netip.Addr) string {
	if !n.speaking() || !n.lan.carrier || n.driver.silent { // the first sign of life makes it ask before it answers
		return ""
	}
	if u := n.driver.uses[addr]; u != nil && u.answers {
		return u.place
	}
	return ""
}

func (n *simNode) String() string {
	return fmt.Sprintf("%s(up %t, speaker %t, joined %t, ring %+v, lan %+v, api %t)", n.name, n.up, n.running, n.joined, *n.ring, *n.lan, n.api)
}
