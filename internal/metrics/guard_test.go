package metrics

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"

	"heraldlb.io/herald/internal/cmdline"
)

// bearers is a Reviewer that knows the users of some tokens. Those whose names begin with "reader" are authorized.
type bearers struct {
	names map[string]string
	err   error
	asked int
}

func (b *bearers) Review(_ context.Context, token, path string) (string, bool, error) {
	b.asked++
	name := b.names[token]
	return name, strings.HasPrefix(name, "reader") && path == "/metrics", b.err
}

func TestOnlyAuthorizedClientsReadTheMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &bearers{names: map[string]string{"good": "reader-1", "other": "somebody"}}
		s := Server{
			Options: cmdline.Metrics{Bind: ":7480", Auth: "token"}, Registry: NewRegistry(), Ready: func() error { return nil },
			Reviewer: api, Logger: log.NewNopLogger(),
		}
		h, err := s.handler()
		if err != nil {
			t.Fatal(err)
		}
		get := func(path, authorization string) string {
			r := httptest.NewRequest("GET", path, nil)
			if authorization != "" {
				r.Header.Set("Authorization", authorization)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			body := strings.TrimSpace(w.Body.String())
			if w.Code == http.StatusOK {
				body = ""
			}
			return strings.TrimSpace(fmt.Sprint(w.Code, " ", body))
		}
		expect := func(what, got, want string, asked int) {
			t.Helper()
			if got != want || api.asked != asked {
				t.Errorf("%s: %q after %d reviews, want %q after %d", what, got, api.asked, want, asked)
			}
		}
		expect("probes need no token", get("/readyz", ""), "200", 0)
		expect("without a token", get("/metrics", ""), "401 a bearer token is needed", 0)
		expect("with a password", get("/metrics", "Basic Z29vZA=="), "401 a bearer token is needed", 0)
		expect("an authorized user", get("/metrics", "Bearer good"), "200", 1)
		expect("the same user again, from the cache", get("/metrics", "bearer good"), "200", 1)
		expect("an invalid token", get("/metrics", "Bearer guess"), "401 the token is not valid", 2)
		forbidden := "403 somebody may not get /metrics: a ClusterRole with this nonResourceURL allows it"
		expect("a user without permission", get("/metrics", "Bearer other"), forbidden, 3)

		time.Sleep(deniedTTL + 1)
		api.names["other"] = "reader-2"
		expect("the same user after a permission was added", get("/metrics", "Bearer other"), "200", 4)

		time.Sleep(allowedTTL + 1)
		delete(api.names, "good")
		expect("a revoked token", get("/metrics", "Bearer good"), "401 the token is not valid", 5)

		api.err = errors.New("no API server")
		expect("an unknown token without an API server", get("/metrics", "Bearer new"), "503 the API server does not say whose token this is", 6)
		expect("a rejected token without an API server, from the cache", get("/metrics", "Bearer good"), "401 the token is not valid", 6)
		api.err = nil
		expect("errors are not cached", get("/metrics", "Bearer new"), "401 the token is not valid", 7)
	})
}

// slow is a Reviewer that needs a second, and records the maximum number of simultaneous requests.
type slow struct{ now, most atomic.Int64 }

func (s *slow) Review(context.Context, string, string) (string, bool, error) {
	n := s.now.Add(1)
	defer s.now.Add(-1)
	for m := s.most.Load(); n > m && !s.most.CompareAndSwap(m, n); m = s.most.Load() {
	}
	time.Sleep(time.Second)
	return "", false, nil
}

func TestReviewsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &slow{}
		g := newGuard(api, log.NewNopLogger())
		var inTime atomic.Int64
		for i := range 100 {
			go func() {
				if _, err := g.review(t.Context(), netip.Addr{}, fmt.Sprint("guess", i), "/metrics"); err == nil {
					inTime.Add(1)
				}
			}()
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if most := api.most.Load(); most != maxReviews {
			t.Errorf("%d simultaneous reviews, want %d", most, maxReviews)
		}
		if n := inTime.Load(); n < maxReviews || n > maxReviews*int64(reviewTimeout/time.Second+1) {
			t.Errorf("%d of 100 clients got an answer", n)
		}
	})
}
