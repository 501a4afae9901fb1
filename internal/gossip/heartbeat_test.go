package gossip

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/e2etest/long"
)

func TestHeartbeatEncoding(t *testing.T) {
	want := heartbeat{node: "n1", instance: 1, count: 1 << 31, digest: 1<<63 | 2, flags: flagAnswer, reached: []string{"n2", "n3"}}
	b := want.section().b
	got, err := readHeartbeat(b)
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%+v becomes %+v, %v", want, got, err)
	}
	for i := range b[:len(b)-6] {
		if _, err := readHeartbeat(b[:i]); err == nil {
			t.Errorf("the first %d of %d bytes are accepted", i, len(b))
		}
	}
}

func TestSealedPackets(t *testing.T) {
	with := func(key byte, label string) *seal {
		keys, err := newKeychain(time.Now(), [][]byte{bytes.Repeat([]byte{key}, 32)})
		if err != nil {
			t.Fatal(err)
		}
		return &seal{keys: keys.ring, label: labelPrefix(label)}
	}
	packet := with(1, "herald").close([]byte("hello"))
	if got, ok := with(1, "herald").open(packet); !ok || string(got) != "hello" {
		t.Errorf("decrypted %q, %t", got, ok)
	}
	altered := bytes.Clone(packet)
	altered[len(altered)-1]++
	for name, open := range map[string]func() ([]byte, bool){
		"with another key":   func() ([]byte, bool) { return with(2, "herald").open(packet) },
		"with another label": func() ([]byte, bool) { return with(1, "herold").open(packet) },
		"altered":            func() ([]byte, bool) { return with(1, "herald").open(altered) },
		"cut short":          func() ([]byte, bool) { return with(1, "herald").open(packet[:12]) },
		"empty":              func() ([]byte, bool) { return with(1, "").open(nil) },
	} {
		if got, ok := open(); ok {
			t.Errorf("%s, it is decrypted as %q", name, got)
		}
	}
}

// A firewall on the member's node has closed the port, but the member can send.
func TestMemberThatReceivesNothingIsLostUntilItDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulation(3)
		c.run(time.Second)
		for range 2 {
			open := c.cut
			c.cut = func(_, to string) bool { return to == "n0" }
			c.run(2 * time.Second)
			for _, name := range []string{"n1", "n2"} {
				if got := len(c.rings[name].Members()); got != 2 {
					t.Errorf("%s sees %d members, want 2", name, got)
				}
			}
			c.cut = open
			c.run(time.Second)
			if !c.detected() {
				t.Error("the port is open again, but not all members see each other")
			}
		}
	})
}

func TestMemberThatOneOtherReachesIsNotLost(t *testing.T) {
	for _, reaches := range []string{"n1", "n2", "n3"} {
		synctest.Test(t, func(t *testing.T) {
			c := newSimulation(4)
			c.run(time.Second)
			c.cut = func(from, to string) bool { return from == "n0" && to != reaches || to == "n0" && from != reaches }
			for range 3000 {
				c.run(time.Millisecond)
				if !c.detected() {
					t.Fatalf("only %s reaches n0, and not all members see each other", reaches)
				}
			}
		})
	}
}

// Two members never reach each other, and one more packet is lost.
func TestNoSinglePacketDecides(t *testing.T) {
	long.Computes(t)
	for _, size := range []int{3, 5} {
		for nth, lost := 0, true; lost; nth++ {
			synctest.Test(t, func(t *testing.T) {
				c, count := newSimulation(size), 0
				lost = false
				c.cut = func(from, to string) bool {
					if from == "n0" && to == "n1" || from == "n1" && to == "n0" {
						return true
					}
					count++
					lost = lost || count > nth
					return count == nth+1
				}
				for range 700 {
					c.run(time.Millisecond)
					if !c.detected() {
						t.Fatalf("without packet %d of a ring of %d, not all members see each other", nth, size)
					}
				}
			})
			if t.Failed() {
				return
			}
		}
	}
}

func TestFailureDetectionTime(t *testing.T) {
	long.Computes(t)
	for _, tc := range []struct {
		size, die int
		most      time.Duration
	}{
		{2, 1, 300 * time.Millisecond},
		{3, 1, 300 * time.Millisecond},
		{30, 1, 300 * time.Millisecond},
		{3, 2, 300 * time.Millisecond},
		{30, 10, 700 * time.Millisecond}, // some of them watched each other
		{100, 1, 300 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("%d of %d fail", tc.die, tc.size), func(t *testing.T) {
			var longest time.Duration
			for i := range max(3, 60/tc.size) {
				synctest.Test(t, func(t *testing.T) {
					c := newSimulation(tc.size)
					c.replays = true
					c.run(time.Second + time.Duration(i)*50*time.Millisecond/3)
					c.resetCounts()
					c.run(time.Second)
					if most := watcherCount * tc.size * 7; c.sent > most {
						t.Errorf("%d messages per second without a failure, want at most %d", c.sent, most)
					}
					if most := tc.size * 7; c.woken > most {
						t.Errorf("%d timers per second without a failure, want at most %d", c.woken, most)
					}
					for j := range tc.die {
						c.dead[fmt.Sprintf("n%d", j)] = true
					}
					took := time.Duration(0)
					for ; !c.detected() && took < 10*time.Second; took += time.Millisecond {
						c.run(time.Millisecond)
					}
					longest = max(longest, took)
				})
			}
			if longest > tc.most {
				t.Errorf("detection takes up to %v, want at most %v", longest, tc.most)
			}
		})
	}
}
