package reach

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

func TestAbsentOwnerHasStoppedUnlessItsChecksFailedBefore(t *testing.T) {
	for _, c := range []struct {
		story                         string
		absent                        string
		tried                         time.Duration
		silentBefore, silentNow, want bool
	}{
		{"its containers are killed", "n2", time.Minute, false, true, true},
		{"they are killed before the first check", "n2", time.Second, false, true, true},
		{"only its speaker restarts", "n2", time.Minute, false, false, false},
		{"a firewall has always dropped the checks", "n2", time.Minute, true, true, false},
		{"only the Service's condition shows that", "n2", time.Second, true, true, false},
		{"its speaker runs", "", time.Minute, false, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, l, wish := newFake(1)
			key := Key{types.NamespacedName{Name: "web-0"}, netip.MustParseAddr("192.0.2.1")}
			l.silent[key.Addr] = c.silentBefore
			go p.Run(t.Context())
			p.Set(wish, time.Minute)
			time.Sleep(c.tried)

			l.mu.Lock()
			l.silent[key.Addr] = c.silentNow
			l.mu.Unlock()
			attempt := wish[key]
			attempt.Absent, attempt.Expected = c.absent, !c.silentBefore
			p.Set(map[Key]Attempt{key: attempt}, time.Minute)
			time.Sleep(3 * time.Second)
			if _, got := p.Stopped()["n2"]; got != c.want {
				t.Errorf("%s: it counts as stopped: %t", c.story, got)
			}
		})
	}
}

func TestAbsentOwnerKeepsTheAddressesThatItStillServes(t *testing.T) {
	for failing, want := range map[int]string{0: "map[]", 1: "map[n2:[192.0.2.2]]", 2: "map[n2:[]]"} {
		synctest.Test(t, func(t *testing.T) {
			p, l, wish := newFake(2)
			for key, attempt := range wish {
				attempt.Absent = "n2"
				wish[key] = attempt
			}
			go p.Run(t.Context())
			p.Set(wish, time.Minute)
			time.Sleep(5 * time.Second)

			l.mu.Lock()
			for i := range failing {
				l.silent[netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)})] = true
			}
			l.mu.Unlock()
			time.Sleep(3 * time.Second)
			if got := fmt.Sprint(p.Stopped()); got != want {
				t.Errorf("%d Services fail: got %s, want %s", failing, got, want)
			}
		})
	}
}
