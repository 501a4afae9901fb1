package layer2

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

const (
	// suspectRequests is how many requests a suspect must leave unanswered to be silent. It is the number for a Question.
	suspectRequests = doubtProbes

	// suspectInterval is the time between two of these. All fit into the 90 ms that gossip needs to give a member up, with a margin:
	// after that, all nodes are busy. It can be much shorter than probeInterval, because a kernel answers within a millisecond, also
	// while its processes hang.
	suspectInterval = 12 * time.Millisecond

	// maxWitnesses is how many neighbors are asked with each request. Their answers show that the link has worked for it.
	maxWitnesses = 2
)

// suspect is a port's state of another node that may have failed.
type suspect struct {
	Suspect
	asked, next time.Time // the last request, zero if it does not count, and the next one
	unanswered  int       // requests for which the link has worked
	heard       bool      // it has given a sign of life, and is no longer asked
}

// suspects are those of a port, by their MACs. The port's lock guards them.
type suspects map[MAC]*suspect

func (s *suspect) silent() bool { return !s.heard && s.unanswered >= suspectRequests }

// Watch replaces the nodes that are asked for a sign of life. Each is asked until it gives one. Changed is signaled when one becomes
// silent.
func (a *Announcer) Watch(all map[Neighbor]Suspect) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.ports { // a port that is opened later knows too little about its link
		p.setSuspects(all)
	}
}

// Silent returns the watched nodes that have given no sign of life, although they were asked several times while other hosts answered.
func (a *Announcer) Silent() map[Neighbor]bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := map[Neighbor]bool{}
	for _, p := range a.ports {
		p.listSilent(out)
	}
	return out
}

func (p *port) listSilent(out map[Neighbor]bool) {
	if !p.asks() {
		return
	}
	p.pollNeighbors(make([]byte, 0, maxFrameLen)) // a late answer counts too
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordRun(time.Now())
	for mac, s := range p.suspects {
		if s.silent() {
			out[Neighbor{Interface: p.link.Name, MAC: mac}] = true
		}
	}
}

// setSuspects replaces the port's suspects by those on its link.
func (p *port) setSuspects(all map[Neighbor]Suspect) {
	p.mu.Lock()
	before, known := p.suspects.addresses(), p.suspects
	p.suspects = suspects{}
	for n, asked := range all {
		if n.Interface != p.link.Name {
			continue
		}
		s := known[n.MAC]
		if s == nil {
			s = &suspect{}
		}
		s.Suspect, p.suspects[n.MAC] = asked, s
	}
	now := p.suspects.addresses()
	p.mu.Unlock()
	p.listen(now, true, false)
	p.listen(before, false, false)
	if len(now) > 0 {
		p.wakeSender()
	}
}

// addresses returns the addresses for which the suspects are asked.
func (all suspects) addresses() (out []netip.Addr) {
	for _, s := range all {
		out = append(out, s.Addresses()...)
	}
	return out
}

// hear records a sign of life if a message is from a suspect.
func (all suspects) hear(m message) {
	for mac, s := range all {
		s.heard = s.heard || m.from == mac || m.claimed == s.Own // a bond can answer with the MAC of a port
	}
}

// byTurn returns the MACs of the suspects that are still asked, in the order in which their requests are due.
func (all suspects) byTurn() []MAC {
	macs := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(mac MAC) bool { return all[mac].heard })
	slices.SortFunc(macs, func(x, y MAC) int { return all[x].next.Compare(all[y].next) })
	return macs
}

// askSuspects sends the requests that are due, as far as the rate limit allows, and returns the time until the next ones. The
// neighbors' answers must have just been read. It uses the buffer b for frames.
func (p *port) askSuspects(b []byte) (wait time.Duration) {
	var ask []host
	now, silenced := time.Now(), false
	wait = forever
	p.mu.Lock()
	p.recordRun(now)
	witnesses := p.suspects.witnesses(p.neighbors.known)
	spare := p.queue.spare(now) - len(witnesses)
	for _, mac := range p.suspects.byTurn() {
		s := p.suspects[mac]
		if !now.Before(s.next) {
			if len(ask)+len(s.Addresses()) > spare {
				wait = min(wait, p.queue.interval)
				break
			}
			// The answer may be among unread frames.
			counts := !s.asked.IsZero() && p.neighbors.heard.After(s.asked) && !p.backlog()
			silenced = s.ask(counts, now) || silenced
			for _, addr := range s.Addresses() {
				ask = append(ask, host{addr: addr, mac: mac})
			}
		}
		wait = min(wait, s.next.Sub(now))
	}
	if len(ask) > 0 {
		ask = append(ask, witnesses...)
		p.queue.spend(now, len(ask))
	}
	p.mu.Unlock()
	if silenced {
		p.hooks.changed()
	}
	for _, one := range ask {
		if !p.askNeighbors([]host{one}, b) {
			p.mu.Lock()
			p.suspects.restart() // a request that was not sent proves nothing
			p.mu.Unlock()
		}
	}
	return wait
}

// witnesses returns the most useful neighbors that are no suspects.
func (all suspects) witnesses(neighbors []host) []host {
	others := slices.DeleteFunc(slices.Clone(neighbors), func(h host) bool { return all[h.mac] != nil })
	slices.SortFunc(others, func(x, y host) int { return cmp.Or(cmp.Compare(y.kind, x.kind), y.heard.Compare(x.heard)) })
	return others[:min(len(others), maxWitnesses)]
}

// ask records a request, and whether the one before counts as unanswered. It reports whether the suspect has become silent.
func (s *suspect) ask(lastCounts bool, now time.Time) (silenced bool) {
	if lastCounts {
		s.unanswered++
	}
	s.asked, s.next = now, now.Add(suspectInterval)
	if s.silent() {
		s.next = now.Add(probeInterval)
	}
	return lastCounts && s.unanswered == suspectRequests
}

// restart forgets the unanswered requests.
func (all suspects) restart() {
	for _, s := range all {
		s.asked, s.unanswered = time.Time{}, 0
	}
}
