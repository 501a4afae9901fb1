package leader_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/kube/leader"
)

// takesOver is the longest time until the next leader after a release: it checks the Lease every 2 s or a little later, and a
// released Lease lasts another second.
const takesOver = 6 * time.Second

// candidate is a process that takes part in the leader election.
type candidate struct {
	identity string
	leads    atomic.Bool
	terms    atomic.Int32
	stop     context.CancelFunc
	done     chan error
}

// start starts a candidate. When its work is stopped, a last request takes this long. leaders counts the candidates that may
// still write; more than one is an error.
func start(t *testing.T, api *kubetest.API, identity string, leaders *atomic.Int32, last time.Duration) *candidate {
	ctx, stop := context.WithCancel(t.Context())
	c := &candidate{identity: identity, stop: stop, done: make(chan error, 1)}
	client, err := kube.NewClient(api.Config(), identity)
	if err != nil {
		t.Fatal(err)
	}
	lease := leader.Lease{Namespace: "herald-system", Name: "herald-controller", Identity: identity}
	go func() {
		c.done <- leader.Run(ctx, client.Coordination, lease, log.NewNopLogger(), func(ctx, held context.Context) error {
			if leaders.Add(1) > 1 {
				t.Errorf("two candidates lead, one of them %s", identity)
			}
			c.leads.Store(true)
			c.terms.Add(1)
			<-ctx.Done()
			select {
			case <-time.After(last):
			case <-held.Done():
			}
			c.leads.Store(false)
			leaders.Add(-1)
			return nil
		})
	}()
	return c
}

// end stops candidates and reports their errors.
func end(t *testing.T, candidates ...*candidate) {
	t.Helper()
	for _, c := range candidates {
		c.stop()
		if err := <-c.done; err != nil {
			t.Error(err)
		}
	}
}

// refuse makes the API server reject a candidate's renewals, but not the release of its Lease. A release while the candidate
// leads is an error.
func refuse(t *testing.T, api *kubetest.API, c *candidate) {
	api.Fault(func(r *http.Request) int {
		if r.Method == http.MethodGet || r.UserAgent() != c.identity {
			return 0
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return http.StatusBadRequest
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		if bytes.Contains(body, []byte(c.identity)) {
			return http.StatusServiceUnavailable
		}
		if c.leads.Load() {
			t.Errorf("%s releases the Lease while it has a request under way", c.identity)
		}
		return 0
	})
}

func TestNextLeaderWaitsUntilPreviousHasFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		var leaders atomic.Int32
		const longer = 25 * time.Second // longer than the Lease lasts without a renewal
		a := start(t, api, "candidate-a", &leaders, longer)
		wait.AtMost(t, takesOver, "a leads", a.leads.Load)
		b := start(t, api, "candidate-b", &leaders, 0)
		begin := time.Now()
		end(t, a)
		if took := time.Since(begin); took < longer {
			t.Errorf("a has returned after %v, before its work", took)
		}
		wait.AtMost(t, takesOver, "b leads", b.leads.Load)
		end(t, b)
	})
}

func TestLeaderWithoutRenewalStopsBeforeNextLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		var leaders atomic.Int32
		a := start(t, api, "candidate-a", &leaders, time.Hour) // its last request hangs
		wait.AtMost(t, takesOver, "a leads", a.leads.Load)
		b := start(t, api, "candidate-b", &leaders, 0)
		refuse(t, api, a)
		wait.AtMost(t, 20*time.Second, "b leads", b.leads.Load)
		end(t, a, b)
	})
}

// All requests of the leader hang until another one has taken over.
func TestFormerLeaderDoesNotTakeLeaseBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		var leaders atomic.Int32
		a := start(t, api, "candidate-a", &leaders, 0)
		wait.AtMost(t, takesOver, "a leads", a.leads.Load)
		b := start(t, api, "candidate-b", &leaders, 0)
		api.Fault(func(r *http.Request) int {
			for r.UserAgent() == a.identity && b.terms.Load() == 0 {
				time.Sleep(10 * time.Millisecond)
			}
			return 0
		})
		wait.AtMost(t, 20*time.Second, "b leads", b.leads.Load)
		time.Sleep(time.Minute)
		if a.terms.Load() != 1 || b.terms.Load() != 1 {
			t.Errorf("a led %d times and b %d times, want once each", a.terms.Load(), b.terms.Load())
		}
		end(t, a, b)
	})
}

func TestLeaderLeadsAgainAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		var leaders atomic.Int32
		a := start(t, api, "candidate-a", &leaders, 0)
		wait.AtMost(t, takesOver, "a leads", a.leads.Load)
		refuse(t, api, a)
		wait.AtMost(t, 9*time.Second, "a stops", func() bool { return !a.leads.Load() })
		api.Fault(nil)
		wait.AtMost(t, 15*time.Second, "a leads again", func() bool { return a.leads.Load() && a.terms.Load() == 2 })
		end(t, a)
	})
}

func TestRunReturnsErrorOfWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		broken := errors.New("broken")
		err := leader.Run(t.Context(), api.Client().Coordination, leader.Lease{Namespace: "herald-system", Name: "herald-controller", Identity: "a"}, log.NewNopLogger(),
			func(context.Context, context.Context) error { return broken })
		if !errors.Is(err, broken) {
			t.Errorf("got %v, want %v", err, broken)
		}
	})
}

// In a rolling update, a controller with client-go's elector may hold the Lease or wait for it.
func TestLeaseIsCompatibleWithClientGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		old, lasts, transitions := "old", int32(10), int32(3)
		renewed := func(l *coordinationv1.Lease) {
			now := metav1.NewMicroTime(time.Now().Add(-time.Hour)) // the clock of its machine is slow
			l.Spec = coordinationv1.LeaseSpec{HolderIdentity: &old, LeaseDurationSeconds: &lasts, AcquireTime: &now, RenewTime: &now, LeaseTransitions: &transitions}
		}
		lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "herald-controller"}}
		renewed(lease)
		api.Create("leases", lease)
		var leaders atomic.Int32
		a := start(t, api, "candidate-a", &leaders, 0)
		for range 15 {
			time.Sleep(2 * time.Second)
			api.EditLease(lease.Namespace, lease.Name, renewed)
		}
		time.Sleep(9 * time.Second) // after its last renewal
		if a.terms.Load() > 0 {
			t.Error("a leads while the old controller may")
		}
		wait.AtMost(t, 2*takesOver, "a leads", a.leads.Load)
		took := time.Now()

		expect := func(holder string, lasts int32) {
			t.Helper()
			var l coordinationv1.Lease
			if err := api.Client().Coordination.Get().Namespace(lease.Namespace).Resource("leases").Name(lease.Name).Do(t.Context()).Into(&l); err != nil {
				t.Fatal(err)
			}
			if s := l.Spec; *s.HolderIdentity != holder || *s.LeaseDurationSeconds != lasts || *s.LeaseTransitions != 4 ||
				took.Sub(s.AcquireTime.Time).Abs() > time.Second || time.Since(s.RenewTime.Time) > 3*time.Second {
				t.Errorf("at %v the Lease is %v", time.Now(), s)
			}
		}
		time.Sleep(time.Minute)
		expect("candidate-a", 10)
		took = time.Now()
		end(t, a)
		expect("", 1) // client-go's elector acquires this immediately
	})
}
