package idle

import (
	"context"
	"time"
)

// Sleep waits for d, and reports whether ctx is still not done. It is for pauses that are rare or must not end on a
// common tick, so it uses a timer of Go. Other pauses use Wait.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
