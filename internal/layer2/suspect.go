package layer2

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// maxWitnesses is how many neighbors are asked with each request. Their answers show that the link has worked for it.
const maxWitnesses = 2

// suspect is a port's state of another node that may have failed.
type suspect struct {
	Suspect
	asked, next time.Time // the last request, zero if it does not count, and the next one
	unanswered  int       // requests for which the link has worked
	fruitless   int       // requests in a row that did not count; further ones are sent slowly
	answers     bool      // it has answered the last request, so the next one needs no witnesses
}

// suspects are those of a port, by their MACs. The port's lock guards them.
type suspects map[MAC]*suspect

func (s *suspect) silent() bool {
	return s.unanswered >= suspectRequests || s.unanswered > 0 && len(s.Addresses()) == 0
}

// Watch replaces the nodes that are asked for a sign of life. Changed is signaled when Silent may return something new.
func (a *Announcer) Watch(all map[Neighbor]Suspect) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if maps.Equal(all, a.suspects) {
		return
	}
	a.suspects = all
	for _, p := range a.ports {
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
	if len(all) > 0 {
		p.pollNeighbors(make([]byte, 0, maxFrameLen)) // what has arrived until now is no sign of life
	}
	p.mu.Lock()
	before, known := p.suspects.addresses(), p.suspects
	p.suspects = suspects{}
	for n, asked := range all {
		if n.Interface != p.link.Name {
			continue
		}
		s := known[n.MAC]
		if s == nil || s.Away != asked.Away {
			s = &suspect{}
		}
		s.Suspect, p.suspects[n.MAC] = asked, s
	}
	now := p.suspects.addresses()
	p.mu.Unlock()
	p.listen(now, true, false)
	p.listen(before, false, false)
	if len(all) > 0 {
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

// hear records a sign of life if a message is from a suspect. It reports whether that one was silent.
func (all suspects) hear(m message, now time.Time) (news bool) {
	for mac, s := range all {
		if m.from == mac || m.claimed == s.Own && s.Own.IsValid() { // a bond can answer with the MAC of a port
			news = news || s.silent()
			*s = suspect{Suspect: s.Suspect, answers: true, next: now.Add(askEvery)}
		}
	}
	return news
}

// byTurn returns the MACs of the suspects in the order in which their requests are due.
func (all suspects) byTurn() []MAC {
	return slices.SortedFunc(maps.Keys(all), func(x, y MAC) int { return all[x].next.Compare(all[y].next) })
}

// askSuspects sends the requests that are due, as far as the rate limit allows, and returns the time until the next ones. The
// neighbors' answers must have just been read. It uses the buffer b for frames.
func (p *port) askSuspects(b []byte) (wait time.Duration) {
	var ask []host
	now, silenced, inDoubt := time.Now(), false, false
	wait = forever
	p.mu.Lock()
	p.recordRun(now)
	witnesses := p.witnessesOf(p.suspects)
	spare := p.queue.spare(now) - len(witnesses)
	for _, mac := range p.suspects.byTurn() {
		s := p.suspects[mac]
		if !now.Before(s.next) {
			if len(ask)+len(s.Addresses()) > spare {
				wait = min(wait, p.queue.interval)
				break
			}
			inDoubt = inDoubt || !s.answers
			missed := p.missed(s) && !p.backlog() // the answer may be among unread frames
			silenced = s.ask(missed, now) || silenced
			for _, addr := range s.Addresses() {
				ask = append(ask, host{addr: addr, mac: mac})
			}
		}
		wait = min(wait, s.next.Sub(now))
	}
	if inDoubt {
		ask = append(ask, witnesses...)
	}
	if len(ask) > 0 {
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

// ask records a request, and whether the one before counts as unanswered. It reports whether the suspect has become silent.
func (s *suspect) ask(lastCounts bool, now time.Time) (silenced bool) {
	was := s.silent()
	if s.fruitless++; lastCounts {
		s.unanswered, s.fruitless = s.unanswered+1, 0
	}
	s.asked, s.next, s.answers = now, now.Add(suspectInterval), false
	if s.silent() || s.fruitless > 2*suspectRequests {
		s.next = now.Add(askEvery)
	}
	return s.silent() && !was
}

// restart forgets the unanswered requests.
func (all suspects) restart() {
	for _, s := range all {
		s.asked, s.unanswered = time.Time{}, 0
	}
}
