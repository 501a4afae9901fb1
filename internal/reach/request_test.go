package reach

import (
	"net/netip"
	"testing"
	"time"

	"github.com/go-kit/log"
)

// Without a time for the next attempt, the Prober sets no timer, and the node stops trying all addresses.
func TestRequestedAttemptIsDueAtOnce(t *testing.T) {
	p := NewProber(log.NewNopLogger())
	p.Set(map[Key]Attempt{{Addr: netip.MustParseAddr("192.0.2.100")}: {Interface: "eth0", Port: 80, Ask: true, Request: "1"}}, time.Second)
	if next := p.next(); next.IsZero() || next.After(time.Now()) {
		t.Errorf("the next attempt is due at %v, want now", next)
	}
}
