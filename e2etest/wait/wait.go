// Package wait lets tests and the demo wait for a condition, in real time and in that of testing/synctest. Until is the
// only loop. The other functions fail a test with its error.
package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Until calls f until it returns nil. If ctx ends first, the error contains the last error of f.
func Until(ctx context.Context, f func() error) error {
	began := time.Now()
	var last error
	for {
		called := time.Now()
		err := f()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil { // otherwise err may only report the timeout
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), last)
		case <-time.After(pause(time.Since(began), time.Since(called))):
		}
	}
}

// pause returns the time until the next call. It grows with the time waited, so that short waits are precise and long ones
// are cheap. It is longer after a slow call, which leaves the processors to the programs under test.
func pause(waited, call time.Duration) time.Duration {
	return max(time.Millisecond, min(waited/10, 50*time.Millisecond), min(4*call, 500*time.Millisecond))
}

// Within fails the test unless f returns nil within a limit. It also works during the test's cleanup.
func Within(t testing.TB, limit time.Duration, f func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit, fmt.Errorf("not within %v", limit))
	defer cancel()
	if err := Until(ctx, func() error { return f(ctx) }); err != nil {
		t.Fatal(err)
	}
}

// AtMost fails the test unless a condition is true within a limit. what describes the condition.
func AtMost(t testing.TB, limit time.Duration, what string, condition func() bool) {
	t.Helper()
	Within(t, limit, func(context.Context) error {
		if !condition() {
			return errors.New(what)
		}
		return nil
	})
}

// Patience is a limit that is enough on a busy machine.
const Patience = 30 * time.Second

// For is AtMost with the limit Patience.
func For(t testing.TB, what string, condition func() bool) {
	t.Helper()
	AtMost(t, Patience, what, condition)
}
