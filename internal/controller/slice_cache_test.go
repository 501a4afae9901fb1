package controller

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/reports"
)

// routedSlice returns a slice in which a node announces n Services by BGP. Each has strings of its own, as after decoding.
func routedSlice(node string, number, n int) *v1beta1.AnnouncementSlice {
	s := &v1beta1.AnnouncementSlice{NodeName: node}
	s.Name, s.UID = fmt.Sprint(node, "-", number), types.UID(fmt.Sprintf("%30s%6d", node, number))
	for i := number * n; i < (number+1)*n; i++ {
		s.Announcements = append(s.Announcements, v1beta1.Announcement{
			Namespace: fmt.Sprint("team-", i/20), Name: fmt.Sprint("service-", i), Address: fmt.Sprintf("198.18.%d.%d", i/256, i%256),
			Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolBGP, Peers: []string{"a", "b"}, Since: metav1.NowMicro(),
		})
	}
	return s
}

// receive does what the informer does with a slice, and reports whether it fits into the share of its node.
func (c *sliceCache) receive(s *v1beta1.AnnouncementSlice) bool {
	obj, _ := c.shares.admit(s)
	_ = c.GetIndexer().Add(obj)
	c.put(obj.(*packedSlice))
	return !obj.(*packedSlice).ignored
}

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestAFurtherNodeCostsFewBytesForEachAddress(t *testing.T) {
	const nodes, slicesOfNode, entries = 32, 40, 50
	c := newSliceCache(&kube.Client{})
	write := func(from, to int) {
		for node := from; node < to; node++ {
			for number := range slicesOfNode {
				c.receive(routedSlice(fmt.Sprint("n", node), number, entries))
			}
		}
	}
	write(0, 1)
	before := liveBytes()
	write(1, nodes)
	write(0, nodes) // all are rewritten
	each := (liveBytes() - before) / ((nodes - 1) * slicesOfNode * entries)
	t.Logf("%d bytes for each pair of address and node", each)
	if found := len(c.about(types.NamespacedName{Namespace: "team-0", Name: "service-7"})); each > 50 || found != nodes {
		t.Errorf("a pair of address and node costs %d bytes, and %d nodes report a Service", each, found)
	}
}

func TestOneNodeCannotExhaustTheCache(t *testing.T) {
	for name, edit := range map[string]func(*v1beta1.Announcement){
		"short entries": func(*v1beta1.Announcement) {},
		"long messages": func(a *v1beta1.Announcement) { a.Message = a.Name + strings.Repeat("x", 1000) },
	} {
		c, before := newSliceCache(&kube.Client{}), liveBytes()
		for number := range 500 {
			s := routedSlice("n1", number, v1beta1.MaxAnnouncements)
			for i := range s.Announcements {
				edit(&s.Announcements[i])
			}
			c.receive(s)
		}
		if used := liveBytes() - before; used > reports.NodeShare*21/20 {
			t.Errorf("%s: the slices of one node use %d MiB", name, used>>20)
		}
		if !c.receive(routedSlice("n2", 0, v1beta1.MaxAnnouncements)) {
			t.Errorf("%s: a slice of another node is ignored", name)
		}
		if c.remove(c.byNode["n1"]["n1-0"].packedSlice); !c.receive(routedSlice("n1", 499, v1beta1.MaxAnnouncements)) {
			t.Errorf("%s: the room of a deleted slice is not free again", name)
		}
	}
}

func TestShareSufficesForAllAddressesByBothProtocols(t *testing.T) {
	const entries = 64
	total, longest := 0, strings.Repeat("x", 63)
	for number := range 2 * 65_536 / entries {
		s := routedSlice("n1", number, entries)
		for i := range s.Announcements {
			a := &s.Announcements[i]
			a.Namespace, a.Name, a.Address = longest, longest, "2001:db8:1234:1234:1234:1234:1234:1234"
		}
		total += reports.SizeOf(s)
	}
	if total > reports.NodeShare {
		t.Errorf("they need %d MiB", total>>20)
	}
}

func TestNodeThatExceedsItsShareIsNamed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.1-192.0.2.9")
		w.node("n1")
		w.node("n2")
		c, _ := w.launch(0, "")
		w.service("shop")
		w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		c.speakers.slices.shares.mu.Lock()
		c.speakers.slices.shares.ofNode["n1"] = &nodeShare{used: reports.NodeShare, slices: map[string]admitted{}}
		c.speakers.slices.shares.mu.Unlock()
		w.announces("n2", byL2("n2", "192.0.2.1", v1beta1.RoleOwner, 1))
		w.announces("n1", byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 2))
		w.hasEvent("n1", "Warning", eventReportsIgnored, "--field-selector nodeName=n1")
		w.says("the newer slice is ignored", "shop", "True Announced 192.0.2.1 is announced by L2 from node n2")
	})
}

func TestEntryCountsOnceForItsNode(t *testing.T) {
	s := newSpeakers(&kube.Client{})
	_ = s.nodes.GetStore().Add(&metav1.ObjectMeta{Name: "n1"})
	for number, role := range []v1beta1.AnnouncementRole{v1beta1.RoleOwner, v1beta1.RoleStandIn} {
		a := *byL2("n1", "192.0.2.1", role, 1).Announcement
		tried := v1beta1.Attempt{Namespace: a.Namespace, Name: a.Name, Address: a.Address, Result: v1beta1.ResultNoAnswer}
		slice := &v1beta1.AnnouncementSlice{NodeName: "n1", Announcements: []v1beta1.Announcement{a, a}, Attempts: []v1beta1.Attempt{tried, tried}}
		slice.Name, slice.ResourceVersion = fmt.Sprint("n1-", number), fmt.Sprint(1+number)
		s.slices.receive(slice)
	}
	announcements, attempts := s.reports(types.NamespacedName{Namespace: "web", Name: "shop"})
	if len(announcements) != 1 || announcements[0].Role != v1beta1.RoleStandIn || len(attempts) != 1 {
		t.Errorf("%d announcements and %d attempts count, want one of each, from the newer slice", len(announcements), len(attempts))
	}
}

// Some API servers cannot send the first state as a watch.
func TestSlicesAreReadFromAList(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Fault(func(r *http.Request) int {
			if r.URL.Query().Get("sendInitialEvents") == "true" {
				return http.StatusUnprocessableEntity
			}
			return 0
		})
		w.Create("announcementslices", routedSlice("n1", 0, 3))
		c := newSliceCache(w.Client())
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if err := kube.Run(ctx, c); err != nil {
			t.Fatal(err)
		}
		key := types.NamespacedName{Namespace: "team-0", Name: "service-1"}
		if len(c.about(key)) != 1 {
			t.Error("the listed slice is missing")
		}
		w.Create("announcementslices", routedSlice("n2", 0, 3))
		wait.For(t, "the watch continues the list", func() bool { return len(c.about(key)) == 2 })
		w.Delete("announcementslices", "", "n1-0")
		wait.For(t, "a deleted slice is gone", func() bool { return len(c.about(key)) == 1 })
	})
}
