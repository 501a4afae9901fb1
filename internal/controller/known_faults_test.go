package controller

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/service"
)

// This is an expected failure of invariant 2. state.start blames the Service that was edited last, although the condition
// Allocated records which one has to move.
func TestKnownFaultRestartMovesInnocentService(t *testing.T) {
	const address = "192.0.2.0"
	first, second := shared("first", 1, 1, 80), shared("second", 2, 2, 81)
	first.Spec.LoadBalancerIP = address
	start := func() *state {
		b := newState("")
		b.updatePools(poolsOf(t, "192.0.2.0/31"))
		b.start([]*corev1.Service{first.DeepCopy(), second.DeepCopy()}, time.Now())
		return b
	}
	b := start()
	edited := func(svc *corev1.Service, at int64) {
		svc.ManagedFields[0].Time = new(metav1.Unix(at, 0))
		b.update(svc.DeepCopy(), time.Now())
		svc.Status.Conditions = b.desired(b.services[keyOf(svc)]).Conditions
	}

	delete(first.Annotations, service.AnnotationAllowSharedIP)
	edited(first, 3)
	if c := service.Condition(first); c.Status != metav1.ConditionFalse {
		t.Fatalf("first may no longer share its address, but has the condition %v", c)
	}
	wantAddress(t, start(), "after a restart without an edit", second, address)

	second.Labels = map[string]string{"version": "2"}
	edited(second, 4)
	wantAddress(t, b, "with a new label", second, address)

	got := start().services[keyOf(second)].addresses.Addrs()
	if len(got) == 1 && got[0].String() == address {
		t.Fatal("second keeps its address after a restart: the fault is fixed, so let this test expect that, and rename it")
	}
	t.Logf("known fault: a restart moves second from %s to %v", address, got)
}
