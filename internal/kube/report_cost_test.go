package kube_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// routed is announced for BGP.
func routed(first, n int, peers ...string) map[netip.Addr][]v1beta1.Announcement {
	out := announced(first, n)
	for _, all := range out {
		all[0].Protocol, all[0].Peers = v1beta1.ProtocolBGP, peers
	}
	return out
}

// meter runs the reporters of node n1 with their real pauses, and counts the bytes that they write.
type meter struct {
	*kubetest.API
	*kube.Reporter
	t     *testing.T
	stop  func()
	bytes atomic.Int64
}

func newMeter(t *testing.T) *meter {
	m := &meter{API: kubetest.New(t), t: t, stop: func() {}}
	m.Written(func(req *http.Request) {
		const addedByServer = 400 // managed fields, UID and times
		m.bytes.Add(max(req.ContentLength, 0) + addedByServer)
	})
	return m
}

func (m *meter) restart(first map[netip.Addr][]v1beta1.Announcement) {
	m.stop()
	m.Reporter = newReporter(m.API)
	m.Resume()
	m.stop = run(m.t, m.Reporter)
	m.SetStatus(nodeUID, ready(metav1.ConditionTrue))
	m.SetAnnouncements(first)
}

// after waits, and returns the bytes since its last call.
func (m *meter) after(d time.Duration) int64 {
	time.Sleep(d)
	synctest.Wait()
	return m.bytes.Swap(0)
}

// peers returns the different lists of peers in the slices.
func (m *meter) peers() string {
	lists := map[string]bool{}
	for _, s := range m.AnnouncementSlices() {
		for _, a := range s.Announcements {
			lists[fmt.Sprint(a.Peers)] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(lists)), " ")
}

func TestTenTimesTheServicesCostAtMostTwiceTheBytes(t *testing.T) {
	const changes = 20
	before := map[string]int64{}
	for _, services := range []int{100, 1000, 10_000} {
		synctest.Test(t, func(t *testing.T) {
			m := newMeter(t)
			m.restart(routed(0, services, "router-a", "router-b"))
			m.after(time.Minute)
			for _, change := range []struct {
				name string
				nth  func(i int) map[netip.Addr][]v1beta1.Announcement
				most int64
			}{
				{"a new Service", func(i int) map[netip.Addr][]v1beta1.Announcement {
					return routed(services+i, 1, "router-a", "router-b")
				}, 2 << 10},
				{"a pod that leaves", func(i int) map[netip.Addr][]v1beta1.Announcement { return withdrawn(i*services/changes, 1) }, 10 << 10},
			} {
				var each int64
				for i := range changes {
					m.SetAnnouncements(change.nth(i))
					each += m.after(2*time.Second) / changes
				}
				t.Logf("%s among %d: %d bytes", change.name, services, each)
				if was := before[change.name]; each == 0 || each > change.most || was > 0 && each > 2*was {
					t.Errorf("%s among %d costs %d bytes, and %d among a tenth", change.name, services, each, was)
				}
				before[change.name] = each
			}
		})
	}
}

func TestRestartsOfRoutersAndSpeakersRewriteNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeter(t)
		m.restart(routed(0, 300, "a", "b"))
		m.after(time.Minute)
		set := func(n int, peers ...string) func() { return func() { m.SetAnnouncements(routed(0, n, peers...)) } }
		for _, step := range []struct {
			name   string
			do     func()
			wait   time.Duration
			peers  string
			writes bool
		}{
			{"a router reboots", set(300, "a"), 3 * time.Minute, "[a b]", false},
			{"it is back", set(300, "a", "b"), time.Hour, "[a b]", false},
			{"the speaker restarts, and holds its routes back", func() { m.restart(nil) }, 10 * time.Second, "[a b]", false},
			{"it has no sessions yet", set(300), 10 * time.Second, "[a b]", false},
			{"its sessions are back", set(300, "a", "b"), time.Hour, "[a b]", false},
			{"a few Services get other peers", set(10, "b"), 2 * time.Second, "[a b] [b]", true},
			{"a router stays away", set(300, "b"), 5*time.Minute + 2*time.Second, "[b]", true},
			{"the other one too", set(300), 32 * time.Second, "[]", true},
			{"one is back", set(300, "a"), 2 * time.Second, "[a]", true},
			{"the next speaker announces nothing", func() { m.restart(nil) }, 32 * time.Second, "", true},
		} {
			step.do()
			if bytes := m.after(step.wait); m.peers() != step.peers || (bytes > 0) != step.writes {
				t.Errorf("%s: the slices have the peers %s after %d bytes, want %s", step.name, m.peers(), bytes, step.peers)
			}
		}
	})
}

func TestLargeSlicesOfEarlierVersionsAreDividedWhenTheyChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, want := newMeter(t), routed(0, 1000, "a")
		m.restart(nil)
		m.after(time.Minute)
		m.stop()
		for number := range 2 {
			s := &v1beta1.AnnouncementSlice{NodeName: "n1"}
			s.Name, s.OwnerReferences = fmt.Sprint("n1-", number), m.Speaker("n1").OwnerReferences
			part := routed(500*number, 500, "a")
			for _, addr := range slices.SortedFunc(maps.Keys(part), netip.Addr.Compare) {
				s.Announcements = append(s.Announcements, part[addr]...)
			}
			m.Create("announcementslices", s)
		}
		m.restart(want)
		if bytes := m.after(time.Minute); bytes != 0 {
			t.Errorf("the upgrade wrote %d bytes", bytes)
		}

		m.Written(func(*http.Request) {
			if !slices.ContainsFunc(m.AnnouncementSlices(), hasAddress("10.0.1.200")) {
				t.Error("an address is missing while it moves to another slice")
			}
		})
		m.SetAnnouncements(withdrawn(7, 1))
		m.after(time.Minute)
		delete(want, netip.MustParseAddr("10.0.0.7"))
		var large []string
		for _, s := range m.AnnouncementSlices() {
			if len(s.Announcements) > kube.Capacity(1000) {
				large = append(large, s.Name)
			}
		}
		if !shows(m.API, nodeUID, want) || fmt.Sprint(large) != "[n1-1]" {
			t.Errorf("the large slices are %v, want only the one that has not changed, and each address once", large)
		}

		m.Delete("announcementslices", "", "n1-1")
		if m.after(time.Minute); !shows(m.API, nodeUID, want) {
			t.Error("a slice of the earlier process is not written again after its deletion")
		}
	})
}

func hasAddress(address string) func(*v1beta1.AnnouncementSlice) bool {
	return func(s *v1beta1.AnnouncementSlice) bool {
		return slices.ContainsFunc(s.Announcements, func(a v1beta1.Announcement) bool { return a.Address == address })
	}
}

func TestNumbersOfManyPrefixesAreWrittenSeldom(t *testing.T) {
	for first, want := range map[int32]int{10: 16, 1000: 3} {
		synctest.Test(t, func(t *testing.T) {
			m := newMeter(t)
			m.restart(nil)
			sent := func(n int32) {
				status := ready(metav1.ConditionTrue)
				status.Sessions = []v1beta1.BGPSession{{Peer: "a", State: "Established", PrefixesSent: n}}
				m.SetStatus(nodeUID, status)
			}
			sent(first)
			m.after(time.Minute)
			before := writes(m.API)
			for i := range int32(16) {
				sent(first + 1 + i)
				m.after(1001 * time.Millisecond)
			}
			m.after(10 * time.Second)
			if n, shown := writes(m.API)-before, m.Speaker("n1").Status.Sessions[0].PrefixesSent; n != want || shown != first+16 {
				t.Errorf("16 prefixes beside %d cost %d writes, want %d; the Speaker shows %d", first, n, want, shown)
			}
		})
	}
}

func TestDeadNodeIsReportedDuringALongRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeter(t)
		m.Written(func(*http.Request) { time.Sleep(50 * time.Millisecond) })
		m.restart(routed(0, 3000, "a"))
		m.after(time.Second)
		status := ready(metav1.ConditionTrue)
		status.Unreachable = []v1beta1.UnreachableNode{{Node: "n2"}}
		m.SetStatus(nodeUID, status)
		if m.after(200 * time.Millisecond); len(m.Speaker("n1").Status.Unreachable) == 0 {
			t.Error("the report of a dead node waits for the slices")
		}
		if m.after(time.Minute); !shows(m.API, nodeUID, routed(0, 3000)) {
			t.Error("the remaining slices are not written")
		}
	})
}
