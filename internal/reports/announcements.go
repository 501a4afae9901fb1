package reports

import (
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"

	"heraldlb.io/herald/api/v1beta1"
)

// Announcement is what a speaker reports about an address of a Service.
type Announcement struct {
	*v1beta1.Announcement
	Addr  netip.Addr
	Slice *v1beta1.AnnouncementSlice // that contains it
	State State                      // of its speaker

	Standing Standing // set by Settle
}

// Standing is what an Announcement is worth beside the others about the same address.
type Standing int

const (
	// Outdated announcements are contradicted by a newer one, or by one of a current speaker.
	Outdated Standing = iota
	// Former announcements are those of speakers that have stopped or that others do not see. Perhaps nobody announces the address any more.
	Former
	// InForce announcements describe how the address is announced now, or why it is not.
	InForce
)

// Distinct returns the announcements for one Service without repetitions: one for each node, address and protocol, from the
// newest slice. An entry is in two slices while its speaker moves it. Distinct changes the list.
func Distinct(all []Announcement) []Announcement {
	key := func(a Announcement) [3]string { return [3]string{a.Slice.NodeName, a.Address, string(a.Protocol)} }
	return distinct(all, key, func(a, earlier Announcement) bool { return writtenAfter(a.Slice, earlier.Slice) })
}

// DistinctAttempts is Distinct for attempts: the last result of each node for an address counts.
func DistinctAttempts(all []Attempt) []Attempt {
	key := func(a Attempt) [3]string { return [3]string{a.Node, a.Address} }
	return distinct(all, key, func(a, earlier Attempt) bool { return !a.Since.Before(&earlier.Since) })
}

func distinct[T any](all []T, key func(T) [3]string, replaces func(a, earlier T) bool) []T {
	if len(all) < 2 {
		return all
	}
	out, index := all[:0], make(map[[3]string]int, len(all))
	for _, a := range all {
		switch i, repeated := index[key(a)]; {
		case !repeated:
			index[key(a)], out = len(out), append(out, a)
		case replaces(a, out[i]):
			out[i] = a
		}
	}
	return out
}

// Settle sets the Standing of all announcements of an address for a Service. Any number of nodes can announce it by BGP. By layer 2 there is
// one owner, or one reason that no node announces it. The report with the newest resource version counts. If no current speaker reports either, the last
// owner counts. What a speaker announced is still in force while it restarts, unless a current speaker reports that no node announces the address.
func Settle(all []Announcement) {
	var owner, last, observer *Announcement // by layer 2
	standIn, routed := false, false         // by current speakers
	for i := range all {
		a := &all[i]
		byBGP := a.Protocol == v1beta1.ProtocolBGP
		a.Standing = Outdated
		switch {
		case a.State != Current && a.Role != v1beta1.RoleOwner: // it described other nodes at an earlier time
		case a.State != Current && !byBGP:
			if last != nil && a.State == last.State {
				a = newer(a, last)
			}
			if last == nil || a.State >= last.State { // one that is away comes before one that is gone
				last = a
			}
		case a.State == Gone:
			a.Standing = Former
		case byBGP:
			a.Standing, routed = InForce, routed || a.State == Current
		case a.Role == v1beta1.RoleStandIn:
			a.Standing, standIn = InForce, true
		case a.Role == v1beta1.RoleObserved:
			observer = newer(a, observer)
		default:
			owner = newer(a, owner)
		}
	}
	switch {
	case last == nil || owner != nil && (owner.Role == v1beta1.RoleOwner || routed):
	case owner == nil && (standIn || last.State == Away):
		last.Standing = InForce
	default:
		last.Standing = Former
	}
	switch {
	case owner != nil && owner.Role == v1beta1.RoleOwner:
		owner.Standing = InForce
	case observer != nil:
		observer.Standing = InForce
	case owner != nil && !routed:
		owner.Standing = InForce
		for i := range all {
			if a := &all[i]; a.State == Away && a.Standing == InForce {
				a.Standing = Former
			}
		}
	}
}

// newer returns the announcement in the newer slice. b may be nil.
func newer(a, b *Announcement) *Announcement {
	if b == nil || writtenAfter(a.Slice, b.Slice) {
		return a
	}
	return b
}

// writtenAfter reports whether an object was last written after another one of its kind.
func writtenAfter(x, y metav1.Object) bool {
	order, err := resourceversion.CompareResourceVersion(x.GetResourceVersion(), y.GetResourceVersion())
	return err == nil && order > 0
}
