package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/watchdog"
)

func TestHangingControllerIsNotHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Controller{}
		time.Sleep(2 * watchdog.Limit)
		if err := c.Healthy(); err != nil {
			t.Errorf("while the loop waits: %v", err)
		}
		c.mu.Lock() // each step does this
		time.Sleep(watchdog.Limit + time.Second)
		if c.Healthy() == nil {
			t.Error("healthy, though a step does not end")
		}
	})
}

// If a controller is stopped while it becomes the leader, its caches have stopped too.
func TestStoppedControllerReturnsNoError(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, stop := newWorld(t).launch(time.Millisecond, "")
		wait.For(t, "the controller has read everything", func() bool { return c.Ready() == nil })
		stop()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := c.Run(ctx, ctx); err != nil {
			t.Error(err)
		}
	})
}
