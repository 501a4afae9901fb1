package probe

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/wait"
)

func TestWatchReportsOwnersAndOverlaps(t *testing.T) {
	started := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	const interval = 20 * time.Millisecond
	// Each character is a query: a letter is the station that replies, a dot means no reply.
	for _, tc := range []struct {
		name, answers   string
		tenures         []string
		double, silence int // in queries
	}{
		{"one station", "AAAAA", []string{"A"}, 0, 1},
		{"no station", "....", nil, 0, 4},
		{"an immediate move", "AAABBB", []string{"A", "B"}, 0, 1},
		{"a move with an overlap", "AAABABABBB", []string{"A", "B"}, 3, 1},
		{"a move with a pause", "AAA...BBB", []string{"A", "B"}, 0, 4},
		{"a station that pauses keeps its tenure", "AAA..........AAA", []string{"A"}, 0, 11},
		{"even if another one replies in a short pause", "AAABBBBBBBBAAA", []string{"A", "B"}, 7, 1},
		{"a return is another tenure", "AAABBBBBBBBBBBBBBBBBBAAA", []string{"A", "B", "A"}, 0, 1},
		{"the longer of two overlaps counts", "AABABBBBBBBBBBBBBBBBBBABABAAA", []string{"A", "B", "A"}, 3, 1},
	} {
		var replies []reply
		for i, c := range tc.answers {
			if c != '.' {
				replies = append(replies, reply{started.Add(time.Duration(i) * interval), string(c), i + 1})
			}
		}
		r := newWatchReport(started, started.Add(time.Duration(len(tc.answers))*interval), interval, replies)
		var tenures []string
		for _, x := range r.Tenures {
			tenures = append(tenures, x.MAC)
		}
		if !slices.Equal(tenures, tc.tenures) || r.Double.Length() != time.Duration(tc.double)*interval || r.Silence.Length() != time.Duration(tc.silence)*interval {
			t.Errorf("%s: %s: %v, want %v, double %d and silence %d queries", tc.name, tc.answers, r, tc.tenures, tc.double, tc.silence)
		}
	}
}

func TestWatchCountsQueriesWithRepliesFromTwoStations(t *testing.T) {
	at := func(i int) time.Time { return time.Unix(int64(i), 0) }
	replies := []reply{
		{at(1), "A", 1}, {at(2), "A", 2}, {at(3), "A", 2}, // a repeated reply is no conflict
		{at(4), "A", 3}, {at(5), "B", 3},
		{at(6), "B", 4}, {at(7), "C", 7}, {at(8), "B", 7}, {at(9), "C", 7},
	}
	if r := newWatchReport(at(0), at(10), time.Second, replies); !slices.Equal(r.Conflicts, []time.Time{at(5), at(8)}) {
		t.Errorf("conflicts at %v, want one for query 3 and one for query 7", r.Conflicts)
	}
}

func TestWatchFindsEveryStationThatReplies(t *testing.T) {
	lan(t, map[string]net.HardwareAddr{"alice": aliceMAC, "bob": bobMAC}, "192.0.2.9/24", "192.0.2.100/24", "2001:db8:1::1:64/64")
	linkIsUsable(t)
	all, err := WatchAll(t.Context(), "br0", []netip.Addr{target4, target6, netip.MustParseAddr("192.0.2.101")}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer all.Stop()
	for _, target := range []netip.Addr{target4, target6} {
		w, err := Watch(t.Context(), "br0", target, 0)
		if err != nil {
			t.Fatal(err)
		}
		wait.AtMost(t, patience, "two stations answer for a while", func() bool {
			r, err := w.Report()
			if err != nil {
				t.Fatal(err)
			}
			return len(r.Stations()) == 2 && r.Double.Length() > 100*time.Millisecond
		})
		r, err := w.Stop()
		if want := []string{aliceMAC.String(), bobMAC.String()}; err != nil || !slices.Equal(slices.Sorted(slices.Values(r.Stations())), want) {
			t.Errorf("%s: %v, %v; want %v", target, r, err, want)
		}
		if r, err := all.Report(target); err != nil || len(r.Stations()) != 2 || r.Pause == 0 {
			t.Errorf("%s: the watch of several addresses reports %v, longest pause %v, %v", target, r, r.Pause, err)
		}
	}
	if r, err := all.Report(netip.MustParseAddr("192.0.2.101")); err != nil || len(r.Tenures) != 0 {
		t.Errorf("an unused address: %v, %v", r, err)
	}
}
