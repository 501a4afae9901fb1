package gossip

import (
	"testing"
	"time"
)

// A member fails after its heartbeat at 100 ms. Its watcher detects that, and notifies another member.
func TestDetector(t *testing.T) {
	start := time.Now()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	failed := record{Member: Member{Node: "n2"}, instance: 1, protocol: speaksHeartbeats}
	newDetector := func() *detector {
		d := &detector{self: "n1", joined: true, tuning: profiles[DetectFast], peers: map[string]*liveness{}}
		d.update(failed, at(0))
		return d
	}
	watcher, notified := newDetector(), newDetector()
	watcher.assign()
	watcher.markAlive(watcher.receive(heartbeat{node: "n2", instance: 1, count: 1}), at(100), false)
	for _, step := range []struct {
		ms                int
		watcher, notified string
	}{
		{274, "", ""},
		{275, "request", ""}, // heartbeat + late
		{285, "request", ""},
		{295, "request", ""},
		{305, "request", "request"}, // + answer
		{335, "request", "request"},
		{365, "request", "request"},
		{395, "request, lost", "request, lost"},
		{425, "request", "request"},
		{574, "", ""},
		{575, "request", "request"}, // + heartbeat
	} {
		for _, d := range []*detector{watcher, notified} {
			ask, suspected, lost := d.overdue(at(step.ms), func() bool { return false })
			got, want := "", step.watcher
			if len(ask) > 0 {
				got = "request"
			}
			if len(lost) > 0 {
				got += ", lost"
				d.lose(failed)
			}
			if d == notified {
				want = step.notified
			} else if len(suspected) > 0 {
				notified.suspect("n2", at(step.ms))
			}
			if got != want {
				t.Errorf("after %d ms: %q, want %q", step.ms, got, want)
			}
		}
	}
	for count, want := range []bool{false, false, true} { // 1 is a replay
		if p := watcher.receive(heartbeat{node: "n2", instance: 1, count: uint32(count)}); (p != nil) != want {
			t.Errorf("heartbeat %d is accepted: %t", count, !want)
		}
	}
	if watcher.markAlive(watcher.peers["n2"], at(576), false) == nil {
		t.Error("a heartbeat does not return the lost member")
	}
}

// The process was busy. The answers have arrived, but it has not read them yet.
func TestUnreadAnswersCount(t *testing.T) {
	now := time.Now()
	d := &detector{self: "n1", joined: true, tuning: profiles[DetectFast], peers: map[string]*liveness{}}
	d.update(record{Member: Member{Node: "n2"}, instance: 1, protocol: speaksHeartbeats}, now)
	d.assign()
	for i, step := range []struct{ unread, suspected bool }{
		{true, false}, {true, false}, {false, false}, {false, false}, // it sends its first request three times
		{true, false}, {true, false}, {false, true},
	} {
		now = d.peers["n2"].due
		if _, suspected, _ := d.overdue(now, func() bool { return step.unread }); (len(suspected) > 0) != step.suspected {
			t.Errorf("after %d requests: suspects %q with unread packets: %t", i, suspected, step.unread)
		}
	}
}
