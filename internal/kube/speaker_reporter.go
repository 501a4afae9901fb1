package kube

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
)

const (
	// reportSoon is how long changes are collected before they are written. Most of an election of 1,000 addresses is over by
	// then. Users who watch the cluster see a move within a second.
	reportSoon = 300 * time.Millisecond
	// reportRest is the minimum time between two rounds. If the API server is slow, it is reportShare times as long as the last
	// round, so that many speakers do not overload the server.
	reportRest  = time.Second
	reportShare = 10
	// reportLate is the longest time between two rounds. With it, reports are never older than 10 s.
	reportLate = 8 * time.Second
	// reportUrgent is the minimum time between two urgent writes, so that the deaths of many nodes cause only a few.
	reportUrgent = 100 * time.Millisecond
	// reportRefused is the longest pause between attempts of an urgent write. The API server may reject the writes of all
	// speakers until somebody corrects the cause.
	reportRefused = time.Second
	// reportTimeout limits a round, reportFlush the last round of a process.
	reportTimeout = 5 * time.Second
	reportFlush   = 2 * time.Second
)

// Reporter writes a speaker's reports: the Speaker and the AnnouncementSlices of its node. It compares the current state with
// the objects in the API server, and writes the differences in rounds. Some changes are urgent and do not wait for a round:
// which nodes are unreachable, and whether this node is separated from the majority. Changes by other clients are reverted.
type Reporter struct {
	node    string
	logger  log.Logger
	own     *ownObjects
	changed chan struct{}
	urgent  chan struct{}

	soon, rest, late time.Duration
	timeout          time.Duration
	routesEnd        time.Time // see Resume

	mu       sync.Mutex
	uid      types.UID              // of the Node, which owns the objects
	status   *v1beta1.SpeakerStatus // nil until SetStatus is called
	pending  map[netip.Addr][]v1beta1.Announcement
	complete bool                             // SetAnnouncements was called
	tried    map[netip.Addr][]v1beta1.Attempt // changed since the last round
	triedAll bool                             // they replace all others

	// Used only by the goroutine of Run.
	lastUrgent  time.Time     // time of the last urgent write
	urgentPause time.Duration // minimum time until the next urgent write
	lastCounts  time.Time     // see countsWait
	wanted      *nodeReport   // nil until the first round after SetAnnouncements
	alarm       *time.Timer   // see notifyAt
	alarmAt     time.Time
	failure     string // the last logged error
}

// NewReporter returns the reporter of a node's speaker. Run reads and writes the objects.
func NewReporter(c *Client, node string, logger log.Logger, reg prometheus.Registerer) *Reporter {
	r := &Reporter{
		node: node, logger: logger, changed: make(chan struct{}, 1), urgent: make(chan struct{}, 1),
		soon: reportSoon, rest: reportRest, late: reportLate, timeout: reportTimeout, urgentPause: reportUrgent,
		pending: map[netip.Addr][]v1beta1.Announcement{}, tried: map[netip.Addr][]v1beta1.Attempt{},
	}
	r.own = newOwnObjects(c, node, reg, r.notify)
	return r
}

// Resume says that a speaker has served on this node since its kernel started, so that its routes are about to be announced
// again. It must be called before Run.
func (r *Reporter) Resume() { r.routesEnd = time.Now().Add(noPeersWait) }

// SetStatus sets the speaker's status and the UID of its Node. If the UID is empty, the Node does not exist, and nothing is
// written. Transition times of conditions are set automatically.
func (r *Reporter) SetStatus(node types.UID, status v1beta1.SpeakerStatus) {
	r.mu.Lock()
	changed := r.uid != node || r.status == nil || !equality.Semantic.DeepEqual(*r.status, status)
	// Other speakers report a separated node as unreachable. By then the controller must know that this node misses them too,
	// and is therefore alive. When it is connected again, that must no longer count: the node could die.
	urgent := changed && r.status != nil && (!equality.Semantic.DeepEqual(r.status.Unreachable, status.Unreachable) ||
		r.status.Gossip.Majority != status.Gossip.Majority || !slices.Equal(r.status.Gossip.Missing, status.Gossip.Missing))
	r.uid, r.status = node, &status
	r.mu.Unlock()
	if changed {
		r.notify()
	}
	if urgent {
		idle.Notify(r.urgent)
	}
}

// SetAnnouncements replaces the announcements of these addresses. The first call must contain all addresses. Since is set
// automatically. An announcement with the same role as before keeps its time, even from an earlier process.
func (r *Reporter) SetAnnouncements(changed map[netip.Addr][]v1beta1.Announcement) {
	now := microTime(time.Now()) // the next round can be seconds later
	r.mu.Lock()
	news := !r.complete || len(changed) > 0
	for addr, announcements := range changed {
		r.pending[addr] = slices.Clone(announcements)
		for i := range announcements {
			r.pending[addr][i].Since = now
		}
	}
	r.complete = true
	r.mu.Unlock()
	if news {
		r.notify()
	}
}

// SetAttempts replaces what this node found when it tried addresses. An attempt without a Result keeps the one that was last reported, even by an
// earlier process.
func (r *Reporter) SetAttempts(all []v1beta1.Attempt) {
	r.mu.Lock()
	r.tried, r.triedAll = map[netip.Addr][]v1beta1.Attempt{}, true
	for _, a := range all {
		addr, _ := netip.ParseAddr(a.Address)
		r.tried[addr] = append(r.tried[addr], a)
	}
	r.mu.Unlock()
	r.notify()
}

// ChangeAttempts is SetAttempts for some addresses.
func (r *Reporter) ChangeAttempts(changed map[netip.Addr][]v1beta1.Attempt) {
	r.mu.Lock()
	maps.Copy(r.tried, changed)
	r.mu.Unlock()
	r.notify()
}

func (r *Reporter) notify() { idle.Notify(r.changed) }

// notifyAt causes a round at a time, or an earlier one that must call it again.
func (r *Reporter) notifyAt(at time.Time) {
	if r.alarmAt.After(time.Now()) && !at.Before(r.alarmAt) {
		return
	}
	if r.alarm != nil {
		r.alarm.Stop()
	}
	r.alarm, r.alarmAt = time.AfterFunc(time.Until(at), r.notify), at
}

// Run writes until ctx is done, and then once more.
func (r *Reporter) Run(ctx context.Context) {
	if r.own.run(ctx) != nil {
		return // ctx is done
	}
	var next time.Time // time of the next round at the earliest
	for rest := r.rest; ; {
		await(ctx, r, r.changed)
		if !await(ctx, r, time.After(max(r.soon, time.Until(next)))) {
			r.round(reportFlush, lastRound)
			return
		}
		began := time.Now()
		switch busy, err := r.round(r.timeout, regularRound); {
		case !busy:
			continue
		case err == nil:
			rest = max(r.rest, reportShare*time.Since(began))
		default:
			rest *= 2
		}
		rest = min(rest, r.late)
		next = time.Now().Add(rest)
	}
}

// await waits for a value. In the meantime it writes urgent changes. It returns false if ctx is done first.
func await[T any](ctx context.Context, r *Reporter, value <-chan T) bool {
	for {
		urgent, rested := r.urgent, (<-chan time.Time)(nil)
		if rest := time.Until(r.lastUrgent.Add(r.urgentPause)); rest > 0 {
			urgent, rested = nil, time.After(rest)
		}
		select {
		case <-ctx.Done():
			return false
		case <-value:
			return true
		case <-rested:
		case <-urgent:
			r.round(r.timeout, urgentRound)
			r.lastUrgent = time.Now()
		}
	}
}

type roundKind int

const (
	regularRound roundKind = iota
	urgentRound            // writes only the Speaker
	lastRound              // of the process
)

// round writes each object that differs from the desired state, and reports whether there was any. It ends at the first
// failure, and the next round continues. Only the timeout cancels a write, because its result would be unknown.
func (r *Reporter) round(limit time.Duration, kind roundKind) (busy bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	began, urgent := time.Now(), kind == urgentRound
	for _, write := range r.due(urgent) {
		if busy && kind == regularRound && r.yields(time.Since(began)) {
			r.notify()
			break
		}
		busy = true
		if err = write(ctx); err == nil {
			continue
		}
		if r.notify(); urgent {
			idle.Notify(r.urgent)
			r.urgentPause = min(2*r.urgentPause, reportRefused)
		}
		if text := err.Error(); text != r.failure && !outdated(err) {
			r.failure = text
			level.Warn(r.logger).Log("msg", "cannot write this speaker's status, retrying", "node", r.node, "err", err)
		}
		return busy, err
	}
	if busy {
		r.failure, r.urgentPause = "", reportUrgent
	}
	return busy, nil
}

// yields reports whether a round of many writes leaves the rest to the next one: before its time is up, or for an urgent write.
func (r *Reporter) yields(elapsed time.Duration) bool {
	return elapsed > r.timeout/2 || elapsed > reportUrgent && len(r.urgent) > 0
}

// due returns the necessary writes. If urgent is true, it returns only those of the Speaker.
func (r *Reporter) due(urgent bool) []func(context.Context) error {
	r.mu.Lock()
	uid, status, complete := r.uid, r.status, r.complete
	r.mu.Unlock()
	if uid == "" || status == nil {
		return nil
	}
	owners := []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: r.node, UID: uid}}
	due := r.dueSpeaker(owners, status, complete)
	if complete && !urgent {
		due = append(due, r.dueSlices(owners)...)
	}
	return due
}

// dueSpeaker returns the necessary writes of the Speaker. Until this speaker has joined the others, the previous process's
// reports about other nodes stay, for example that a node is dead.
func (r *Reporter) dueSpeaker(owners []metav1.OwnerReference, status *v1beta1.SpeakerStatus, hasJoined bool) (due []func(context.Context) error) {
	have := r.own.speaker()
	if have != nil && !equality.Semantic.DeepEqual(have.OwnerReferences, owners) {
		due = append(due, r.own.delete(have)) // it belongs to a deleted Node of the same name
		have = nil
	}
	next := &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: r.node, OwnerReferences: owners}}
	if have == nil {
		due = append(due, r.own.create(next)) // the status needs a second write
	} else {
		next = have.DeepCopy()
	}
	before := next.Status
	next.Status = *status.DeepCopy()
	if !hasJoined {
		next.Status.Gossip, next.Status.Unreachable = before.Gossip, before.Unreachable
	}
	// Conditions that the speaker no longer reports are removed.
	kept := slices.DeleteFunc(slices.Clone(before.Conditions), func(c metav1.Condition) bool {
		return meta.FindStatusCondition(status.Conditions, c.Type) == nil
	})
	next.Status.Conditions, _ = NextConditions(next.Generation, kept, status.Conditions, time.Now())
	if have == nil || !equality.Semantic.DeepEqual(before, next.Status) && !r.countsWait(before, next.Status) {
		due = append(due, r.own.update(next))
	}
	return due
}

// countsWait reports whether only the numbers of prefixes have changed, and that is not to be written yet. With BGP, each new
// Service would rewrite the Speakers of all nodes.
func (r *Reporter) countsWait(before, next v1beta1.SpeakerStatus) bool {
	if len(before.Sessions) != len(next.Sessions) {
		return false
	}
	next.Sessions = slices.Clone(next.Sessions)
	for i, was := range before.Sessions {
		if is := &next.Sessions[i]; min(was.PrefixesSent, is.PrefixesSent) > manyPrefixes {
			is.PrefixesSent = was.PrefixesSent
		}
	}
	if !equality.Semantic.DeepEqual(before, next) {
		return false
	}
	if end := r.lastCounts.Add(r.late); time.Now().Before(end) {
		r.notifyAt(end)
		return true
	}
	r.lastCounts = time.Now()
	return false
}

// dueSlices returns the necessary writes of slices. An entry that moves to another slice is added before it is removed.
func (r *Reporter) dueSlices(owners []metav1.OwnerReference) []func(context.Context) error {
	var foreign, creates, updates, deletes []func(context.Context) error
	stored := map[int]*v1beta1.AnnouncementSlice{}
	for _, s := range r.own.slices() {
		if number, ok := r.numberOf(s.Name); ok && slices.Equal(s.OwnerReferences, owners) {
			stored[number] = s
		} else {
			foreign = append(foreign, r.own.delete(s))
		}
	}
	r.updateWanted(stored)
	for number, want := range r.wanted.slices {
		have := stored[number]
		if have == want.equals && (have != nil || len(want.entries) == 0) {
			continue
		}
		want.equals = nil
		announcements, attempts := want.content()
		switch {
		case len(want.entries) == 0:
			deletes = append(deletes, r.own.delete(have))
		case have == nil:
			creates = append(creates, r.own.create(&v1beta1.AnnouncementSlice{
				ObjectMeta: metav1.ObjectMeta{Name: r.node + "-" + strconv.Itoa(number), OwnerReferences: owners},
				NodeName:   r.node, Announcements: announcements, Attempts: attempts,
			}))
		case equality.Semantic.DeepEqual(have.Announcements, announcements) && equality.Semantic.DeepEqual(have.Attempts, attempts):
			want.equals = have
		default:
			next := *have
			next.Announcements, next.Attempts = announcements, attempts
			updates = append(updates, r.own.update(&next))
		}
	}
	return slices.Concat(foreign, creates, updates, deletes)
}

// maxSlices limits the numbers of slices that are recognized as ours.
const maxSlices = 10_000

// numberOf parses the number in a slice's name.
func (r *Reporter) numberOf(name string) (int, bool) {
	digits, ok := strings.CutPrefix(name, r.node+"-")
	n, err := strconv.Atoi(digits)
	return n, ok && err == nil && n >= 0 && n < maxSlices && strconv.Itoa(n) == digits
}

// updateWanted updates the desired content of the slices. The first call starts with the stored ones.
func (r *Reporter) updateWanted(stored map[int]*v1beta1.AnnouncementSlice) {
	r.mu.Lock()
	pending, tried, triedAll := r.pending, r.tried, r.triedAll
	r.pending, r.tried, r.triedAll = map[netip.Addr][]v1beta1.Announcement{}, map[netip.Addr][]v1beta1.Attempt{}, false
	r.mu.Unlock()
	if r.wanted == nil {
		r.wanted = newNodeReport(stored, pending, r.routesEnd)
	}
	for number := range stored {
		r.wanted.numbered(number) // also one that is not wanted, so that it is deleted
	}
	r.wanted.setAnnouncements(pending, time.Now())
	r.wanted.setAttempts(tried, triedAll)
	r.wanted.arrange()
	if !r.wanted.until.IsZero() {
		r.notifyAt(r.wanted.until)
	}
}
