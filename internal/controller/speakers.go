package controller

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
)

const (
	// announcedInterval is the minimum time between two updates of service.ConditionAnnounced: at most 20 per second, however
	// many addresses have moved. Writes that assign addresses come first.
	announcedInterval = 50 * time.Millisecond
	// announcedBatch is how many Services are checked in between.
	announcedBatch = 200
	// unsettledDelay is how long an unsettled condition must stay before it is written. For a moment no speaker reports an
	// address that moves, that has just been assigned, or whose speaker restarts.
	unsettledDelay = 10 * time.Second
)

// speakers contains the reports of speakers, and the Services whose service.ConditionAnnounced they may change. Its recheck
// and recheckNode methods and await may be called on nil: if the configuration is a ConfigMap, speakers have no CRDs for
// their reports.
type speakers struct {
	slices          *sliceCache
	speakers, nodes cache.SharedIndexInformer
	summaries       cache.SharedIndexInformer // what speakers read instead of Nodes

	unsettledDelay time.Duration // unsettledDelay, shorter in tests

	queue    *queue
	states   map[string]reports.State // of the speakers by node; nil until setStates
	sessions reports.Sessions
	due      fifo // Services to check
	// Services to write. Those whose status changes or is new come before those where only the message changes.
	urgent, other fifo
}

// fifo is a queue that contains each Service at most once.
type fifo struct {
	keys   []types.NamespacedName
	queued map[types.NamespacedName]bool
}

func newFIFO() fifo { return fifo{queued: map[types.NamespacedName]bool{}} }

func (l *fifo) add(key types.NamespacedName) {
	if !l.queued[key] {
		l.queued[key] = true
		l.keys = append(l.keys, key)
	}
}

func (l *fifo) next() (key types.NamespacedName, ok bool) {
	if len(l.keys) == 0 {
		return key, false
	}
	key, l.keys = l.keys[0], l.keys[1:]
	delete(l.queued, key)
	return key, true
}

func newSpeakers(c *kube.Client) *speakers {
	s := &speakers{
		slices: newSliceCache(c), speakers: c.Speakers(), nodes: c.Nodes(), summaries: c.NodeSummaries(), unsettledDelay: unsettledDelay,
	}
	if err := s.nodes.SetTransform(trimNode); err != nil {
		panic(err) // only after the informer has started
	}
	return s
}

// trimNode keeps what NodeSummaries need, the boot ID, and the networks of pods. It changes the object.
func trimNode(obj any) (any, error) {
	if n, ok := obj.(*corev1.Node); ok {
		n.ManagedFields, n.Spec = nil, corev1.NodeSpec{Unschedulable: n.Spec.Unschedulable, Taints: n.Spec.Taints, PodCIDRs: n.Spec.PodCIDRs}
		n.Status = corev1.NodeStatus{Conditions: n.Status.Conditions, Addresses: n.Status.Addresses, DaemonEndpoints: n.Status.DaemonEndpoints,
			NodeInfo: corev1.NodeSystemInfo{BootID: n.Status.NodeInfo.BootID}}
	}
	return obj, nil
}

func nodeReady(obj any) bool {
	n, ok := obj.(*corev1.Node)
	return ok && !cluster.NodeOf(n).NotReady
}

// run starts the caches, except that of the Nodes, which the Controller runs.
func (s *speakers) run(ctx context.Context) {
	for _, i := range []cache.SharedIndexInformer{s.slices, s.speakers, s.summaries} {
		go i.Run(ctx.Done())
	}
}

func (s *speakers) synced() bool {
	return s.slices.HasSynced() && s.speakers.HasSynced() && s.nodes.HasSynced()
}

// followSlices rechecks the Services about which a slice says something else, until stop is called.
func (c *Controller) followSlices() (stop func()) {
	if c.speakers == nil {
		return func() {}
	}
	ignored := c.speakers.slices.listen(func(changed []types.NamespacedName, ignored string) {
		if ignored != "" {
			c.recordIgnored(ignored)
		}
		c.update(func() {
			for _, key := range changed {
				c.speakers.recheck(key)
			}
		})
	})
	for _, node := range ignored {
		c.recordIgnored(node)
	}
	return func() { c.speakers.slices.listen(nil) }
}

// eventReportsIgnored is the reason of the event on a Node whose slices exceed its share.
const eventReportsIgnored = "ReportsIgnored"

func (c *Controller) recordIgnored(node string) {
	what, remedy := reports.ShareExceeded(node), strings.ReplaceAll(problem.ReportsIgnored.Remedy, "NAME", node)
	level.Warn(c.logger).Log("msg", what, "node", node)
	regarding := corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node}
	if obj, exists, _ := c.nodes.GetStore().GetByKey(node); exists {
		regarding.UID = obj.(*corev1.Node).UID
	}
	c.events.Record(kube.Event{
		Regarding: regarding, Type: corev1.EventTypeWarning, Reason: eventReportsIgnored, Action: "Read", Note: what + ": " + remedy,
	})
}

// reset clears what an earlier leader had to do.
func (s *speakers) reset(q *queue) {
	s.queue, s.due, s.urgent, s.other, s.states = q, newFIFO(), newFIFO(), newFIFO(), nil
}

// recheck queues a check of a Service's condition.
func (s *speakers) recheck(key types.NamespacedName) {
	if s != nil {
		s.due.add(key)
		s.updateSoon()
	}
}

// recheckNode queues a check of each Service that a node announces.
func (s *speakers) recheckNode(name string) {
	if s == nil {
		return
	}
	for _, slice := range s.slices.ofNode(name) {
		for _, key := range slice.services() {
			s.due.add(key)
		}
	}
	s.updateSoon()
}

// evaluate returns what the Speakers say together. It reads only caches.
func (s *speakers) evaluate() reports.Speakers {
	return reports.SpeakersOf(listOf[v1beta1.Speaker](s.speakers), func(name string) bool {
		node, _, _ := s.nodes.GetStore().GetByKey(name)
		return nodeReady(node)
	})
}

// setStates sets the states and sessions of the speakers, and rechecks the Services of each one where these have changed.
func (s *speakers) setStates(all reports.Speakers) {
	if !s.synced() {
		return
	}
	before, sessions := s.states, s.sessions
	s.states, s.sessions = all.States, all.Sessions()
	if before == nil {
		return // every Service is checked when a controller starts
	}
	for node := range before {
		was, is := sessions[node], s.sessions[node]
		if s.states[node] != before[node] || (was == nil) != (is == nil) || !slices.Equal(was, is) {
			s.recheckNode(node)
		}
	}
	for node := range s.states {
		if before[node] == reports.Gone {
			s.recheckNode(node)
		}
	}
}

// updateSoon queues the next update, if there is anything to do.
func (s *speakers) updateSoon() {
	if len(s.due.keys)+len(s.urgent.keys)+len(s.other.keys) > 0 {
		s.queue.AddAfter(announcedKey, announcedInterval)
	}
}

// reports returns what the speakers report about a Service, except those of deleted nodes.
func (s *speakers) reports(key types.NamespacedName) (announcements []reports.Announcement, attempts []reports.Attempt) {
	for _, slice := range s.slices.about(key) {
		if _, exists, _ := s.nodes.GetStore().GetByKey(slice.NodeName); !exists {
			continue
		}
		state, header := s.states[slice.NodeName], &slice.AnnouncementSlice
		for _, e := range slice.about(key) {
			if announcement, attempt := e.unpack(); announcement != nil {
				announcement = s.sessions.Confirm(slice.NodeName, announcement)
				announcements = append(announcements, reports.Announcement{Announcement: announcement, Slice: header, State: state})
			} else {
				attempts = append(attempts, reports.Attempt{Attempt: attempt, Node: slice.NodeName, State: state})
			}
		}
	}
	return reports.Distinct(announcements), reports.DistinctAttempts(attempts)
}
