package controller

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/watchdog"
)

type testQueue struct {
	*queue
	t  *testing.T
	mu watchdog.Mutex
}

// queueForTest returns a queue that calls reconcile with the lock held until the test ends.
func queueForTest(t *testing.T, reconcile func(*testQueue, queueKey)) *testQueue {
	q := &testQueue{t: t}
	q.queue = newQueue(&q.mu, log.NewNopLogger(), newQueueMetrics(prometheus.NewRegistry()))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		q.run(func(s queueKey) {
			q.mu.Lock()
			defer q.mu.Unlock()
			reconcile(q, s)
		})
	}()
	t.Cleanup(func() {
		q.ShutDown()
		<-ended
		time.Sleep(time.Second) // the workqueue updates its metrics a last time
	})
	return q
}

// until waits until so returns true, and returns how long that took.
func (q *testQueue) until(so func() bool) time.Duration {
	q.t.Helper()
	begin := time.Now()
	wait.AtMost(q.t, time.Hour, "the queue has done its work", func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return so()
	})
	return time.Since(begin)
}

func service1(namespace string, i int) queueKey {
	return queueKey{resourceServices, types.NamespacedName{Namespace: namespace, Name: fmt.Sprint("s", i)}}
}

// takes returns a write that the API server answers after d.
func takes(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestRevertedWriteIsRepeatedWithIncreasingDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pauses []time.Duration
		var repeats []int
		last, address := time.Now(), "192.0.2.1"
		q := queueForTest(t, func(q *testQueue, s queueKey) {
			if q.write(t.Context(), s, "", map[string]string{"address": address}, takes(0)) {
				pauses = append(pauses, time.Since(last).Round(time.Millisecond))
				last = time.Now()
				if len(pauses) < 12 {
					q.Add(s) // the write was reverted
				}
			}
		})
		q.undone = func(_ queueKey, _ []string, times int) { repeats = append(repeats, times) }
		q.Add(service1("web", 1))
		q.until(func() bool { return len(pauses) == 12 })
		want := []time.Duration{0}
		for pause := firstRepeat; len(want) < 12; pause = min(2*pause, lastRetry) {
			want = append(want, pause)
		}
		if !slices.Equal(pauses, want) {
			t.Errorf("written after %v, want %v", pauses, want)
		}
		if len(repeats) != 11 || repeats[0] != 1 || repeats[10] != 11 {
			t.Errorf("repeats were counted as %v", repeats)
		}

		// Other values are written immediately, and so are the same ones after undoneMemory.
		address = "192.0.2.2"
		q.Add(service1("web", 1))
		if took := q.until(func() bool { return len(pauses) == 13 }); took > 10*time.Millisecond {
			t.Errorf("other values waited %v", took)
		}
		time.Sleep(undoneMemory)
		q.Add(service1("web", 1))
		if took := q.until(func() bool { return len(pauses) == 14 }); took > 10*time.Millisecond {
			t.Errorf("an old write's repetition waited %v", took)
		}
	})
}

func TestRevertedAnnotationsDelayNoOtherField(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reverted = 8
		writes, fields := 0, map[string]string{kube.AnnotationField + "pool": "lan"}
		q := queueForTest(t, func(q *testQueue, s queueKey) {
			if q.write(t.Context(), s, "", fields, takes(0)) {
				if writes++; writes < reverted {
					q.Add(s)
				}
			}
		})
		q.Add(service1("web", 1))
		if took := q.until(func() bool { return writes == reverted }); took < repeatPause(reverted-1) {
			t.Errorf("the annotation was written %d times within %v", reverted, took)
		}
		fields["status.loadBalancer"] = "192.0.2.7"
		q.Add(service1("web", 1))
		if took := q.until(func() bool { return writes > reverted }); took > 10*time.Millisecond {
			t.Errorf("the address waited %v", took)
		}
	})
}

// Another client reacts to each write so that the next one has other values.
func TestServiceThatKeepsChangingIsWrittenWithIncreasingDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writes := 0
		q := queueForTest(t, func(q *testQueue, s queueKey) {
			if q.write(t.Context(), s, "", map[string]string{"address": fmt.Sprint("192.0.2.", writes)}, takes(0)) {
				writes++
				q.Add(s)
			}
		})
		q.Add(service1("web", 1))
		time.Sleep(10 * time.Minute)
		q.mu.Lock()
		defer q.mu.Unlock()
		if writes < 20 || writes > 40 { // twice a minute in the end
			t.Errorf("written %d times within ten minutes", writes)
		}
	})
}

func TestSlowWriteDelaysNoOtherNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := map[string]int{}
		sick, most := 0, 0 // current and highest number of parallel writes in namespace sick
		q := queueForTest(t, func(q *testQueue, s queueKey) {
			write := takes(time.Millisecond)
			if s.key.Namespace == "sick" {
				write = func(ctx context.Context) error {
					q.mu.Lock()
					sick++
					most = max(most, sick)
					q.mu.Unlock()
					defer func() {
						q.mu.Lock()
						sick--
						q.mu.Unlock()
					}()
					return takes(5 * time.Second)(ctx)
				}
			}
			if q.write(t.Context(), s, "", nil, write) {
				served[s.key.Namespace]++
			}
		})
		for i := range 300 {
			q.Add(service1("sick", i))
		}
		q.Add(service1("web", 1))
		if took := q.until(func() bool { return served["web"] == 1 }); took > slowAfter+time.Second/10 {
			t.Errorf("a Service of another namespace was written after %v", took)
		}
		q.until(func() bool { return served["sick"] == 300 })
		if most > writers+slowWrites {
			t.Errorf("%d writes of one namespace were under way at once", most)
		}
	})
}

func TestServicesAreWrittenBeforeConfigurationStatus(t *testing.T) {
	var l priorities
	for _, s := range []queueKey{reviewKey, configKey("IPAddressPool", "lan"), service1("web", 1), configurationKey, service1("web", 2)} {
		l.Push(s)
	}
	var got []queueKey
	for l.Len() > 0 {
		got = append(got, l.Pop())
	}
	want := []queueKey{configurationKey, service1("web", 1), service1("web", 2), reviewKey, configKey("IPAddressPool", "lan")}
	if !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}

func TestNamespacesTakeTurnsInTheWorkqueue(t *testing.T) {
	var l priorities
	for i := range 1000 {
		l.Push(service1("tenant", i))
	}
	l.Push(service1("shop", 0))
	want := []queueKey{service1("tenant", 0), service1("shop", 0), service1("tenant", 1), service1("tenant", 2)}
	if got := []queueKey{l.Pop(), l.Pop(), l.Pop(), l.Pop()}; !slices.Equal(got, want) || l.Len() != 997 {
		t.Errorf("the order is %v, want %v; %d are left", got, want, l.Len())
	}
}
