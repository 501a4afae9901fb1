package layer2

import (
	"net/netip"
	"slices"
	"time"
)

// inquiry is a port's state of a Question.
type inquiry struct {
	Question
	trial
	answer Answer
}

// Ask replaces the open Questions. Each address is probed at once, and then about every second while its Question is
// open. Changed is signaled when Answers may return something new.
func (a *Announcer) Ask(questions []Question) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.EqualFunc(questions, a.questions, Question.Equal) {
		return
	}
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
		if q := p.inquiries[addr]; q == nil || q.Take != want.Take || q.To != want.To {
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
		p.inquiries[addr] = &inquiry{Question: open[addr]}
		p.inquiries[addr].start(p.queue, time.Now())
	}
	p.wakeSender()
	p.mu.Unlock()
	p.listen(remove, false, false)
}

// asks reports whether the port waits for the answers of witnesses.
func (p *port) asks() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return len(p.inquiries) > 0 || len(p.suspects) > 0 || len(p.checks.trials) > 0
}

// start starts the probes of a Question.
func (q *inquiry) start(out *queue, now time.Time) {
	q.began, q.answer.Free = now, false
	q.queueProbes(out, now)
}

// queueProbes queues a series of probes.
func (q *inquiry) queueProbes(out *queue, at time.Time) {
	count := doubtProbes
	if q.Take {
		count = takeProbes
	}
	out.probe(subject{q.Addr, true}, at, count, true)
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
	if !q.reachedLink(p.neighbors.heard) || p.mayLackUplink(now) {
		if now.Sub(q.began) < settleInterval {
			p.queue.probe(subject{addr, true}, now, 1, true)
		} else {
			q.queueProbes(p.queue, now.Add(settleInterval))
		}
		return false
	}
	q.queueProbes(p.queue, now.Add(settleInterval))
	changed = !q.answer.Free
	q.answer = Answer{Free: true}
	return changed
}

// listAnswers adds the port's answers to those of other ports.
func (p *port) listAnswers(out map[netip.Addr]Answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordRun(time.Now())
	for addr, q := range p.inquiries {
		if q.answer.MAC != (MAC{}) || q.answer.Free && out[addr].MAC == (MAC{}) {
			out[addr] = q.answer
		}
	}
}
