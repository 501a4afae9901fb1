package kube_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
)

const nodeUID = types.UID("uid-of-n1")

// ready returns a speaker's status with this condition Ready.
func ready(status metav1.ConditionStatus) v1beta1.SpeakerStatus {
	return v1beta1.SpeakerStatus{Version: "v1", Conditions: []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: status, Reason: "Joined", Message: "m"}}}
}

// announced returns n addresses starting with number first, each of a different Service.
func announced(first, n int) map[netip.Addr][]v1beta1.Announcement {
	out := map[netip.Addr][]v1beta1.Announcement{}
	for i := first; i < first+n; i++ {
		addr := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		out[addr] = []v1beta1.Announcement{{
			Namespace: "web", Name: fmt.Sprint("s", i), Address: addr.String(), Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2,
		}}
	}
	return out
}

// withdrawn returns the same addresses without announcements.
func withdrawn(first, n int) map[netip.Addr][]v1beta1.Announcement {
	out := announced(first, n)
	for addr := range out {
		out[addr] = nil
	}
	return out
}

// report runs a reporter of node n1 until stop is called.
func report(t *testing.T, api *kubetest.API) (r *kube.Reporter, stop func()) {
	r = newReporter(api).Fast()
	return r, run(t, r)
}

func newReporter(api *kubetest.API) *kube.Reporter {
	return kube.NewReporter(api.Client(), "n1", log.NewNopLogger(), prometheus.NewRegistry())
}

// run runs a reporter until stop is called.
func run(t *testing.T, r *kube.Reporter) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// shows reports whether the slices contain exactly these addresses, each once, and belong to the Node with this UID.
func shows(api *kubetest.API, uid types.UID, want map[netip.Addr][]v1beta1.Announcement) bool {
	n := 0
	for _, s := range api.AnnouncementSlices() {
		if s.NodeName != "n1" || len(s.Announcements) == 0 || len(s.OwnerReferences) != 1 || s.OwnerReferences[0].UID != uid {
			return false
		}
		for _, a := range s.Announcements {
			n++
			addr, err := netip.ParseAddr(a.Address)
			if err != nil || len(want[addr]) == 0 {
				return false
			}
			if wanted := want[addr][0]; wanted.Role != a.Role || wanted.Stays != a.Stays {
				return false
			}
		}
	}
	return n == len(want)
}

func TestAttemptsAreReportedBesideAnnouncements(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		attempts := func(n int) (out []v1beta1.Attempt) {
			for i := range n {
				out = append(out, v1beta1.Attempt{Namespace: "web", Name: fmt.Sprint("s", i), Address: "192.0.2.1", Result: v1beta1.ResultReached})
			}
			return out
		}
		reported := func() (n int) {
			for _, s := range api.AnnouncementSlices() {
				if n += len(s.Attempts); len(s.Attempts) > v1beta1.MaxAttempts {
					t.Fatalf("%s has %d attempts", s.Name, len(s.Attempts))
				}
			}
			return n
		}
		r, stop := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 3))
		r.SetAttempts(attempts(1200))
		wait.For(t, "all attempts are reported", func() bool { return reported() == 1200 })
		stop()
		before := writes(api)
		r, _ = report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 4))
		wait.For(t, "the next process reports", func() bool { return writes(api) > before })
		if n := reported(); n != 1200 {
			t.Errorf("after a restart, %d attempts of the process before are left", n)
		}
		unknown := attempts(1201)
		for i := range unknown {
			unknown[i].Result = ""
		}
		unknown[0].Result = v1beta1.ResultNoAnswer
		before = writes(api)
		r.SetAttempts(unknown)
		wait.For(t, "the first result of the next process is reported", func() bool { return writes(api) > before })
		if n := reported(); n != 1200 {
			t.Errorf("%d attempts are reported, want the 1200 whose results are known, by this or the process before", n)
		}
		r.SetAttempts(nil)
		wait.For(t, "nothing is tried any more", func() bool { return reported() == 0 })
	})
}

func TestLastReportIsReadAfterAnOutageOfTheAPIServer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		all := announced(0, 1)
		r.SetAnnouncements(all)
		wait.For(t, "the address is reported", func() bool { return shows(api, nodeUID, all) })
		time.AfterFunc(time.Minute, api.Vanish())
		if last, err := api.Client().LastReportOf(t.Context(), "n1", time.Time{}); err != nil || len(last.Owned) != 1 {
			t.Errorf("the report is %+v, error %v; want one address", last, err)
		}
	})
}

func TestLastReportHasOwnedAndAvoidedAddresses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		began := time.Now().Add(-time.Second)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		all := announced(0, 3)
		all[netip.MustParseAddr("10.0.0.1")][0].Role = v1beta1.RoleStandIn
		all[netip.MustParseAddr("10.0.0.2")][0].Protocol = v1beta1.ProtocolBGP
		r.SetAnnouncements(all)
		wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, all) })
		check := func(node string, earliest time.Time, want string) {
			t.Helper()
			last, err := api.Client().LastReportOf(t.Context(), node, earliest)
			if got := fmt.Sprint(last.Owned, last.Avoided, last.Served); err != nil || got != want {
				t.Errorf("%s has announced %v since %s, error %v; want %s", node, got, earliest, err, want)
			}
		}
		check("n1", began, "[10.0.0.0] [] true")
		check("n1", time.Now().Add(time.Second), "[] [] false") // its kernel has started since then
		check("n2", began, "[] [] false")
		layer2 := netip.MustParseAddr("10.0.0.0")
		delete(all, layer2)
		r.SetAnnouncements(map[netip.Addr][]v1beta1.Announcement{layer2: nil})
		wait.For(t, "only BGP and a stand-in are left", func() bool { return shows(api, nodeUID, all) })
		check("n1", began, "[] [] true")
		all[netip.MustParseAddr("10.0.0.2")][0].Stays = v1beta1.StaysAvoided
		r.SetAnnouncements(all)
		wait.For(t, "routers avoid the node", func() bool { return shows(api, nodeUID, all) })
		check("n1", began, "[] [10.0.0.2] true")

		// The node was drained. It could serve Services unless it had just started.
		r.SetAnnouncements(map[netip.Addr][]v1beta1.Announcement{netip.MustParseAddr("10.0.0.1"): nil, netip.MustParseAddr("10.0.0.2"): nil})
		for reason, want := range map[string]string{v1beta1.ReasonStarting: "[] [] false", "Healthy": "[] [] true"} {
			path := metav1.Condition{Type: v1beta1.SpeakerServicePathHealthy, Status: metav1.ConditionUnknown, Reason: reason, Message: "m"}
			r.SetStatus(nodeUID, v1beta1.SpeakerStatus{Version: "v1", Conditions: []metav1.Condition{path}})
			wait.For(t, "it is reported that the node can serve, or not", func() bool {
				s := api.Speaker("n1")
				return len(api.AnnouncementSlices()) == 0 && s != nil && s.Status.Conditions[0].Reason == reason
			})
			check("n1", began, want)
		}
	})
}

// since returns the time of an announcement.
func since(api *kubetest.API, address string) time.Time {
	for _, s := range api.AnnouncementSlices() {
		for _, a := range s.Announcements {
			if a.Address == address {
				return a.Since.Time
			}
		}
	}
	return time.Time{}
}

func writes(api *kubetest.API) int { return len(api.Writes()) }

func TestUnchangedReportIsWrittenOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 1100))
		wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, announced(0, 1100)) })
		s := api.Speaker("n1")
		if s == nil || s.Status.Version != "v1" || len(s.Status.Conditions) != 1 || s.Status.Conditions[0].LastTransitionTime.IsZero() || s.OwnerReferences[0].Kind != "Node" {
			t.Fatalf("the Speaker is %+v", s)
		}
		before := api.Writes()
		if len(before) != 2+40 {
			t.Errorf("1,100 addresses were written as %q, want the Speaker, its status and 40 slices", before)
		}
		for range 50 {
			r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
			r.SetAnnouncements(announced(0, 1100))
		}
		r.SetAnnouncements(announced(1100, 1)) // all earlier changes are written before this one
		wait.For(t, "one more address is reported", func() bool { return shows(api, nodeUID, announced(0, 1101)) })
		if after := api.Writes(); len(after) != len(before)+1 {
			t.Errorf("one address more, and 50 times nothing new, cost %q", after[len(before):])
		}
	})
}

// Some conditions exist only while there is a problem.
func TestObsoleteConditionIsRemoved(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		well := ready(metav1.ConditionTrue)
		filtered := *well.DeepCopy()
		filtered.Conditions = append(filtered.Conditions, metav1.Condition{Type: v1beta1.SpeakerReversePathFiltered, Status: metav1.ConditionTrue, Reason: "Strict", Message: "m"})
		has := func(n int) func() bool {
			return func() bool { s := api.Speaker("n1"); return s != nil && len(s.Status.Conditions) == n }
		}
		r.SetStatus(nodeUID, filtered)
		wait.For(t, "both conditions are reported", has(2))
		since := api.Speaker("n1").Status.Conditions[0].LastTransitionTime
		r.SetStatus(nodeUID, well)
		wait.For(t, "one condition is removed", has(1))
		if c := api.Speaker("n1").Status.Conditions[0]; c.Type != v1beta1.SpeakerReady || !c.LastTransitionTime.Equal(&since) {
			t.Errorf("the other condition is %+v", c)
		}
	})
}

func TestTakeoverNeedsFewWrites(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 2000))
		wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, announced(0, 2000)) })
		before := writes(api)
		for i := range 1000 { // one by one, like claims
			r.SetAnnouncements(announced(2000+i, 1))
		}
		wait.For(t, "1,000 more addresses are reported", func() bool { return shows(api, nodeUID, announced(0, 3000)) })
		if n := writes(api) - before; n > 40 {
			t.Errorf("1,000 addresses that come one by one cost %d writes", n)
		}
	})
}

func TestRestartedSpeakerUpdatesExistingSlices(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, stop := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 3))
		wait.For(t, "three addresses are reported", func() bool { return shows(api, nodeUID, announced(0, 3)) })
		kept, other := since(api, "10.0.0.1"), since(api, "10.0.0.2")
		stop()

		r, stop = report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		second := announced(1, 3) // without the first address, and with a new one
		second[netip.MustParseAddr("10.0.0.2")][0].Role = v1beta1.RoleStandIn
		before := writes(api)
		r.SetAnnouncements(second)
		wait.For(t, "the new process's announcements are reported", func() bool { return shows(api, nodeUID, second) })
		if n := writes(api) - before; n != 1 {
			t.Errorf("it took %d writes, want 1", n)
		}
		if !since(api, "10.0.0.1").Equal(kept) || since(api, "10.0.0.2").Equal(other) {
			t.Errorf("the time of the same role is %v, was %v; the time of the new role is %v, was %v", since(api, "10.0.0.1"), kept, since(api, "10.0.0.2"), other)
		}
		stop()

		before = writes(api)
		r, _ = report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(nil)
		wait.For(t, "a speaker without addresses has no slices", func() bool { return len(api.AnnouncementSlices()) == 0 })
		if n := writes(api) - before; n != 1 {
			t.Errorf("it took %d writes, want 1", n)
		}
	})
}

func TestNoSliceIsWrittenBeforeAnnouncementsAreKnown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, stop := report(t, api)
		r.SetStatus("", ready(metav1.ConditionTrue)) // the Node does not exist
		r.SetAnnouncements(announced(0, 1))
		stop() // a last round
		if w := api.Writes(); len(w) > 0 {
			t.Errorf("without a Node: %q", w)
		}
		r, stop = report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionFalse)) // it has not joined yet, so its announcements are unknown
		wait.For(t, "the Speaker says that it is not ready", func() bool {
			s := api.Speaker("n1")
			return s != nil && len(s.Status.Conditions) == 1
		})
		stop()
		if s := api.AnnouncementSlices(); len(s) > 0 {
			t.Errorf("slices %v", s)
		}
	})
}

// Otherwise each restart of a speaker would revoke that a node is dead, and its pods would get traffic again.
func TestRestartedSpeakerKeepsReportsUntilItHasJoined(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, stop := report(t, api)
		status := ready(metav1.ConditionTrue)
		status.Gossip, status.Unreachable = v1beta1.GossipStatus{Majority: true, Missing: []string{"n2"}}, []v1beta1.UnreachableNode{{Node: "n2"}}
		r.SetStatus(nodeUID, status)
		r.SetAnnouncements(nil)
		says := func(missing int, ready metav1.ConditionStatus) func() bool {
			return func() bool {
				s := api.Speaker("n1")
				return s != nil && len(s.Status.Conditions) == 1 && s.Status.Conditions[0].Status == ready && len(s.Status.Gossip.Missing) == missing && len(s.Status.Unreachable) == missing
			}
		}
		wait.For(t, "n2 is unreachable", says(1, metav1.ConditionTrue))
		stop()
		r, _ = report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionFalse))
		wait.For(t, "the next process starts, and n2 is still reported", says(1, metav1.ConditionFalse))
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(nil)
		wait.For(t, "it has joined and sees n2", says(0, metav1.ConditionTrue))
	})
}

func TestLastReportIsWrittenAtTheEnd(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, stop := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 2))
		wait.For(t, "two addresses are reported", func() bool { return shows(api, nodeUID, announced(0, 2)) })
		r.SetStatus(nodeUID, ready(metav1.ConditionFalse))
		r.SetAnnouncements(withdrawn(0, 2))
		stop()
		if s := api.Speaker("n1"); s.Status.Conditions[0].Status != metav1.ConditionFalse || len(api.AnnouncementSlices()) != 0 {
			t.Errorf("after the end: %v, %v", s.Status, api.AnnouncementSlices())
		}
	})
}

func TestForeignWritesAreReverted(t *testing.T) {
	for _, tc := range []struct {
		name string
		do   func(api *kubetest.API)
	}{
		{"a slice that is edited", func(api *kubetest.API) {
			api.EditAnnouncementSlice("n1-0", func(s *v1beta1.AnnouncementSlice) { s.Announcements[0].Address = "192.0.2.1" })
		}},
		{"a slice that is deleted", func(api *kubetest.API) { api.Delete("announcementslices", "", "n1-0") }},
		{"a Speaker that is deleted", func(api *kubetest.API) { api.Delete("speakers", "", "n1") }},
		{"an additional slice", func(api *kubetest.API) {
			s := &v1beta1.AnnouncementSlice{NodeName: "n1"}
			s.Name = "n1-007"
			api.Create("announcementslices", s)
		}},
		{"a slice without an owner", func(api *kubetest.API) {
			s := &v1beta1.AnnouncementSlice{NodeName: "n1", Announcements: announced(9, 1)[netip.MustParseAddr("10.0.0.9")]}
			s.Name = "n1-5"
			api.Create("announcementslices", s)
		}},
	} {
		virtual.Run(t, tc.name, func(t *testing.T) {
			api := kubetest.New(t)
			r, _ := report(t, api)
			r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
			r.SetAnnouncements(announced(0, 2))
			whole := func() bool {
				s := api.Speaker("n1")
				return s != nil && s.Status.Version == "v1" && shows(api, nodeUID, announced(0, 2))
			}
			wait.For(t, "everything is reported", whole)
			tc.do(api)
			wait.For(t, "everything is reported again", whole)
		})
	}
}

func TestReportIsCorrectedAfterDatabaseRestore(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		says := func(want metav1.ConditionStatus) func() bool {
			return func() bool {
				s := api.Speaker("n1")
				return s != nil && len(s.Status.Conditions) > 0 && s.Status.Conditions[0].Status == want
			}
		}
		r.SetStatus(nodeUID, ready(metav1.ConditionFalse))
		wait.For(t, "the speaker is not ready", says(metav1.ConditionFalse))
		for range 9 { // versions that the restored database does not have
			api.Create("speakers", &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: "n2"}})
			api.Delete("speakers", "", "n2")
		}
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		wait.For(t, "the Speaker is Ready, and the cache shows it", func() bool {
			return says(metav1.ConditionTrue)() && r.Wrote() == api.Version() && r.Reached(kube.ResourceSpeakers) == api.Version()
		})
		api.Restore(func() {
			api.EditSpeaker("n1", func(s *v1beta1.Speaker) { s.Status.Conditions[0].Status = metav1.ConditionFalse })
		})
		wait.For(t, "the Speaker is Ready again", says(metav1.ConditionTrue))
	})
}

// The watch may report the creation and deletion of a slice before the response to its creation arrives.
func TestSliceDeletedBeforeResponseIsRecreated(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		var once sync.Once
		deleted := make(chan struct{})
		api.Written(func(req *http.Request) {
			if req.Method != http.MethodPost || !strings.HasSuffix(req.URL.Path, "/announcementslices") {
				return
			}
			once.Do(func() {
				defer close(deleted)
				api.Delete("announcementslices", "", "n1-0")
				wait.For(t, "the deletion is seen", func() bool { return r.Reached(kube.ResourceAnnouncementSlices) == api.Version() })
			})
		})
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 2))
		<-deleted // the first slice may exist until then
		wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, announced(0, 2)) })
	})
}

func TestObjectsOfRecreatedNodeAreReplaced(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 2))
		wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, announced(0, 2)) })
		r.SetStatus("another", ready(metav1.ConditionTrue))
		wait.For(t, "everything belongs to the new Node", func() bool {
			s := api.Speaker("n1")
			return shows(api, "another", announced(0, 2)) && s != nil && s.OwnerReferences[0].UID == "another" && s.Status.Version == "v1"
		})
	})
}

func TestFailedWritesAreRepeated(t *testing.T) {
	for _, tc := range []struct {
		name  string
		code  int
		times int
	}{
		{"a conflict", http.StatusConflict, 2}, {"no rights", http.StatusForbidden, 3}, {"trouble", http.StatusInternalServerError, 3},
	} {
		virtual.Run(t, tc.name, func(t *testing.T) {
			api := kubetest.New(t)
			var mu sync.Mutex
			left := tc.times
			api.Fault(func(r *http.Request) int {
				mu.Lock()
				defer mu.Unlock()
				if r.Method == http.MethodGet || left == 0 {
					return 0
				}
				left--
				return tc.code
			})
			r, _ := report(t, api)
			r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
			r.SetAnnouncements(announced(0, 600))
			wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, announced(0, 600)) })
		})
	}
	virtual.Run(t, "an API server that was unreachable", func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		r.SetAnnouncements(announced(0, 2))
		wait.For(t, "everything is reported", func() bool { return shows(api, nodeUID, announced(0, 2)) })
		back := api.Vanish()
		r.SetAnnouncements(announced(2, 2))
		r.SetAnnouncements(withdrawn(0, 1))
		back()
		wait.For(t, "changes during the outage are reported", func() bool { return shows(api, nodeUID, announced(1, 3)) })
	})
}

// The slices contain the last announcements of each address, and are at most twice as many as necessary.
func TestSlicesContainLastAnnouncements(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r, _ := report(t, api)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		want := map[netip.Addr][]v1beta1.Announcement{}
		for round := range 12 {
			change := announced(round*173%2000, 400)
			if round%3 == 2 {
				change = withdrawn(round*97%2000, 700)
			}
			for addr, a := range change {
				if a == nil {
					delete(want, addr)
				} else {
					want[addr] = a
				}
			}
			r.SetAnnouncements(change)
			wait.For(t, fmt.Sprint("round ", round, " is shown"), func() bool { return shows(api, nodeUID, want) })
		}
		if n := len(api.AnnouncementSlices()); n > 2*(len(want)/kube.Capacity(len(want))+1) {
			t.Errorf("%d addresses are in %d slices", len(want), n)
		}
		if !slices.ContainsFunc(api.Writes(), func(w string) bool { return strings.HasPrefix(w, "PUT announcementslices") }) {
			t.Error("no slice was ever changed")
		}
	})
}

// Reports stay recent even if they change all the time, if the API server is slow, and after it was unreachable.
func TestReportsAreNeverOlderThanTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r := newReporter(api)
		run(t, r)
		api.Written(func(*http.Request) { time.Sleep(300 * time.Millisecond) })

		const every, oldest = 100 * time.Millisecond, 10 * time.Second
		var changes []time.Time // time of each change
		address := netip.MustParseAddr("192.0.2.1")
		// age returns how long ago the shown state was replaced.
		age := func(shown string) time.Duration {
			n, err := strconv.Atoi(shown)
			if err != nil {
				n = -1 // nothing is shown yet
			}
			if n+1 >= len(changes) {
				return 0
			}
			return time.Since(changes[n+1])
		}
		check := func(since time.Duration) {
			shown := map[string]string{"the Speaker": "", "the slice": ""}
			if sp := api.Speaker("n1"); sp != nil {
				shown["the Speaker"] = sp.Status.Version
			}
			for _, s := range api.AnnouncementSlices() {
				for _, a := range s.Announcements {
					shown["the slice"] = a.Name
				}
			}
			for what, n := range shown {
				if old := min(age(n), since); old > oldest {
					t.Fatalf("%s shows %q, which is outdated for %v", what, n, old)
				}
			}
		}
		change := func() {
			n := strconv.Itoa(len(changes))
			status := ready(metav1.ConditionTrue)
			status.Version = n
			r.SetStatus(nodeUID, status)
			r.SetAnnouncements(map[netip.Addr][]v1beta1.Announcement{address: {{
				Namespace: "web", Name: n, Address: address.String(), Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2,
			}}})
			changes = append(changes, time.Now())
			time.Sleep(every)
		}
		for range 2 * time.Minute / every {
			change()
			check(time.Hour)
		}
		calm := len(api.Writes())
		if most := 60; calm > most {
			t.Errorf("%d writes in two minutes, want no more than %d", calm, most)
		}
		back := api.Vanish()
		for range time.Minute / every {
			change()
		}
		back()
		reached := time.Now()
		for range time.Minute / every {
			change()
			check(time.Since(reached))
		}
	})
}

// Users see what happens on a cluster that never rests.
func TestConstantChangesAreReportedWithinTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r := newReporter(api)
		run(t, r)
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		for i := range 100 {
			r.SetAnnouncements(announced(i, 1))
			time.Sleep(500 * time.Millisecond)
			if i > 3 && since(api, netip.AddrFrom4([4]byte{10, 0, 0, byte(i - 3)}).String()).IsZero() {
				t.Fatalf("address %d is not reported after 2 s", i-3)
			}
		}
	})
}

// The controller replaces a conflicting address only if the conflict began within seconds of the first announcement.
func TestSlowAPIServerDoesNotDelayTheTimeOfARole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r := newReporter(api)
		run(t, r)
		api.Written(func(*http.Request) { time.Sleep(300 * time.Millisecond) })
		r.SetStatus(nodeUID, ready(metav1.ConditionTrue))
		all, addr := announced(1, 1), netip.MustParseAddr("10.0.0.1")
		r.SetAnnouncements(all)
		time.Sleep(2 * time.Second)

		all[addr][0].Role = v1beta1.RoleNone
		r.SetAnnouncements(all)
		changed := time.Now()
		time.Sleep(10 * time.Second)
		if shown := since(api, addr.String()); !shown.Equal(changed) {
			t.Errorf("the role has changed at %v, and the slice says %v", changed, shown)
		}
	})
}

// The controller may use this report within a second.
func TestUnreachableNodesAreReportedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		r := newReporter(api)
		run(t, r)
		status := ready(metav1.ConditionTrue)
		busy := func() { // constant changes delay other writes
			status.Version = time.Now().String()
			r.SetStatus(nodeUID, status)
			r.SetAnnouncements(announced(0, 1))
			time.Sleep(100 * time.Millisecond)
		}
		for range 600 {
			busy()
		}
		for _, want := range []int{1, 2, 0} {
			status.Unreachable = nil
			for i := range want {
				status.Unreachable = append(status.Unreachable, v1beta1.UnreachableNode{Node: fmt.Sprint("n", 2+i), Since: metav1.Now()})
			}
			for range 3 {
				busy()
			}
			if got := len(api.Speaker("n1").Status.Unreachable); got != want {
				t.Errorf("0.3 s later %d nodes are unreachable, want %d", got, want)
			}
		}
		var failed atomic.Bool
		api.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPut && failed.CompareAndSwap(false, true) {
				return http.StatusServiceUnavailable
			}
			return 0
		})
		status.Unreachable = []v1beta1.UnreachableNode{{Node: "n2", Since: metav1.Now()}}
		for range 5 {
			busy()
		}
		if !failed.Load() || len(api.Speaker("n1").Status.Unreachable) != 1 {
			t.Error("0.5 s after a write has failed it has not been repeated")
		}
		for _, majority := range []bool{true, false, true} {
			status.Gossip.Majority = majority
			for range 3 {
				busy()
			}
			if api.Speaker("n1").Status.Gossip.Majority != majority {
				t.Errorf("0.3 s after the majority changed to %v it is not reported", majority)
			}
		}
		status.Gossip.Missing = []string{"n3"}
		for range 3 {
			busy()
		}
		if len(api.Speaker("n1").Status.Gossip.Missing) == 0 {
			t.Error("0.3 s after a speaker is missing it is not reported")
		}
		before := writes(api)
		for range 100 { // like the nodes of a rack
			status.Unreachable = append(status.Unreachable, v1beta1.UnreachableNode{Node: fmt.Sprint("n", len(status.Unreachable)), Since: metav1.Now()})
			r.SetStatus(nodeUID, status)
			time.Sleep(10 * time.Millisecond)
		}
		if n := writes(api) - before; n > 12 { // each 0.1 s, and the round of that second
			t.Errorf("100 nodes that die within a second cost %d writes", n)
		}
		var refused atomic.Int32
		api.Fault(func(r *http.Request) int {
			if r.Method != http.MethodPut {
				return 0
			}
			refused.Add(1)
			return http.StatusForbidden
		})
		status.Unreachable = nil
		r.SetStatus(nodeUID, status)
		time.Sleep(time.Minute)
		if n := refused.Load(); n > 75 {
			t.Errorf("a write that is refused for a minute is tried %d times", n)
		}
	})
}
