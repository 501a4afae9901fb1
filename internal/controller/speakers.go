package controller

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unique"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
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
// method and await may be called on nil: if the configuration is a ConfigMap, speakers have no CRDs for
// their reports.
type speakers struct {
	slices, speakers, nodes cache.SharedIndexInformer
	summaries               cache.SharedIndexInformer // what speakers read instead of Nodes

	unsettledDelay time.Duration // unsettledDelay, shorter in tests

	queue  *queue
	states map[string]reports.State // of the speakers by node; nil until setStates
	due    fifo                     // Services to check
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

// Indexes of the AnnouncementSlices.
const (
	indexService = "service"
	indexNode    = "node"
)

func newSpeakers(c *kube.Client) *speakers {
	s := &speakers{
		slices: c.AnnouncementSlices(), speakers: c.Speakers(), nodes: c.Nodes(), summaries: c.NodeSummaries(), unsettledDelay: unsettledDelay,
	}
	if err := s.slices.AddIndexers(cache.Indexers{
		indexService: func(obj any) ([]string, error) {
			var keys []string
			for key := range servicesIn(obj) {
				keys = append(keys, key.String())
			}
			return keys, nil
		},
		indexNode: func(obj any) ([]string, error) {
			slice, _ := obj.(*v1beta1.AnnouncementSlice)
			return []string{slice.NodeName}, nil
		},
	}); err != nil {
		panic(err) // only after the informer has started
	}
	for i, trim := range map[cache.SharedIndexInformer]cache.TransformFunc{s.nodes: trimNode, s.slices: trimSlice} {
		if err := i.SetTransform(trim); err != nil {
			panic(err) // only after the informer has started
		}
	}
	return s
}

// anyPeer replaces the peers of an announcement, because only their presence matters.
var anyPeer = []string{"any"}

// trimSlice keeps only what service.ConditionAnnounced needs, sorted by Service, with one copy of each string: with BGP, each
// node reports every Service.
func trimSlice(obj any) (any, error) {
	s, ok := obj.(*v1beta1.AnnouncementSlice)
	if !ok {
		return obj, nil
	}
	s.ManagedFields, s.OwnerReferences = nil, nil
	for i := range s.Announcements {
		a := &s.Announcements[i]
		a.Interfaces = nil
		if len(a.Peers) > 0 {
			a.Peers = anyPeer
		}
		a.Namespace, a.Name, a.Address = unique.Make(a.Namespace).Value(), unique.Make(a.Name).Value(), unique.Make(a.Address).Value()
		a.Role, a.Protocol = unique.Make(a.Role).Value(), unique.Make(a.Protocol).Value()
	}
	for i := range s.Attempts {
		a := &s.Attempts[i]
		a.Namespace, a.Name, a.Address = unique.Make(a.Namespace).Value(), unique.Make(a.Name).Value(), unique.Make(a.Address).Value()
		a.Result = unique.Make(a.Result).Value()
		a.Subnet, a.Router = unique.Make(a.Subnet).Value(), unique.Make(a.Router).Value()
	}
	slices.SortStableFunc(s.Announcements, func(x, y v1beta1.Announcement) int {
		return compareServices(keyOfAnnouncement(x), keyOfAnnouncement(y))
	})
	slices.SortStableFunc(s.Attempts, func(x, y v1beta1.Attempt) int { return compareServices(keyOfAttempt(x), keyOfAttempt(y)) })
	return s, nil
}

func keyOfAnnouncement(a v1beta1.Announcement) types.NamespacedName {
	return types.NamespacedName{Namespace: a.Namespace, Name: a.Name}
}

func keyOfAttempt(a v1beta1.Attempt) types.NamespacedName {
	return types.NamespacedName{Namespace: a.Namespace, Name: a.Name}
}

func compareServices(x, y types.NamespacedName) int {
	return cmp.Or(strings.Compare(x.Name, y.Name), strings.Compare(x.Namespace, y.Namespace))
}

// about returns the part of a list, sorted by Service, that is about one Service.
func about[T any](all []T, key types.NamespacedName, keyOf func(T) types.NamespacedName) []T {
	first, _ := slices.BinarySearchFunc(all, key, func(a T, key types.NamespacedName) int { return compareServices(keyOf(a), key) })
	last := first
	for last < len(all) && keyOf(all[last]) == key {
		last++
	}
	return all[first:last]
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

// entries are what an AnnouncementSlice says about one Service.
type entries struct {
	announcements []v1beta1.Announcement
	attempts      []v1beta1.Attempt
}

// equal reports whether two entries lead to the same conditions.
func (e entries) equal(o entries) bool {
	return slices.EqualFunc(e.announcements, o.announcements, func(x, y v1beta1.Announcement) bool {
		return x.Address == y.Address && x.Role == y.Role && x.Protocol == y.Protocol && x.Reason == y.Reason && x.Message == y.Message &&
			(len(x.Peers) == 0) == (len(y.Peers) == 0)
	}) && slices.EqualFunc(e.attempts, o.attempts, func(x, y v1beta1.Attempt) bool {
		return x.Address == y.Address && x.Result == y.Result && x.Reason == y.Reason && x.Port == y.Port &&
			x.Subnet == y.Subnet && x.Router == y.Router && x.Request == y.Request
	})
}

// servicesIn returns the content of an AnnouncementSlice by Service; nil for any other object.
func servicesIn(obj any) map[types.NamespacedName]entries {
	if gone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		obj = gone.Obj
	}
	slice, ok := obj.(*v1beta1.AnnouncementSlice)
	if !ok {
		return nil
	}
	out := map[types.NamespacedName]entries{}
	for _, a := range slice.Announcements {
		e := out[keyOfAnnouncement(a)]
		e.announcements = append(e.announcements, a)
		out[keyOfAnnouncement(a)] = e
	}
	for _, a := range slice.Attempts {
		e := out[keyOfAttempt(a)]
		e.attempts = append(e.attempts, a)
		out[keyOfAttempt(a)] = e
	}
	return out
}

// sliceHandler rechecks the Services about which a slice says something else.
func (c *Controller) sliceHandler() cache.ResourceEventHandler {
	changed := func(before, after any) {
		old, now := servicesIn(before), servicesIn(after)
		c.update(func() {
			for key := range old {
				if !old[key].equal(now[key]) {
					c.speakers.recheck(key)
				}
			}
			for key := range now {
				if _, known := old[key]; !known {
					c.speakers.recheck(key)
				}
			}
		})
	}
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(obj any) { changed(nil, obj) }, UpdateFunc: changed, DeleteFunc: func(obj any) { changed(obj, nil) },
	}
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
	objs, err := s.slices.GetIndexer().ByIndex(indexNode, name)
	if err != nil {
		return // only if the index does not exist
	}
	for _, obj := range objs {
		for key := range servicesIn(obj) {
			s.recheck(key)
		}
	}
}

// evaluate returns what the Speakers say together. It reads only caches.
func (s *speakers) evaluate() reports.Speakers {
	return reports.SpeakersOf(listOf[v1beta1.Speaker](s.speakers), func(name string) bool {
		node, _, _ := s.nodes.GetStore().GetByKey(name)
		return nodeReady(node)
	})
}

// setStates sets the states of the speakers, and rechecks the Services of each one whose state has changed.
func (s *speakers) setStates(states map[string]reports.State) {
	if !s.synced() {
		return
	}
	before := s.states
	s.states = states
	if before == nil {
		return // every Service is checked when a controller starts
	}
	for node := range before {
		if s.states[node] != before[node] {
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
	objs, err := s.slices.GetIndexer().ByIndex(indexService, key.String())
	if err != nil {
		return nil, nil // only if the index does not exist
	}
	for _, obj := range objs {
		slice := obj.(*v1beta1.AnnouncementSlice)
		if _, exists, _ := s.nodes.GetStore().GetByKey(slice.NodeName); !exists {
			continue
		}
		state := s.states[slice.NodeName]
		for i, all := 0, about(slice.Announcements, key, keyOfAnnouncement); i < len(all); i++ {
			announcements = append(announcements, reports.Announcement{Announcement: &all[i], Slice: slice, State: state})
		}
		for i, all := 0, about(slice.Attempts, key, keyOfAttempt); i < len(all); i++ {
			attempts = append(attempts, reports.Attempt{Attempt: &all[i], Node: slice.NodeName, State: state})
		}
	}
	return announcements, attempts
}
