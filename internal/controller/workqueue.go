package controller

import (
	"context"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"

	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/watchdog"
)

const (
	// writers is the number of parallel writes. A single writer is limited by the round trip time. With more than about ten, the
	// API server is the limit.
	writers = 16
	// slowAfter is when a write counts as slow, for example because of an admission webhook. Then another one can start in its
	// place.
	slowAfter = time.Second
	// slowWrites is the number of slow writes in a namespace from which on no other write starts there: most likely it would be
	// slow too.
	slowWrites = 4
	// firstRetry is the pause after a write's first failure. It doubles with each further one, up to lastRetry. Most failures
	// are conflicts, and the watch delivers the newer object within milliseconds.
	firstRetry = 20 * time.Millisecond
	lastRetry  = 30 * time.Second
	// lastConflict is the longest pause after a conflict. A conflict means that another client writes the object, not that the
	// API server has a problem, so longer pauses would only delay the Service.
	lastConflict = 320 * time.Millisecond
)

// queueKey is an object that may need a write, or a step that concerns several objects.
type queueKey struct {
	resource string
	key      types.NamespacedName
}

// Steps that concern several objects.
var (
	configurationKey = queueKey{resource: "configuration"} // reads the configuration
	reviewKey        = queueKey{resource: "review"}        // computes the status of all configuration objects
	announcedKey     = queueKey{resource: "announced"}     // updates service.ConditionAnnounced from the speakers' reports
)

// queue is a workqueue that retries writes to the API server. Callers hold mu, which protects the state that is written. Only
// Get, Done, Add and AddAfter may be called without it.
//
// If a key is added for two points in time, it is handed out only at the earlier one. Whoever needs the later one must add the
// key again then.
type queue struct {
	workqueue.TypedDelayingInterface[queueKey]
	mu      *watchdog.Mutex
	logger  log.Logger
	metrics queueMetrics
	// undone is called before a write is repeated because fields were reverted. times is how often they have been written.
	undone func(s queueKey, fields []string, times int)
	// refused is called once for a series of writes that the API server rejects for the same reason: see remedyFor.
	refused func(s queueKey, err error)

	slots    chan struct{}  // one element for each key in progress, except those with a slow write
	slow     map[string]int // number of slow writes by namespace
	backoff  workqueue.TypedRateLimiter[queueKey]
	failures map[queueKey]string // the last error by key, so that it is logged once
	written  history
}

func newQueue(mu *watchdog.Mutex, logger log.Logger, m queueMetrics) *queue {
	return &queue{
		TypedDelayingInterface: workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[queueKey]{
			Queue: workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[queueKey]{Name: "controller", MetricsProvider: m, Queue: &priorities{}}),
		}),
		mu: mu, logger: logger, metrics: m, undone: func(queueKey, []string, int) {}, refused: func(queueKey, error) {},
		slots: make(chan struct{}, writers), slow: map[string]int{}, failures: map[queueKey]string{}, written: newHistory(),
		backoff: workqueue.NewTypedItemExponentialFailureRateLimiter[queueKey](firstRetry, lastRetry),
	}
}

// priorities are the queue's keys by priority: the second list is used when the first one is empty, and so on.
type priorities [3]turns

// priorityOf returns the priority of a key: first the configuration, which all decisions depend on, then Services, then the
// status of other objects.
func priorityOf(s queueKey) int {
	switch s.resource {
	case configurationKey.resource:
		return 0
	case resourceServices, resourceConfigMaps:
		return 1
	default:
		return 2
	}
}

func (l *priorities) Touch(queueKey) {}

func (l *priorities) Push(s queueKey) { l[priorityOf(s)].push(s) }

func (l *priorities) Len() int { return l[0].len + l[1].len + l[2].len }

func (l *priorities) Pop() (first queueKey) {
	for i := range l {
		if l[i].len > 0 {
			return l[i].pop()
		}
	}
	return first
}

// turns is a list of keys in which namespaces take turns, so that nobody waits behind thousands of Services of one tenant.
type turns struct {
	namespaces []string              // those with keys; the first one has its turn
	keys       map[string][]queueKey // by namespace
	len        int
}

func (t *turns) push(s queueKey) {
	if t.keys == nil {
		t.keys = map[string][]queueKey{}
	}
	namespace := s.key.Namespace
	if len(t.keys[namespace]) == 0 {
		t.namespaces = append(t.namespaces, namespace)
	}
	t.keys[namespace] = append(t.keys[namespace], s)
	t.len++
}

func (t *turns) pop() queueKey {
	namespace := t.namespaces[0]
	keys := t.keys[namespace]
	t.namespaces = t.namespaces[1:]
	t.len--
	if len(keys) == 1 {
		delete(t.keys, namespace)
	} else {
		t.keys[namespace], t.namespaces = keys[1:], append(t.namespaces, namespace)
	}
	return keys[0]
}

// run calls reconcile for each key until the queue is shut down, and returns when all calls have returned.
func (q *queue) run(reconcile func(queueKey)) {
	var working sync.WaitGroup
	defer working.Wait()
	for {
		q.slots <- struct{}{}
		s, shutdown := q.Get()
		if shutdown || q.ShuttingDown() { // the next leader handles the remaining keys
			return
		}
		working.Go(func() {
			defer q.Done(s)
			defer func() { <-q.slots }()
			reconcile(s)
		})
	}
}

// write calls send, and reports whether it succeeded. The caller holds mu, which is released during the request. If the write
// fails or has to wait, the key is queued again. uid is the object's. fields are the fields that the write sets, with their
// values; none for a read.
func (q *queue) write(ctx context.Context, s queueKey, uid types.UID, fields map[string]string, send func(context.Context) error) bool {
	if q.slow[s.key.Namespace] >= slowWrites {
		q.AddAfter(s, slowAfter)
		return false
	}
	again, times := q.written.reverted(s, uid, fields, time.Now())
	if wait := q.written.pause(s, uid, fields, times, time.Now()); wait > 0 {
		q.AddAfter(s, wait)
		return false
	}
	if times > 0 {
		q.undone(s, again, times)
	}
	err := q.send(ctx, s.key.Namespace, send)
	q.metrics.writes.WithLabelValues(s.resource, result(err)).Inc()
	if err != nil {
		q.retry(s, err)
		return false
	}
	q.forget(s)
	q.written.note(s, uid, fields, time.Now())
	return true
}

// send calls the API server without holding mu. While the call is slow, another key can be handled in its place.
func (q *queue) send(ctx context.Context, namespace string, send func(context.Context) error) error {
	q.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, kube.WriteTimeout)
	defer cancel()
	begin := time.Now()
	slow := time.AfterFunc(slowAfter, func() {
		q.mu.Lock()
		q.slow[namespace]++
		q.mu.Unlock()
		<-q.slots
	})
	err := send(ctx)
	q.metrics.took.Observe(time.Since(begin).Seconds())
	wasSlow := !slow.Stop()
	if wasSlow {
		q.slots <- struct{}{}
	}
	q.mu.Lock()
	if wasSlow {
		q.slow[namespace]--
	}
	return err
}

// retry queues a key again after a pause that grows with each failure in a row.
func (q *queue) retry(s queueKey, err error) {
	pause, rejected := q.backoff.When(s), remedyFor(err) != ""
	if !rejected && (apierrors.IsConflict(err) || apierrors.IsNotFound(err) || apierrors.IsAlreadyExists(err)) { // the watch will deliver the newer object
		pause = min(pause, lastConflict)
	} else if text := err.Error(); text != q.failures[s] {
		q.failures[s] = text
		level.Warn(q.logger).Log("msg", "write failed, retrying", "resource", s.resource, "name", name(s.key), "err", err)
		if rejected {
			q.refused(s, err)
		}
	}
	q.AddAfter(s, pause)
}

// forget clears the failures of a key.
func (q *queue) forget(s queueKey) {
	q.backoff.Forget(s)
	delete(q.failures, s)
}

func result(err error) string {
	switch {
	case err == nil:
		return "ok"
	case apierrors.IsConflict(err):
		return "conflict"
	default:
		return "error"
	}
}

// name formats a key without the slash if it has no namespace.
func name(key types.NamespacedName) string {
	if key.Namespace == "" {
		return key.Name
	}
	return key.String()
}
