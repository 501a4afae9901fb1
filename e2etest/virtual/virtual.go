// Package virtual runs tests in the virtual time of testing/synctest, although they use client-go or memberlist. These
// libraries leave goroutines behind that sleep before they end, which synctest takes for a deadlock.
package virtual

import (
	"testing"
	"testing/synctest"
	"time"
)

// longestSleep is more than the longest back-off of client-go.
const longestSleep = 2 * time.Minute

// Test is synctest.Test, and lets time pass after the last cleanup.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(longestSleep) })
		f(t)
	})
}

// Run is Test for a subtest.
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, f) })
}
