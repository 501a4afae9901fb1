package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
)

func TestTimeoutsDoNotReadLikeFailures(t *testing.T) {
	for err, want := range map[error]string{
		fmt.Errorf("the next hops of 203.0.113.0/32 are []: %w", context.DeadlineExceeded):  "still waiting",
		&net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}:                   "still waiting",
		errors.New(`502 Bad Gateway: Get "http://192.0.2.100/": context deadline exceeded`): "still waiting",
		errors.New("daemonset herald-speaker: 1 of 3 ready\ndeployment: 0 of 2 ready"):      "daemonset herald-speaker: 1 of 3 ready",
	} {
		if got := missing(err); got != want {
			t.Errorf("for %q, the demo prints %q, want %q", err, got, want)
		}
	}
}
