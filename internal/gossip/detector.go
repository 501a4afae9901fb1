package gossip

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// This file detects failed members. Memberlist probes one member at a time. To detect a failure within a quarter of a
// second, it would have to probe so often that all nodes are busy. Therefore members send heartbeats.
//
// All members sort the ring by the same hash. Each member sends its heartbeats to the next two, its watchers. Nothing
// else is sent until a heartbeat is missing. These are the steps then, with the times of tuning:
//
//	heartbeat + late after the last one   the watcher requests a heartbeat from the member, up to firstRequests times
//	1 x answer later                      the watcher reports the member to all others, and requests again
//	                                      each of the others requests a heartbeat too
//	2 x answer later                      the watcher repeats its report, for those that have missed it
//	2 x and 3 x answer later              all that still have no answer request again, and ask the member's monitors
//	4 x answer later                      all that still have no answer consider the member lost
//
// Each member decides by the answers that it receives itself. To a member that was notified, the report counts as the
// first unanswered request, so that all decide at the same time. A member that gets an answer informs all others if it
// is a monitor of the suspected node (see monitorsOf). So a member stays that only some others can reach, if a monitor
// is among them. No single lost packet changes that, because the monitors are asked again.
//
// Memberlist detects the failure some seconds later and forgets the member. Until then, a heartbeat is requested from
// the lost member in each interval, and the member is alive again as soon as it answers. If memberlist is first, its
// verdict counts as a report.

const (
	// watcherCount is how many members receive the heartbeats of each one. With two, a failure is detected even if one
	// watcher fails at the same time.
	watcherCount = 2

	// speaksHeartbeats is the first version of memberlist's delegate protocol whose members send heartbeats. All
	// members support version 0.
	speaksHeartbeats = 1

	// maxUnanswered is the number of unanswered requests in a row after which a member is lost.
	maxUnanswered = 4

	// firstRequests is how often a watcher sends its first request while it waits for the answer. All members take part in
	// a suspicion, so the cost of needless ones grows with the square of the ring. With a single request and 1 % loss,
	// 1,000 members have nearly three of them per second, which cost more than all heartbeats.
	firstRequests = 3

	// reports is how many of its unanswered requests a watcher reports to all others. A member that misses all reports
	// learns of the failure half a second later, by an exchange of full states.
	reports = 2

	// newcomerBeats is the number of intervals in which no heartbeat is expected from a new member, because it may not
	// know all others yet.
	newcomerBeats = 2

	// readTime is how long a member waits before it checks again whether it has read all packets.
	readTime = 2 * time.Millisecond

	// secondHand is how long an indirect sign of life replaces answers from a member that does not answer directly.
	secondHand = time.Second
)

// detector decides which other members are alive. It has no lock, timer or socket: its methods say what to do. Ring
// calls them with its mu held.
type detector struct {
	self     string // this member's name
	instance uint32 // and the run of its process
	joined   bool   // this member is in the ring
	tuning   tuning
	peers    map[string]*liveness // all other members that are alive, or that memberlist considers so
	watchers []memberlist.Address // members that receive this one's heartbeats
	nextBeat time.Time            // when the next one is due
	sent     uint32               // number of heartbeats sent

	// With these, no heartbeat and no timer costs a look at all peers.
	order     []*liveness // the peers that send heartbeats and are not lost, sorted by place
	monitored []*liveness // the peers that are expected or suspected: a heartbeat is requested from them when it is due
}

// place is a member's place in an order that is the same for all members.
type place struct {
	hash uint64
	node string
}

// placeOf returns a member's place in the order for a purpose.
func placeOf(node string, purpose []byte) place { return place{hashMember(node, purpose), node} }

func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(p.hash, o.hash), strings.Compare(p.node, o.node))
}

// liveness is what the detector knows about another member.
type liveness struct {
	place      place
	addr       memberlist.Address
	beats      bool      // it sends heartbeats; earlier versions do not
	instance   uint32    // of the member; heartbeats of other instances are ignored
	count      uint32    // the highest one of its heartbeats
	received   uint64    // which of the 64 heartbeats up to count have arrived, the last one in the lowest bit
	deaf       int       // heartbeats in a row that say that it receives nothing from this member
	expected   bool      // this member is one of its watchers
	due        time.Time // when a heartbeat is requested if none has arrived
	asked      int       // how often a heartbeat was requested before the first request counted as unanswered
	unanswered int       // requests in a row without an answer
	streamed   bool      // while it was suspected, a heartbeat came by TCP. It has not answered directly since
	unlisted   bool      // memberlist considers it dead, and will not report that again
	lost       *record   // the member's record when it was lost; nil if it is not lost
}

// suspected reports whether the member does not answer.
func (p *liveness) suspected() bool { return p.unanswered > 0 || p.lost != nil }

// update adds a member or updates it.
func (d *detector) update(m record, now time.Time) {
	p := d.peers[m.Node]
	if p == nil || p.lost != nil {
		d.forget(m.Node)
		p = &liveness{place: placeOf(m.Node, nil), due: now.Add(newcomerBeats * d.tuning.heartbeat)}
		d.peers[m.Node] = p
	}
	if p.instance != m.instance {
		p.instance, p.count, p.received = m.instance, 0, 1 // counts begin at 1
	}
	p.addr, p.beats = memberlist.Address{Addr: m.Addr.String(), Name: m.Node}, m.protocol >= speaksHeartbeats
	d.setInOrder(p, p.beats)
}

// forget removes a member.
func (d *detector) forget(node string) {
	if p := d.peers[node]; p != nil {
		d.setInOrder(p, false)
		d.monitored = slices.DeleteFunc(d.monitored, func(o *liveness) bool { return o == p })
		delete(d.peers, node)
	}
}

// setInOrder adds a member to the order, or removes it.
func (d *detector) setInOrder(p *liveness, in bool) {
	switch at, found := d.find(p.place); {
	case in && !found:
		d.order = slices.Insert(d.order, at, p)
	case found && !in:
		d.order = slices.Delete(d.order, at, at+1)
	}
}

// find returns the index of a place in the order, or of the next one.
func (d *detector) find(at place) (index int, found bool) {
	return slices.BinarySearchFunc(d.order, at, func(p *liveness, at place) int { return p.place.compare(at) })
}

// monitor adds a member to the monitored ones. assign removes it when it is neither expected nor suspected.
func (d *detector) monitor(p *liveness) {
	if !slices.Contains(d.monitored, p) {
		d.monitored = append(d.monitored, p)
	}
}

// next returns the next time at which a heartbeat or a request is due.
func (d *detector) next() time.Time {
	next := d.nextBeat
	for _, p := range d.monitored {
		if p.due.Before(next) {
			next = p.due
		}
	}
	return next
}

// beat returns the members that must receive a heartbeat now.
func (d *detector) beat(now time.Time) []memberlist.Address {
	if now.Before(d.nextBeat) {
		return nil
	}
	d.nextBeat = now.Add(idle.Within(d.tuning.heartbeat))
	return d.watchers
}

// heartbeat returns this member's next heartbeat.
func (d *detector) heartbeat(digest uint64, flags byte, reached ...string) section {
	d.sent++
	return heartbeat{node: d.self, instance: d.instance, count: d.sent, digest: digest, flags: flags, reached: reached}.section()
}

// overdue returns the members from which a heartbeat must be requested now. Those in suspected must be reported to
// all others. Those in lost have not answered maxUnanswered requests: the caller must remove them with lose. unread
// reports whether packets have arrived that were not handled yet.
func (d *detector) overdue(now time.Time, unread func() bool) (ask []memberlist.Address, suspected, lost []string) {
	for _, p := range d.monitored {
		if now.Before(p.due) {
			continue
		}
		late := now.Sub(p.due) >= d.tuning.answer // this process: it may not have read an answer that has arrived
		if !late && p.asked > 0 && p.lost == nil && unread() {
			p.due = now.Add(readTime) // the answer may be among the unread packets
			continue
		}
		p.due = now.Add(d.tuning.answer)
		switch {
		case p.lost != nil:
			p.due = now.Add(d.tuning.heartbeat)
		case p.unanswered == 0 && p.asked < firstRequests:
			p.asked++
			p.due = now.Add(d.tuning.answer / firstRequests)
		case p.asked == 0: // another member has reported it
			p.asked++
		case !late:
			p.unanswered++
			if p.expected && p.unanswered <= reports {
				suspected = append(suspected, p.addr.Name)
			}
			if p.unanswered == maxUnanswered {
				lost = append(lost, p.addr.Name)
			}
		}
		ask = append(ask, p.addr)
	}
	if len(suspected) > 0 {
		d.assign()
	}
	return ask, suspected, lost
}

// suspect starts requests to a member that another one reported, and reports whether that is news. The report counts as an
// unanswered request.
func (d *detector) suspect(node string, now time.Time) (news bool) {
	p := d.peers[node]
	if p == nil || p.suspected() || !p.beats {
		return false
	}
	p.unanswered, p.asked, p.due = 1, 0, now
	d.monitor(p)
	d.assign()
	return true
}

// setUnlisted records whether memberlist considers a member dead.
func (d *detector) setUnlisted(node string, unlisted bool) {
	if p := d.peers[node]; p != nil {
		p.unlisted = unlisted
	}
}

// lose marks a member as lost, or forgets it if memberlist already has.
func (d *detector) lose(m record) {
	p := d.peers[m.Node]
	if p.unlisted {
		d.forget(m.Node)
		return
	}
	p.unanswered, p.lost = 0, &m
	d.setInOrder(p, false)
	d.monitor(p)
}

// receive returns the sender of a heartbeat. It returns nil if the heartbeat must be ignored, because it is from
// another run of the member's process, very late, or replayed. The first one that comes from a suspected member by TCP is
// ignored too: a kernel goes on sending what a speaker wrote before it crashed.
func (d *detector) receive(h heartbeat) *liveness {
	p := d.peers[h.node]
	if p == nil || h.instance != p.instance {
		return nil
	}
	if h.count > p.count {
		p.received <<= h.count - p.count // zero from 64 on
		p.count = h.count
	}
	bit := uint64(1) << (p.count - h.count)
	if bit == 0 || p.received&bit != 0 {
		return nil
	}
	p.received |= bit
	if h.flags&flagStream != 0 && p.suspected() && !p.streamed {
		p.streamed = true
		return nil
	}
	switch {
	case h.flags&flagLost != 0:
		p.deaf++
	case h.flags&flagStream == 0: // a member can open connections that other members cannot open to it
		p.deaf = 0
	}
	return p
}

// markAlive processes a sign of life. If it is second-hand and the member does not answer directly, the next request is
// sent after secondHand: the direct path may be blocked for long. If the member was lost, its record is returned, and
// the caller must add it again.
func (d *detector) markAlive(p *liveness, now time.Time, secondhand bool) (returned *record) {
	p.due = now.Add(d.tuning.heartbeat + d.tuning.late)
	if secondhand && p.suspected() {
		p.due = now.Add(secondHand)
	}
	p.streamed = p.streamed && secondhand
	unanswered := p.unanswered
	returned, p.unanswered, p.asked, p.lost = p.lost, 0, 0, nil
	if unanswered > 0 {
		d.assign()
	}
	return returned
}

// assign selects the receivers of this member's heartbeats, and the members that it watches. Watched members that do
// not answer do not count towards watcherCount: the other watchers of their predecessors may have failed too.
func (d *detector) assign() {
	for _, p := range d.monitored {
		p.expected = false
	}
	d.watchers = nil
	if n := len(d.order); d.joined {
		successor, _ := d.find(placeOf(d.self, nil))
		for i := range min(watcherCount, n) {
			d.watchers = append(d.watchers, d.order[(successor+i)%n].addr)
		}
		for i, answer := 1, 0; i <= n && answer < watcherCount; i++ {
			p := d.order[(successor+n-i)%n]
			d.monitor(p)
			if p.expected = true; p.unanswered == 0 {
				answer++
			}
		}
	}
	d.monitored = slices.DeleteFunc(d.monitored, func(p *liveness) bool { return !p.expected && !p.suspected() })
}
