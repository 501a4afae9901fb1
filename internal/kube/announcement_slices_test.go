package kube

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

func owned(n int) v1beta1.Announcement {
	addr := netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
	return v1beta1.Announcement{Namespace: "web", Name: fmt.Sprint("s", n), Address: addr.String(), Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2}
}

func ownedEntry(n int) entry { return entry{announcement: new(owned(n))} }

func triedEntry(n int) entry {
	return entry{attempt: &v1beta1.Attempt{Namespace: "web", Name: fmt.Sprint("s", n), Address: owned(n).Address, Result: v1beta1.ResultReached}}
}

func (s *sliceSet) putRange(from, to int) {
	for n := from; n < to; n++ {
		s.put(ownedEntry(n))
	}
}

// written ends a round, and returns the sizes of the slices to write.
func (s *sliceSet) written() (sizes []int) {
	s.arrange()
	for _, one := range s.slices {
		if one.equals == nil {
			sizes, one.equals = append(sizes, len(one.entries)), &v1beta1.AnnouncementSlice{}
		}
	}
	return sizes
}

func at(second int64) metav1.MicroTime { return metav1.NewMicroTime(time.Unix(second, 0)) }

func TestAChangeWritesOneSmallSlice(t *testing.T) {
	s := newSliceSet()
	for _, step := range []struct {
		name    string
		do      func()
		written string
	}{
		{"a node with few entries has one slice", func() { s.putRange(0, 4); s.put(triedEntry(500)) }, "[5]"},
		{"many announcements fill slices", func() { s.putRange(4, 100) }, "[15 15 15 15 15 15 11]"},
		{"a new one gets a small slice", func() { s.putRange(100, 101) }, "[1]"},
		{"the next ones too", func() { s.putRange(101, 106) }, "[6]"},
		{"until another small slice is needed", func() { s.putRange(106, 107) }, "[1]"},
		{"an attempt gets a slice of its own", func() { s.put(triedEntry(501)) }, "[1]"},
		{"a change updates one slice", func() { s.putRange(20, 21) }, "[15]"},
		{"a new one goes to a slice that is written anyway", func() { s.remove(ownedEntry(20).key()); s.putRange(107, 108) }, "[15]"},
		{"a pod is not ready", func() { s.remove(ownedEntry(40).key()) }, "[14]"},
		{"it is ready again", func() { s.putRange(40, 41) }, "[2]"},
		{"the next time costs little", func() { s.remove(ownedEntry(40).key()) }, "[1]"},
	} {
		step.do()
		if got := fmt.Sprint(s.written()); got != step.written {
			t.Errorf("%s: slices with %s entries are written, want %s", step.name, got, step.written)
		}
	}
}

func TestRandomChangesKeepSlicesFewAndSmall(t *testing.T) {
	s, want, random := newSliceSet(), map[entryKey]bool{}, rand.New(rand.NewPCG(1, 2))
	for round := range 3000 {
		adds := random.IntN(10) < []int{9, 5, 0}[round/1000] // the node grows, stays and shrinks
		for range []int{1, 1, 1, 40}[random.IntN(4)] {
			e := []func(int) entry{ownedEntry, triedEntry}[random.IntN(2)](random.IntN(2000))
			if delete(want, e.key()); adds {
				want[e.key()] = true
				s.put(e)
			} else {
				s.remove(e.key())
			}
		}
		s.arrange()
		entries, used := 0, 0
		for _, one := range s.slices {
			entries, used = entries+len(one.entries), used+min(len(one.entries), 1)
			if len(one.entries) > capacity(2000) {
				t.Fatalf("round %d: a slice has %d entries", round, len(one.entries))
			}
		}
		if necessary := len(want)/capacity(len(want)/2) + 2; entries != len(want) || used > 2*necessary+2 {
			t.Fatalf("round %d: %d slices have %d entries, want %d in about %d", round, used, entries, len(want), necessary)
		}
	}
}

func TestAnnouncementKeepsItsTimeWhileRoleIsUnchanged(t *testing.T) {
	former, addr := owned(1), netip.MustParseAddr(owned(1).Address)
	former.Since = at(1)
	r := newNodeReport(map[int]*v1beta1.AnnouncementSlice{0: {Announcements: []v1beta1.Announcement{former}}},
		map[netip.Addr][]v1beta1.Announcement{addr: {owned(1)}}, time.Time{})
	for i, step := range []struct {
		name  string
		edit  func(*v1beta1.Announcement)
		since int64
	}{
		{"from the process before", func(*v1beta1.Announcement) {}, 1},
		{"on other interfaces", func(a *v1beta1.Announcement) { a.Interfaces = []string{"eth1"} }, 1},
		{"another role", func(a *v1beta1.Announcement) { a.Role = v1beta1.RoleStandIn }, 12},
		{"the first role again", func(*v1beta1.Announcement) {}, 13},
	} {
		a := owned(1)
		a.Since = at(int64(10 + i))
		step.edit(&a)
		r.setAnnouncements(map[netip.Addr][]v1beta1.Announcement{addr: {a}}, a.Since.Time)
		if got, _ := r.slices[0].content(); len(got) != 1 || got[0].Since != at(step.since) {
			t.Errorf("%s: %v, want since %d", step.name, got, step.since)
		}
	}
}

func TestSliceContentIsSorted(t *testing.T) {
	var all []v1beta1.Announcement
	for _, addr := range []string{"10.0.0.9", "10.0.0.10", "2001:db8::1"} {
		for _, name := range []string{"a", "b"} {
			for _, protocol := range []v1beta1.AnnouncementProtocol{v1beta1.ProtocolBGP, v1beta1.ProtocolL2} {
				all = append(all, v1beta1.Announcement{Namespace: "x", Name: name, Address: addr, Protocol: protocol})
			}
		}
	}
	s, shuffled := newSliceSet(), slices.Clone(all)
	rand.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	s.adopt(0, &v1beta1.AnnouncementSlice{Announcements: shuffled})
	if got, _ := s.slices[0].content(); fmt.Sprint(got) != fmt.Sprint(all) {
		t.Errorf("the slice has %v, want %v", got, all)
	}
}
