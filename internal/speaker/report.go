package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/text"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
)

// Reporter writes this speaker's status to the API; *kube.Reporter is one.
type Reporter interface {
	SetStatus(node types.UID, status v1beta1.SpeakerStatus)
	SetAnnouncements(changed map[netip.Addr][]v1beta1.Announcement)
	SetAttempts([]v1beta1.Attempt)
	ChangeAttempts(changed map[netip.Addr][]v1beta1.Attempt)
}

// ReportTo makes the loop report its status and announcements. It must be called before Run.
func (l *Loop) ReportTo(r Reporter, version string) { l.reporter, l.version = r, version }

// announcementsPart reports the announcements of this node.
type announcementsPart struct {
	basePart
	reported map[netip.Addr]struct{}
	// unannounced are those of them that no node announces.
	unannounced map[netip.Addr]struct{}
}

func newAnnouncements(base basePart) *announcementsPart {
	return &announcementsPart{
		basePart: base, reported: map[netip.Addr]struct{}{}, unannounced: map[netip.Addr]struct{}{},
	}
}

func (r *announcementsPart) update(c *changes) time.Time {
	// Until the ring is joined, the announcements that this node's former speaker reported stay valid.
	if r.reporter == nil || !c.joined {
		return time.Time{}
	}
	if c.presence {
		maps.Copy(c.announced, r.unannounced) // another member may report them now, see first
	}
	r.updateAnnouncements(c.announced)
	return time.Time{}
}

// updateAnnouncements passes on what this node announces for the changed addresses.
func (r *announcementsPart) updateAnnouncements(addrs map[netip.Addr]struct{}) {
	changed := map[netip.Addr][]v1beta1.Announcement{}
	families := map[string][]v1beta1.IPFamily{}
	for peer, session := range r.published.sessions {
		families[peer] = session.Families
	}
	for addr := range addrs {
		now := r.announcements(addr, r.published.conflicts, families)
		for i := range now {
			r.explain(&now[i])
			now[i].Message = cut(now[i].Message)
		}
		if r.observes {
			now = observed(now)
		}
		if _, before := r.reported[addr]; len(now) == 0 && !before {
			continue // other nodes report most addresses
		}
		changed[addr] = now
		delete(r.unannounced, addr)
		if slices.ContainsFunc(now, func(a v1beta1.Announcement) bool { return a.Role == v1beta1.RoleNone }) {
			r.unannounced[addr] = struct{}{}
		}
		if len(now) == 0 {
			delete(r.reported, addr)
		} else {
			r.reported[addr] = struct{}{}
		}
	}
	r.reporter.SetAnnouncements(changed)
}

// explain adds to the report on an owned address why other nodes do not reach it, if this is known.
func (r *announcementsPart) explain(a *v1beta1.Announcement) {
	causes, known := r.published.causes[types.NamespacedName{Namespace: a.Namespace, Name: a.Name}]
	if !known || a.Role != v1beta1.RoleOwner || a.Reason != "" {
		return
	}
	if a.Message = causes.v4; strings.Contains(a.Address, ":") {
		a.Message = causes.v6
	}
	if a.Message != "" {
		a.Reason = v1beta1.ReasonNotServing
	}
}

// observed returns the announcements of a speaker that only observes: it would be the owner. There are no stand-ins.
func observed(all []v1beta1.Announcement) (out []v1beta1.Announcement) {
	for _, a := range all {
		switch a.Role {
		case v1beta1.RoleOwner:
			a.Role = v1beta1.RoleObserved
		case v1beta1.RoleStandIn:
			continue
		}
		out = append(out, a)
	}
	return out
}

// leave reports that this node no longer announces anything. A node whose speaker only restarts keeps its addresses.
func (r *announcementsPart) leave(d bgp.Departure) {
	if r.reporter == nil || d == bgp.Restart {
		return
	}
	changed := map[netip.Addr][]v1beta1.Announcement{}
	for addr := range r.reported {
		changed[addr] = nil
	}
	r.reporter.SetAnnouncements(changed)
}

// maxMessage is the API's limit of a message, in bytes.
const maxMessage = 1024

// cut shortens a message to maxMessage.
func cut(s string) string { return text.Cut(s, maxMessage) }
