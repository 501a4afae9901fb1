package layer2

import (
	"net/netip"
	"slices"
	"time"
)

// takeProbes is how many probes must be unanswered until a Question's address counts as free. Clients are waiting.
const takeProbes = 2

// doubtProbes is the same for a node that sees only a minority. The owner is probably alive and may be busy. They take
// maxPause: an owner that was silent for longer probes for the address itself before it answers again.
const doubtProbes = 5

// hurry is how long an address is probed at short intervals after an answer. An owner that is cut off from the others
// gives it up as soon as it has noticed that. A node that stood in for the owner may have sent its last answer.
const hurry = 2 * time.Second

// inquiry is a port's state of a Question.
type inquiry struct {
	take         bool
	to           MAC
	began, asked time.Time // first and last probe
	linkWorked   bool      // the link worked at the last probe: a host had been heard since the probe before
	repeated     bool      // the last probe was not the first
	free         bool
	mac          MAC // of the host that answered last
}

// recordProbe records that a probe is sent now.
func (q *inquiry) recordProbe(n *neighbors, now time.Time) {
	q.linkWorked = n.answered(q.asked)
	q.repeated = !q.asked.Before(q.began)
	q.asked = now
}

// reachedLink reports whether hosts were heard before and after a probe. Otherwise, a missing answer proves nothing.
func (q *inquiry) reachedLink(n *neighbors) bool {
	if !q.repeated { // a busy node leaves probes out, and the link may have failed just before the only one
		return q.linkWorked && n.heard.After(q.asked)
	}
	return q.linkWorked && n.answered(q.asked)
}

// Ask replaces the open Questions. Each address is probed at once, and then about every second while its Question is
// open. Changed is signaled when Answers may return something new.
func (a *Announcer) Ask(questions []Question) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.questions = slices.Clone(questions)
	for _, p := range a.ports {
		p.setQuestions(questions)
	}
}

// Answers returns the answers to the open Questions. There is none while it is unknown whether the address is free:
// during the first probes, and on a link on which no other host is heard. If an address is probed for on several links,
// it is free if no host answers on any of them and one of them works.
func (a *Announcer) Answers() map[netip.Addr]Answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := map[netip.Addr]Answer{}
	for _, p := range a.ports {
		p.listAnswers(out)
	}
	return out
}

// setQuestions starts the Questions whose scopes include the port, and ends all others.
func (p *port) setQuestions(questions []Question) {
	if len(questions) == 0 && !p.asks() {
		return
	}
	open := map[netip.Addr]Question{}
	for _, q := range questions {
		if q.Scope.Includes(p.potential(), q.Addr) {
			open[q.Addr] = q
		}
	}
	var add, remove []netip.Addr
	p.mu.RLock()
	for addr, want := range open {
		if q := p.inquiries[addr]; q == nil || q.take != want.Take || q.to != want.To {
			add = append(add, addr)
		}
	}
	for addr := range p.inquiries {
		if _, ok := open[addr]; !ok {
			remove = append(remove, addr)
		}
	}
	p.mu.RUnlock()

	p.listen(add, true, false)
	p.mu.Lock()
	for _, addr := range remove {
		delete(p.inquiries, addr)
		p.queue.remove(subject{addr, true})
	}
	for _, addr := range add {
		p.inquiries[addr] = &inquiry{take: open[addr].Take, to: open[addr].To}
		p.inquire(addr, time.Now())
	}
	p.wakeSender()
	p.mu.Unlock()
	p.listen(remove, false, false)
}

// asks reports whether the port has Questions or suspects.
func (p *port) asks() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return len(p.inquiries) > 0 || len(p.suspects) > 0
}

// inquire starts the probes of a Question. Called with the lock held.
func (p *port) inquire(addr netip.Addr, now time.Time) {
	q := p.inquiries[addr]
	q.began, q.free = now, false
	p.queueProbes(addr, now)
}

// queueProbes queues a series of probes for a Question. Called with the lock held.
func (p *port) queueProbes(addr netip.Addr, at time.Time) {
	count := doubtProbes
	if p.inquiries[addr].take {
		count = takeProbes
	}
	p.queue.probe(subject{addr, true}, at, count, true)
}

// probeDelay returns the time from an answer to the next probe.
func (q *inquiry) probeDelay(now time.Time) time.Duration {
	if now.Sub(q.began) < hurry {
		return 2 * probeInterval
	}
	return settleInterval
}

// handleUnanswered handles the end of a Question's probes without an answer. It reports whether the Answer has changed.
// Called with the lock held.
func (p *port) handleUnanswered(addr netip.Addr, now time.Time) (changed bool) {
	q, ok := p.inquiries[addr]
	if !ok {
		return false
	}
	if !q.reachedLink(&p.neighbors) {
		if now.Sub(q.began) < settleInterval {
			p.queue.probe(subject{addr, true}, now, 1, true)
		} else {
			p.queueProbes(addr, now.Add(settleInterval))
		}
		return false
	}
	p.queueProbes(addr, now.Add(settleInterval))
	changed = !q.free
	q.free, q.mac = true, MAC{}
	return changed
}

// listAnswers adds the port's answers to those of other ports.
func (p *port) listAnswers(out map[netip.Addr]Answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordRun(time.Now())
	for addr, q := range p.inquiries {
		switch known := out[addr]; {
		case q.mac != (MAC{}):
			out[addr] = Answer{MAC: q.mac}
		case q.free && known.MAC == (MAC{}):
			out[addr] = Answer{Free: true}
		}
	}
}
