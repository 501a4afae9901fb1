package serving

import (
	"net/netip"
	"time"
)

// alarm finds the first of some times that are still to come.
type alarm struct {
	now time.Time
	at  time.Time // the first one so far, or zero
}

func (a *alarm) soon(at time.Time) {
	if at.After(a.now) && (a.at.IsZero() || at.Before(a.at)) {
		a.at = at
	}
}

func isDue(at, now time.Time) bool { return !at.IsZero() && !now.Before(at) }

// timers has the times at which the entries of addresses change although nothing happens.
type timers struct {
	at   map[netip.Addr]time.Time
	next time.Time // none is earlier
}

// set sets the time of an address; zero for never.
func (t *timers) set(addr netip.Addr, at time.Time) {
	if at.IsZero() {
		delete(t.at, addr)
		return
	}
	if t.at == nil {
		t.at = map[netip.Addr]time.Time{}
	}
	t.at[addr] = at
	if t.next.IsZero() || at.Before(t.next) {
		t.next = at
	}
}

// due returns the addresses whose time has come. They must be set again.
func (t *timers) due(now time.Time) (out []netip.Addr) {
	if !isDue(t.next, now) {
		return nil
	}
	later := alarm{now: now}
	for addr, at := range t.at {
		if later.soon(at); isDue(at, now) {
			out = append(out, addr)
		}
	}
	t.next = later.at
	return out
}
