package kube

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/text"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/internal/metrics"
)

// Event is an event about an object.
type Event struct {
	Regarding corev1.ObjectReference
	Type      string // corev1.EventTypeNormal or corev1.EventTypeWarning
	Reason    string // what happened, in CamelCase
	Action    string // the attempted action, in CamelCase
	Note      string // a sentence
}

const (
	// eventQueue is the number of events that can wait. More are dropped and counted, because events must not use unlimited
	// memory or delay the assignment of addresses.
	eventQueue = 4096
	// eventShare limits the waiting events of one namespace to this multiple of the room that is left. Alone, it can fill seven
	// eighths of the queue.
	eventShare = 7
	// eventWriters is the number of parallel writes. It is low, because other writes are more important.
	eventWriters = 2
	// eventTimeout limits one attempt. There are up to eventTries attempts, with eventPause between them.
	eventTimeout = 5 * time.Second
	eventTries   = 3
	eventPause   = time.Second
	// eventFlush is how long waiting events may be written after the process was stopped.
	eventFlush = 2 * time.Second
	// maxNote is the API's limit for an event's note, in bytes.
	maxNote = 1024
)

// Events writes events in the background. client-go's recorder is not used because it combines events with the same reason into
// a series with the first note. The event for a second address would contain the first address.
type Events struct {
	client     *Client
	controller string
	instance   string
	logger     log.Logger
	queue      chan *eventsv1.Event
	total      *prometheus.CounterVec
	recorded   atomic.Int64 // makes names differ if the clock has not advanced

	mu      sync.Mutex
	waiting map[string]int // events in the queue, by namespace
}

// NewEvents returns a writer whose events have this controller as their source. Run writes them.
func NewEvents(c *Client, controller string, logger log.Logger, reg prometheus.Registerer) *Events {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	f := metrics.Factory{Registerer: reg}
	e := &Events{
		client:     c,
		controller: "heraldlb.io/" + controller,
		instance:   controller + "-" + host,
		logger:     logger,
		queue:      make(chan *eventsv1.Event, eventQueue),
		waiting:    map[string]int{},
		total:      f.CounterVec("herald_events_total", "Events by result: written, failed, or dropped because the queue was full.", "result"),
	}
	f.GaugeFunc("herald_events_queue_depth", "Events waiting to be written.", func() float64 { return float64(len(e.queue)) })
	for _, result := range []string{"written", "failed", "dropped"} {
		e.total.WithLabelValues(result)
	}
	return e
}

// Record queues an event. It never blocks.
func (e *Events) Record(ev Event) {
	now := time.Now()
	namespace := ev.Regarding.Namespace
	if namespace == "" {
		namespace = metav1.NamespaceDefault // the API requires this for cluster-scoped objects
	}
	out := &eventsv1.Event{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace,
			Name:      eventName(ev.Regarding.Name, now.UnixNano()+e.recorded.Add(1)),
		},
		EventTime:           metav1.NewMicroTime(now),
		ReportingController: e.controller,
		ReportingInstance:   e.instance[:min(len(e.instance), 128)],
		Action:              ev.Action,
		Reason:              ev.Reason,
		Regarding:           ev.Regarding,
		Note:                text.Cut(ev.Note, maxNote),
		Type:                ev.Type,
	}
	if !e.admit(out) {
		e.total.WithLabelValues("dropped").Inc()
	}
}

// admit queues an event, unless its namespace has used up its share.
func (e *Events) admit(ev *eventsv1.Event) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if room := cap(e.queue) - len(e.queue); e.waiting[ev.Namespace] >= eventShare*room {
		return false
	}
	e.waiting[ev.Namespace]++
	e.queue <- ev
	return true
}

// release notes that an event has left the queue.
func (e *Events) release(ev *eventsv1.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiting[ev.Namespace]--; e.waiting[ev.Namespace] == 0 {
		delete(e.waiting, ev.Namespace)
	}
}

// eventName returns the name of an event: as much of its object's name as fits, and a number.
func eventName(object string, number int64) string {
	suffix := fmt.Sprintf(".%x", number)
	object = object[:min(len(object), validation.DNS1123SubdomainMaxLength-len(suffix))]
	return strings.TrimRight(object, ".-") + suffix // a label must end with a letter or a digit
}

// Run writes events until ctx is done, and the remaining ones until eventFlush has passed.
func (e *Events) Run(ctx context.Context) {
	var writers sync.WaitGroup
	for range eventWriters {
		writers.Go(func() { e.write(ctx) })
	}
	writers.Wait()
}

func (e *Events) write(ctx context.Context) {
	for {
		select {
		case ev := <-e.queue:
			e.release(ev)
			e.create(ctx, ev)
		case <-ctx.Done():
			e.flush(context.WithoutCancel(ctx))
			return
		}
	}
}

func (e *Events) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, eventFlush)
	defer cancel()
	for ctx.Err() == nil {
		select {
		case ev := <-e.queue:
			e.release(ev)
			e.create(ctx, ev)
		default:
			return
		}
	}
}

// create writes an event. It repeats requests that fail, unless the API server rejects the event.
func (e *Events) create(ctx context.Context, ev *eventsv1.Event) {
	var err error
	for try := range eventTries {
		if try > 0 {
			idle.Sleep(ctx, eventPause)
		}
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), eventTimeout)
		err = e.client.Events.Post().Namespace(ev.Namespace).Resource("events").Param("fieldManager", fieldManager).Body(ev).Do(attempt).Error()
		cancel()
		if err == nil || apierrors.IsAlreadyExists(err) {
			e.total.WithLabelValues("written").Inc()
			return
		}
		if ctx.Err() != nil || refused(err) {
			break
		}
	}
	e.total.WithLabelValues("failed").Inc()
	level.Debug(e.logger).Log("msg", "event not written", "reason", ev.Reason, "object", ev.Regarding.Name, "err", err)
}

// refused reports whether the API server rejects the event itself, so that a repetition fails too.
func refused(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsNotFound(err) ||
		apierrors.IsBadRequest(err) || apierrors.IsRequestEntityTooLargeError(err)
}
