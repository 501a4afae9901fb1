package main

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestAwaitNamesWhatItWaitsForAndGivesUp(t *testing.T) {
	for _, c := range []struct {
		name  string
		look  func(since time.Duration) (progress, error)
		lasts time.Duration
		fails bool
		shows string
	}{
		{"a large cluster progresses for an hour", func(since time.Duration) (progress, error) {
			return progress{done: int(since.Minutes()), total: 60, finished: since >= time.Hour}, nil
		}, time.Hour, false, "pods: 59 of 60"},
		{"a pull fails", func(time.Duration) (progress, error) {
			return progress{failures: []string{"n1: 401"}}, nil
		}, failurePatience, true, "n1: 401"},
		{"a pod never starts", func(time.Duration) (progress, error) {
			return progress{waits: []string{"n1: Pending"}}, nil
		}, stallPatience, true, "n1: Pending"},
		{"the API server is away for a minute", func(since time.Duration) (progress, error) {
			if since < time.Minute {
				return progress{}, errors.New("connection refused")
			}
			return progress{finished: true}, nil
		}, time.Minute, false, "connection refused"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			start := time.Now()
			err := await(t.Context(), "pods", &out, func() (progress, error) { return c.look(time.Since(start)) })
			if took := time.Since(start); took != c.lasts || (err != nil) != c.fails || !strings.Contains(out.String(), c.shows) {
				t.Errorf("%s: ended after %v with %v, and showed\n%s", c.name, took, err, &out)
			}
		})
	}
}

func TestNodeThatIsDownStopsOnlyAnUpgrade(t *testing.T) {
	speaker := func(node, image string, ready corev1.ConditionStatus) (p corev1.Pod) {
		p.Labels = map[string]string{labelComponent: "speaker"}
		p.Spec = corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Image: image}}}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		return p
	}
	var r rollout
	r.controller.Spec.Replicas = new(int32(0))
	r.speaker.Status = appsv1.DaemonSetStatus{DesiredNumberScheduled: 2, UpdatedNumberScheduled: 2}
	r.nodes = []corev1.Node{node("n1", "linux", "amd64"), node("n2", "linux", "amd64")}
	r.nodes[1].Status.Conditions = nil
	refs := references{"speaker": "new"}

	r.pods = []corev1.Pod{speaker("n1", "new", corev1.ConditionTrue), speaker("n2", "new", corev1.ConditionFalse)}
	if p := r.progress(refs, false); !p.finished {
		t.Errorf("an installation waits: %+v", p)
	}
	r.pods[1], r.speaker.Status.UpdatedNumberScheduled = speaker("n2", "old", corev1.ConditionFalse), 1
	if p := r.progress(refs, false); p.finished || len(p.failures) != 1 || !strings.Contains(p.failures[0], "node n2 is not ready") {
		t.Errorf("an upgrade does not name the node: %+v", p)
	}
}
