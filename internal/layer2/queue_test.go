package layer2

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// sent is an announcement or probe that a queue returned.
type sent struct {
	at   time.Duration
	addr netip.Addr
	n    int
}

// drain calls next like the sender does, over a span of simulated time.
func drain(q *queue, start time.Time, from, to time.Duration) []sent {
	var out []sent
	for now := from; now <= to; {
		s, wait := q.next(start.Add(now))
		if s.unclaimed {
			continue
		}
		if s.addr.IsValid() {
			out = append(out, sent{now, s.addr, s.n})
			continue
		}
		now += wait
	}
	return out
}

func exact(d time.Duration) time.Duration { return d }

func TestQueue(t *testing.T) {
	start := time.Unix(0, 0)
	a, b, c := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")
	ms := func(ms int) time.Duration { return time.Duration(ms) * time.Millisecond }
	probe := func(q *queue, addr netip.Addr, at time.Duration) {
		q.probe(subject{addr: addr}, start.Add(at), probes, false)
	}
	for name, story := range map[string]struct {
		do       func(q *queue)
		from, to time.Duration
		want     []sent
	}{
		"an empty queue sends nothing": {func(*queue) {}, 0, time.Hour, nil},
		"an address that arrives is announced five times, and then refreshed": {func(q *queue) { q.add(a, start) }, 0, ms(130_000),
			[]sent{{0, a, 0}, {ms(100), a, 1}, {ms(500), a, 2}, {ms(1000), a, 3}, {ms(2000), a, 4}, {ms(62_000), a, 5}, {ms(122_000), a, 6}}},
		"if it arrives again, it starts over": {func(q *queue) {
			q.add(a, start)
			drain(q, start, 0, ms(10_000))
			q.add(a, start.Add(ms(10_000)))
		}, ms(10_000), ms(10_150), []sent{{ms(10_000), a, 0}, {ms(10_100), a, 1}}},
		"once removed, it is no longer announced": {func(q *queue) {
			q.add(a, start)
			q.add(b, start)
			drain(q, start, 0, ms(200))
			q.remove(subject{addr: a})
			q.remove(subject{addr: a})
		}, ms(200), ms(70_000), []sent{{ms(500), b, 2}, {ms(1000), b, 3}, {ms(2000), b, 4}, {ms(62_000), b, 5}}},
		"a reminder announces all addresses three times, and delays no new one": {func(q *queue) {
			q.add(a, start)
			drain(q, start, 0, ms(30_000))
			q.remind(start.Add(ms(30_000)))
			q.remind(start.Add(ms(30_500)))
			q.add(b, start.Add(ms(30_500)))
			q.remind(start.Add(ms(30_600)))
		}, ms(30_600), ms(35_000),
			[]sent{{ms(30_600), b, 0}, {ms(30_700), b, 1}, {ms(31_000), a, 5}, {ms(31_002), a, 6}, {ms(31_100), b, 2}, {ms(31_600), b, 3},
				{ms(32_600), b, 4}, {ms(32_600), a, 7}}},
		"a new address is probed three times before it is announced": {func(q *queue) { probe(q, a, 0) }, 0, ms(400),
			[]sent{{0, a, -3}, {ms(100), a, -2}, {ms(200), a, -1}, {ms(300), a, 0}, {ms(400), a, 1}}},
		"if another host has it, it is probed again later": {func(q *queue) {
			probe(q, a, 0)
			drain(q, start, 0, ms(200)) // the last probe, which is answered
			probe(q, a, ms(10_200))
		}, ms(201), ms(10_500), []sent{{ms(10_200), a, -3}, {ms(10_300), a, -2}, {ms(10_400), a, -1}, {ms(10_500), a, 0}}},
		"after a probe that was not sent, a long series starts over in full": {func(q *queue) {
			q.probe(subject{a, true}, start, doubtProbes, true)
			drain(q, start, 0, ms(100))
			q.restartProbes(subject{a, true}, start.Add(ms(1000)))
		}, ms(101), ms(1100), []sent{{ms(1000), a, -5}, {ms(1100), a, -4}}},
		"takeovers come before probes, and probes before repeats": {func(q *queue) {
			q.add(a, start)
			drain(q, start, 0, 0)
			probe(q, b, ms(100))
			q.add(c, start.Add(ms(100)))
		}, ms(100), ms(100), []sent{{ms(100), c, 0}, {ms(100), b, -3}, {ms(100), a, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			q := newQueue(Config{}, exact)
			story.do(q)
			if got := drain(q, start, story.from, story.to); !slices.Equal(got, story.want) {
				t.Errorf("it sends %v, want %v", got, story.want)
			}
		})
	}
}

func TestThousandAddressesKeepTheRateLimitAndNewOnesComeFirst(t *testing.T) {
	start := time.Unix(0, 0)
	q := newQueue(Config{}, tenth)
	late := netip.MustParseAddr("2001:db8::1")
	for i, a := 0, netip.MustParseAddr("192.0.2.0"); i < 1000; i, a = i+1, a.Next() {
		q.add(a, start)
	}
	got := drain(q, start, 0, time.Second)
	q.add(late, start.Add(time.Second))
	got = append(got, drain(q, start, time.Second, 20*time.Second)...)

	first := map[netip.Addr]time.Duration{}
	inWindow := 0
	for i, s := range got {
		if _, ok := first[s.addr]; !ok {
			first[s.addr] = s.at
		}
		for s.at-got[i-inWindow].at > time.Second {
			inWindow--
		}
		inWindow++
		if inWindow > 501+paceCredit {
			t.Fatalf("%d announcements in the second before %v", inWindow, s.at)
		}
	}
	if len(first) != 1001 {
		t.Fatalf("%d addresses were announced, want 1001", len(first))
	}
	for a, at := range first {
		// Repeats wait until every first announcement is out.
		if at > 2*time.Second+100*time.Millisecond {
			t.Errorf("%v was first announced after %v", a, at)
		}
	}
}

// Each address is probed at least once, and hosts have the time of three probes to answer.
func TestManyNewAddressesAreInUseBeforeTheyAreAnnounced(t *testing.T) {
	start := time.Unix(0, 0)
	q := newQueue(Config{}, exact)
	addr := netip.MustParseAddr("2001:db8::1")
	for range 1000 {
		q.probe(subject{addr: addr}, start, probes, false)
		addr = addr.Next()
	}
	asked, used, announced := map[netip.Addr]time.Duration{}, map[netip.Addr]time.Duration{}, map[netip.Addr]time.Duration{}
	packets := 0
	for now := time.Duration(0); len(announced) < 1000 && now < time.Minute; {
		s, wait := q.next(start.Add(now))
		switch _, before := asked[s.addr]; {
		case !s.addr.IsValid():
			now += wait
			continue
		case s.unclaimed:
			used[s.addr] = now
			if least := asked[s.addr] + probes*probeInterval; now < least {
				t.Fatalf("%s is in use after %v, and was probed at %v", s.addr, now, asked[s.addr])
			}
			continue
		case s.n == 0:
			announced[s.addr] = now
		case s.n < 0 && !before:
			asked[s.addr] = now
		}
		packets++
		if most := int(now/(2*time.Millisecond)) + 1 + paceCredit; packets > most {
			t.Fatalf("%d packets after %v", packets, now)
		}
	}
	last := func(of map[netip.Addr]time.Duration) time.Duration {
		return slices.Max(slices.Collect(maps.Values(of)))
	}
	if len(used) != 1000 || last(used) > 2500*time.Millisecond {
		t.Errorf("%d addresses are in use, the last after %v", len(used), last(used))
	}
	if len(announced) != 1000 || last(announced) > 4500*time.Millisecond {
		t.Errorf("%d addresses are announced, the last after %v", len(announced), last(announced))
	}
}

// The answer may be among the unread frames on a busy machine. During a flood, there are always more.
func TestAddressIsNotUsedWhileFramesAreUnread(t *testing.T) {
	start := time.Unix(0, 0)
	a := subject{addr: netip.MustParseAddr("192.0.2.1")}
	for _, tc := range []struct{ read, used time.Duration }{
		{0, 300 * time.Millisecond},
		{355 * time.Millisecond, 360 * time.Millisecond},
		{time.Hour, 300*time.Millisecond + maxBacklogWait},
	} {
		q := newQueue(Config{}, exact)
		now := time.Duration(0)
		q.backlog = func() bool { return now < tc.read }
		q.probe(a, start, probes, false)
		for used := false; !used; {
			s, wait := q.next(start.Add(now))
			now += wait
			used = s.unclaimed
		}
		if now != tc.used {
			t.Errorf("all frames read after %v: in use after %v, want %v", tc.read, now, tc.used)
		}
	}
}

// probedAt returns when a probe goes with an announcement.
func probedAt(q *queue, start time.Time, from, to time.Duration) (announced, probed []time.Duration) {
	for now := from; now <= to; {
		s, wait := q.next(start.Add(now))
		if s.addr.IsValid() {
			announced = append(announced, now)
			if s.probe {
				probed = append(probed, now)
			}
			continue
		}
		now += wait
	}
	return announced, probed
}

func TestAddressIsProbedOnceAfterATakeover(t *testing.T) {
	start := time.Unix(0, 0)
	a := netip.MustParseAddr("192.0.2.1")
	for _, tc := range []struct {
		name   string
		config Config
		probe  bool
		want   []time.Duration
	}{
		{"with its third announcement", Config{}, false, []time.Duration{500 * time.Millisecond}},
		{"not if it was probed before", Config{}, true, nil},
		{"not if probes are disabled", Config{NoProbes: true}, false, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q := newQueue(tc.config, exact)
			if tc.probe {
				q.probe(subject{addr: a}, start, probes, false)
			} else {
				q.add(a, start)
			}
			if _, got := probedAt(q, start, 0, 5*time.Minute); !slices.Equal(got, tc.want) {
				t.Errorf("probed at %v, want %v", got, tc.want)
			}
		})
	}
}

func TestContestedAddressIsDefendedAtOnceThenEvery10To12Seconds(t *testing.T) {
	start := time.Unix(0, 0)
	a := netip.MustParseAddr("192.0.2.1")
	q := newQueue(Config{}, exact)
	q.add(a, start)
	drain(q, start, 0, 5*time.Second)
	const begin, end = 20 * time.Second, 60 * time.Second
	for range 3 { // repeated claims change nothing
		q.defend(a, start.Add(begin))
	}
	announced, probed := probedAt(q, start, begin, end-1)
	want := []time.Duration{begin, begin + 12*time.Second, begin + 24*time.Second, begin + 36*time.Second}
	if !slices.Equal(announced, want) || !slices.Equal(probed, want) {
		t.Errorf("defended at %v, probed at %v, want %v", announced, probed, want)
	}
	q.endDefense(a)
	announced, probed = probedAt(q, start, end, end+3*time.Minute)
	if len(announced) > 5 || len(probed) > 0 {
		t.Errorf("after the end of the defense: announced at %v, probed at %v", announced, probed)
	}
}

func TestRateLimitAndRefreshAreConfigurable(t *testing.T) {
	start := time.Unix(0, 0)
	q := newQueue(Config{PacketsPerSecond: 50, Refresh: 10 * time.Second}, exact)
	for i, a := 0, netip.MustParseAddr("192.0.2.0"); i < 100; i, a = i+1, a.Next() {
		q.add(a, start)
	}
	if got := len(drain(q, start, 0, time.Second)); got < 50 || got > 51+paceCredit {
		t.Errorf("%d packets in a second, want 50", got)
	}
	if got := q.waiting(start.Add(time.Second)); got < 45 {
		t.Errorf("%d wait, want the other half", got)
	}
	q = newQueue(Config{Refresh: 10 * time.Second}, exact)
	q.add(netip.MustParseAddr("192.0.2.1"), start)
	if got := drain(q, start, 0, 23*time.Second); len(got) != 7 || got[6].at != 22*time.Second {
		t.Errorf("announced %v, want the sixth and seventh after 12 and 22 s", got)
	}
}

// While one node returns from a partition, another one with the same address can be cut off. Only a probe makes that one yield.
func TestProbesFollowTheRemindersOfAllAddresses(t *testing.T) {
	start := time.Now()
	q := newQueue(Config{}, exact)
	q.add(netip.MustParseAddr("192.0.2.100"), start)
	q.add(netip.MustParseAddr("192.0.2.101"), start)
	drain(q, start, 0, 30*time.Second)
	now := start.Add(30 * time.Second)
	q.remind(now)
	var probed []bool
	for end := now.Add(3*settleInterval + q.refresh); now.Before(end); {
		s, wait := q.next(now)
		if now = now.Add(wait); wait == 0 {
			probed = append(probed, s.probe)
		}
	}
	if want := []bool{false, false, true, true, false, false, false, false}; !slices.Equal(probed, want) {
		t.Errorf("until the next refresh, the announcements have probes: %v, want %v", probed, want)
	}
}
