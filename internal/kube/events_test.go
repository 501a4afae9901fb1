package kube

import (
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
)

func TestOneNamespaceLeavesRoomForTheEventsOfOthers(t *testing.T) {
	e := NewEvents(nil, "controller", log.NewNopLogger(), prometheus.NewRegistry())
	queued := func(namespace string, n int) int {
		before := len(e.queue)
		for range n {
			e.Record(Event{Regarding: corev1.ObjectReference{Namespace: namespace, Name: "web"}})
		}
		return len(e.queue) - before
	}
	alone := queued("tenant", 2*eventQueue)
	if alone < eventQueue*3/4 {
		t.Errorf("a namespace that is alone has room for only %d events", alone)
	}
	if n := queued("shop", 100); n != 100 {
		t.Errorf("of 100 events of another namespace, %d are queued", n)
	}
	for len(e.queue) > 0 {
		e.release(<-e.queue)
	}
	if n := queued("tenant", 2*eventQueue); n != alone || len(e.waiting) != 1 {
		t.Errorf("after all were written, the namespace has room for %d events, and %v wait", n, e.waiting)
	}
}
