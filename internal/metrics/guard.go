package metrics

import (
	"context"
	"crypto/sha256"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"k8s.io/apimachinery/pkg/util/cache"

	"heraldlb.io/herald/internal/clients"
)

type Reviewer interface {
	// Review returns the name of the token's user, or "" if the token is invalid. An error means that this is unknown.
	Review(ctx context.Context, token, path string) (user string, allowed bool, err error)
}

const (
	// Answers of the Reviewer are cached for this time. So a revoked token is rejected after a minute, and frequent
	// scrapes cause few requests to the API server. Rejections expire sooner, so that a new permission takes effect
	// quickly.
	allowedTTL, deniedTTL = time.Minute, 10 * time.Second
	// maxAnswers is the size of the cache. More tokens are probably guesses.
	maxAnswers = 256
	// maxReviews is the maximum number of simultaneous requests to the Reviewer. It protects the API server if a client
	// sends many tokens.
	maxReviews = 4
	// reviewTurn is how long each of them counts at least, which allows 20 per second.
	reviewTurn = 200 * time.Millisecond
	// maxWaiting is how many clients can wait for a review. The last one has its turn well within reviewTimeout.
	maxWaiting    = 32
	reviewTimeout = 5 * time.Second
)

// guard admits clients whose token allows them to read the metrics.
type guard struct {
	reviewer Reviewer
	logger   log.Logger
	turns    chan struct{}
	waiting  clients.Budget        // for a turn
	answers  *cache.LRUExpireCache // by hash of the token, which itself is not stored
}

type answer struct {
	user    string
	allowed bool
}

func newGuard(r Reviewer, logger log.Logger) *guard {
	return &guard{
		reviewer: r, logger: logger, answers: cache.NewLRUExpireCache(maxAnswers),
		turns: make(chan struct{}, maxReviews), waiting: clients.Budget{Places: maxWaiting},
	}
}

// admit returns a handler that passes authorized requests to next.
func (g *guard) admit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		if !strings.EqualFold(scheme, "Bearer") || token == "" {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "a bearer token is needed", http.StatusUnauthorized)
			return
		}
		a, err := g.review(r.Context(), clients.Host(r.RemoteAddr), token, r.URL.Path)
		switch {
		case err != nil:
			level.Debug(g.logger).Log("msg", "cannot find out who wants to read the metrics", "err", err)
			http.Error(w, "the API server does not say whose token this is", http.StatusServiceUnavailable)
		case a.user == "":
			w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
			http.Error(w, "the token is not valid", http.StatusUnauthorized)
		case !a.allowed:
			http.Error(w, a.user+" may not get "+r.URL.Path+": a ClusterRole with this nonResourceURL allows it", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// review returns the cached answer for a token, or asks the Reviewer. The cache does not contain paths, because there
// is only one guarded path.
func (g *guard) review(ctx context.Context, client netip.Addr, token, path string) (answer, error) {
	key := sha256.Sum256([]byte(token))
	if a, ok := g.answers.Get(key); ok {
		return a.(answer), nil
	}
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	if err := g.awaitTurn(ctx, client); err != nil {
		return answer{}, err
	}
	ends := time.Now().Add(reviewTurn)
	defer func() { time.AfterFunc(time.Until(ends), func() { <-g.turns }) }()
	user, allowed, err := g.reviewer.Review(ctx, token, path)
	if err != nil {
		return answer{}, err
	}
	ttl := deniedTTL
	if allowed {
		ttl = allowedTTL
	}
	g.answers.Add(key, answer{user, allowed}, ttl)
	return answer{user, allowed}, nil
}

// awaitTurn takes one of the turns. It fails if the client is displaced while it waits.
func (g *guard) awaitTurn(ctx context.Context, client netip.Addr) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer g.waiting.Join(client, cancel).Leave()
	select {
	case g.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
