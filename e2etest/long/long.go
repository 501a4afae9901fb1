// Package long separates the quick form of a test, which runs for each change, from its long form. The build tag long
// selects the latter, as in `make test-long`.
package long

import "testing"

// Only skips a test without the build tag.
func Only(t testing.TB) {
	t.Helper()
	if !Enabled {
		t.Skip("needs the build tag long")
	}
}

// Choose returns the value for the form that runs, such as a number of random histories.
func Choose[T any](quick, long T) T {
	if Enabled {
		return long
	}
	return quick
}

// Computes marks a test that computes for seconds in a single goroutine. -short skips it, as in `make race`.
func Computes(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("computes for seconds: left out with -short")
	}
}
