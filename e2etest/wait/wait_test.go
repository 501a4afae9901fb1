package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestShortWaitsArePreciseAndLongOnesCheap(t *testing.T) {
	for _, c := range []struct {
		after, call, late time.Duration
		calls             int
	}{
		{after: 0, calls: 1},
		{after: 20 * time.Millisecond, late: 2 * time.Millisecond, calls: 20},
		{after: 20 * time.Second, late: 50 * time.Millisecond, calls: 500},
		{after: 20 * time.Second, call: 100 * time.Millisecond, late: 500 * time.Millisecond, calls: 41},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, calls := time.Now(), 0
			For(t, "the time has passed", func() bool {
				calls++
				time.Sleep(c.call)
				return time.Since(began) >= c.after
			})
			if late := time.Since(began) - c.after; late < 0 || late > c.late || calls > c.calls {
				t.Errorf("%+v: %v late, after %d calls", c, late, calls)
			}
		})
	}
}

// failing records the failure of a test.
type failing struct {
	testing.TB
	message string
}

func (f *failing) Fatal(args ...any) { f.message = fmt.Sprint(args...) }

func TestFailureNamesWhatWasMissingBeforeTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		test := &failing{TB: t}
		Within(test, 5*time.Second, func(ctx context.Context) error {
			select {
			case <-time.After(3 * time.Second):
				return errors.New("no owner")
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		if want := "not within 5s: no owner"; test.message != want {
			t.Errorf("the test fails with %q, want %q", test.message, want)
		}
	})
}
