package layer2

import (
	"container/heap"
	"math/rand/v2"
	"net/netip"
	"time"
)

// repeats are the times between the first announcements of an address that arrived here. A frame can be lost, and a
// switch may be updating its tables at that moment. After 2 s, hosts send a request themselves.
var repeats = [...]time.Duration{100 * time.Millisecond, 400 * time.Millisecond, 500 * time.Millisecond, time.Second}

const (
	// verified is the number of the announcement that is followed by a probe if the address was taken over: the third,
	// 0.5 s after the first. By then, all hosts know its place, and another host that still answers for it should be
	// found.
	verified = 2

	// maxBacklogWait is how much longer the queue waits for an answer while received frames have not all been handled:
	// the answer may be one of them. During a flood, there are always more.
	maxBacklogWait  = 200 * time.Millisecond
	backlogInterval = 10 * time.Millisecond // until the backlog is checked again

	// paceCredit is how many delayed packets may be sent at once after the process was not scheduled. It must leave
	// room for the requests to one suspect and its witnesses.
	paceCredit = 5
)

// The classes of packets, most urgent first.
const (
	takeover = iota // the first announcement of an address that another node had
	probing         // the first probe for a new address
	reprobe         // the other probes
	arrival         // the first announcement of a new address, which already is in use
	repeat          // the announcements after the first, and those that defend an address
	refresh
	classes
)

// queue decides what an interface sends next, and when. It has no timer and no lock: callers pass the time.
type queue struct {
	interval, refresh time.Duration // between two packets, and between two announcements of an address if nothing changes
	noProbes          bool
	jitter            func(time.Duration) time.Duration
	backlog           func() bool // reports whether received frames were not handled yet; may be nil

	entries      map[subject]*entry
	due          [classes]byTime
	free         time.Time // when the rate limit allows the next packet
	lastReminder time.Time // when the last round of remind is due
}

// subject is an address of the port, or the address of a Question.
type subject struct {
	addr    netip.Addr
	inquiry bool // it belongs to a Question, and not to this node
}

// entry is what the queue sends about a subject at the time at.
type entry struct {
	subject
	series    int       // number of probes with which it began
	n         int       // number of announcements so far; if negative, the remaining probes
	quiet     bool      // no announcements follow its probes, unless another host answers them
	deadline  time.Time // when the time for answers to its probes ends
	deferred  int       // how often that time was extended
	reminders int       // how many are still to be sent
	early     time.Time // see refreshAt
	contested bool      // another host claims it
	rival     MAC       // see challenge; zero for none
	at        time.Time
	class     int
	pos       int // in due[class]
}

// step is what to send about an address: its nth announcement, followed by a probe if probe is set. If n is negative,
// it is only a probe. If unclaimed is set, nothing is sent: no host has answered the probes.
type step struct {
	subject
	n         int
	probe     bool
	rival     MAC // of the entry
	unclaimed bool
}

// newQueue returns an empty queue. jitter spreads announcements that would otherwise be due at the same time.
func newQueue(c Config, jitter func(time.Duration) time.Duration) *queue {
	c = c.withDefaults()
	return &queue{
		interval: time.Second / time.Duration(c.PacketsPerSecond),
		refresh:  c.Refresh,
		noProbes: c.NoProbes,
		jitter:   jitter,
		entries:  map[subject]*entry{},
	}
}

// tenth returns d, changed at random by up to a tenth.
func tenth(d time.Duration) time.Duration {
	return d - d/10 + rand.N(d/5+1)
}

// add starts the announcements of an address. If it is already queued, they start again.
func (q *queue) add(addr netip.Addr, now time.Time) {
	q.put(&entry{subject: subject{addr: addr}, at: now, class: takeover})
}

// keep adds an address whose place the neighbors know already. It is announced only as a refresh, and in the last round of remind:
// its owner's speaker may have stopped before the first one.
func (q *queue) keep(addr netip.Addr, now time.Time) {
	e := &entry{subject: subject{addr: addr}, at: now.Add(q.jitter(q.refresh)), class: refresh, n: len(repeats) + 1}
	q.put(e)
	if q.lastReminder.After(now) {
		q.refreshAt(e, q.lastReminder)
	}
}

// probe starts a number of probes for a subject at the time at. If no host answers, next returns a step that says so.
// The first announcements of the address follow, unless quiet is set.
func (q *queue) probe(s subject, at time.Time, count int, quiet bool) {
	q.put(&entry{subject: s, at: at, class: probing, series: count, n: -count, quiet: quiet})
}

// restartProbes restarts the probes for a subject at the time at, if they are not finished.
func (q *queue) restartProbes(s subject, at time.Time) {
	if e, ok := q.entries[s]; ok && (e.class == probing || e.class == reprobe) {
		q.probe(s, at, max(probes, e.series), e.quiet)
	}
}

// restartAnnouncements is like add, but only for addresses that are queued already. Their probes come first.
func (q *queue) restartAnnouncements(addrs []netip.Addr, now time.Time) {
	for _, addr := range addrs {
		if e, ok := q.entries[subject{addr: addr}]; ok && e.n > 0 {
			q.add(addr, now)
		} else if ok {
			e.quiet = false
		}
	}
}

// hasJustArrived reports whether the first announcements of an address are under way.
func (q *queue) hasJustArrived(addr netip.Addr) bool {
	e, ok := q.entries[subject{addr: addr}]
	return ok && e.n <= len(repeats)
}

// put adds an entry and removes the subject's previous one.
func (q *queue) put(e *entry) {
	q.remove(e.subject)
	q.entries[e.subject] = e
	heap.Push(&q.due[e.class], e)
}

func (q *queue) remove(s subject) {
	if e, ok := q.entries[s]; ok {
		heap.Remove(&q.due[e.class], e.pos)
		delete(q.entries, s)
	}
}

// defend starts to defend an address that another host claims. It is announced at once, unless its first announcements
// are still under way, and then every defendInterval. Each of these announcements is followed by a probe, which shows
// whether the other host still has the address.
func (q *queue) defend(addr netip.Addr, now time.Time) {
	e, ok := q.entries[subject{addr: addr}]
	if !ok || e.contested {
		return
	}
	e.contested, e.quiet = true, false
	if e.class == refresh {
		q.move(e, repeat, now)
	}
}

// retake announces an address as if it had just been taken over, unless its announcements are under way. Then the next one comes
// soon. A probe follows it.
func (q *queue) retake(addr netip.Addr, now time.Time) {
	s, soon := subject{addr: addr}, now.Add(rivalDelay)
	switch e, ok := q.entries[s]; {
	case !ok || e.quiet || e.class == refresh:
		q.add(addr, now)
	case e.class == repeat && e.at.After(soon):
		q.move(e, repeat, soon)
	}
	q.entries[s].reminders = 1
}

// hasten announces an address once more in the near future.
func (q *queue) hasten(addr netip.Addr, now time.Time) {
	if e, ok := q.entries[subject{addr: addr}]; ok {
		e.quiet = false
		q.refreshAt(e, now.Add(q.jitter(settleInterval)))
	}
}

// challenge announces an address soon, because a node outside of gossip answers for it too. A probe follows. If the rival has the
// majority, its own probe comes first.
func (q *queue) challenge(addr netip.Addr, rival MAC, now time.Time) {
	if e, ok := q.entries[subject{addr: addr}]; ok {
		q.refreshAt(e, now.Add(rivalDelay))
		e.rival, e.early = rival, now.Add(q.jitter(settleInterval))
	}
}

// refreshAt moves the next refresh of an address forward. Announcements that are under way replace it if they last that long.
func (q *queue) refreshAt(e *entry, at time.Time) {
	if e.class != refresh {
		e.early = at
	} else if at.Before(e.at) {
		q.move(e, refresh, at)
	}
}

// remind announces all addresses in the near future, in three rounds. The first one updates the neighbors as fast as the
// rate limit allows. The second one has probes, which make a node that gossip still lacks give its addresses up. The third one
// follows a second later, because a link that has just returned may lose the others.
func (q *queue) remind(now time.Time) {
	at := now.Add(q.jitter(settleInterval)) // by then, a member that has returned knows the owners
	q.lastReminder = at.Add(settleInterval)
	for _, e := range q.entries {
		if e.class == refresh {
			e.reminders, e.early = 2, q.lastReminder
		}
		q.refreshAt(e, at)
	}
}

// endDefense ends the defense that defend began.
func (q *queue) endDefense(addr netip.Addr) {
	if e, ok := q.entries[subject{addr: addr}]; ok {
		e.contested = false
	}
}

func (q *queue) move(e *entry, class int, at time.Time) {
	heap.Remove(&q.due[e.class], e.pos)
	e.class, e.at = class, at
	heap.Push(&q.due[class], e)
}

// next returns what to send now. If there is nothing, it returns an empty step, and the time until there may be
// something: forever for an empty queue.
func (q *queue) next(now time.Time) (s step, wait time.Duration) {
	if s, over := q.unclaimed(now); over {
		return s, 0
	}
	if d := q.free.Sub(now); d > 0 {
		return step{}, d
	}
	wait = forever
	for class := range q.due {
		if len(q.due[class]) == 0 {
			continue
		}
		e := q.due[class][0]
		if d := e.at.Sub(now); d > 0 {
			wait = min(wait, d)
			continue
		}
		return q.advance(e, now), 0
	}
	return step{}, wait
}

// unclaimed returns a subject whose probes no host has answered in time. It is not delayed by the rate limit, because
// the node may answer for the address from then on.
func (q *queue) unclaimed(now time.Time) (s step, over bool) {
	looked, unread := false, false
	for len(q.due[reprobe]) > 0 {
		e := q.due[reprobe][0]
		if now.Before(e.at) || now.Before(e.deadline) {
			break
		}
		if !looked {
			looked, unread = true, q.backlog != nil && q.backlog()
		}
		if unread && e.deferred < int(maxBacklogWait/backlogInterval) {
			e.deferred++
			e.deadline = now.Add(backlogInterval)
			q.move(e, reprobe, e.deadline)
			continue
		}
		switch {
		case e.inquiry:
			q.remove(e.subject)
		case e.quiet:
			q.keep(e.addr, now)
		default:
			e.n = 0
			q.move(e, arrival, now)
		}
		return step{subject: e.subject, unclaimed: true}, true
	}
	return step{}, false
}

// advance returns the step of an entry that is due, and schedules its next one.
func (q *queue) advance(e *entry, now time.Time) step {
	s := step{subject: e.subject, n: e.n, rival: e.rival}
	// The first announcement of an address that was taken over is not delayed by probes. A later probe finds a host
	// that had the address all along, or a kernel that answers itself.
	isVerified := s.n == verified && e.series == 0
	s.probe = s.n >= 0 && !q.noProbes && (e.contested || e.rival != MAC{} || e.reminders == 1 || isVerified)
	e.reminders, e.rival = max(0, e.reminders-1), MAC{}
	e.n++
	switch {
	case s.n < 0:
		if e.class == probing {
			e.deadline = now.Add(time.Duration(-s.n) * probeInterval)
		}
		next := now.Add(probeInterval) // also the minimum time for an answer
		if next.After(e.deadline) || e.n == 0 {
			e.deadline = next
		}
		q.move(e, reprobe, next)
	case s.n < len(repeats):
		q.move(e, repeat, now.Add(q.jitter(repeats[s.n])))
	case e.contested:
		q.move(e, repeat, now.Add(defendInterval+q.jitter(defendInterval/5)))
	case e.reminders > 0:
		q.move(e, refresh, now.Add(q.interval))
	case e.early.After(now):
		q.move(e, refresh, e.early)
	default:
		q.move(e, refresh, now.Add(q.jitter(q.refresh)))
	}
	q.spend(now, 1)
	if s.probe {
		q.spend(now, 1)
	}
	return s
}

// spare returns how many packets the rate limit allows at once.
func (q *queue) spare(now time.Time) int {
	if now.Before(q.free) {
		return 0
	}
	return 1 + int(min(paceCredit, now.Sub(q.free)/q.interval))
}

// spend counts packets that are sent now against the rate limit.
func (q *queue) spend(now time.Time, packets int) {
	if earliest := now.Add(-paceCredit * q.interval); q.free.Before(earliest) {
		q.free = earliest
	}
	q.free = q.free.Add(time.Duration(packets) * q.interval)
}

// waiting returns the number of entries that are delayed by the rate limit.
func (q *queue) waiting(now time.Time) int {
	n := 0
	for _, e := range q.entries {
		if !e.at.After(now) {
			n++
		}
	}
	return n
}

// forever is longer than any wait of a queue that has something in it.
const forever = 1000 * time.Hour

// byTime is a heap of entries, the earliest first. Entries with the same time are ordered by address.
type byTime []*entry

func (h byTime) Len() int { return len(h) }
func (h byTime) Less(i, j int) bool {
	if !h[i].at.Equal(h[j].at) {
		return h[i].at.Before(h[j].at)
	}
	return h[i].addr.Less(h[j].addr)
}
func (h byTime) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].pos, h[j].pos = i, j
}
func (h *byTime) Push(x any) {
	e := x.(*entry)
	e.pos = len(*h)
	*h = append(*h, e)
}
func (h *byTime) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return e
}
