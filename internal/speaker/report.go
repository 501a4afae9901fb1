package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/text"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
)

// Reporter writes this speaker's status to the API; *kube.Reporter is one.
type Reporter interface {
	SetStatus(node types.UID, status v1beta1.SpeakerStatus)
	SetAnnouncements(changed map[netip.Addr][]v1beta1.Announcement)
	SetAttempts([]v1beta1.Attempt)
}

// reportPart reports on all other parts of the loop: the speaker's status, and the announcements of this node.
type reportPart struct {
	loop     *Loop
	reporter Reporter // nil if nothing is reported
	version  string   // of the speaker
	reported map[netip.Addr]struct{}
	// unannounced are those of them that no node announces.
	unannounced map[netip.Addr]struct{}

	others
	kernelFacts
}

func newReport(l *Loop, answers func(time.Duration, ...netip.AddrPort) bool) *reportPart {
	return &reportPart{
		loop: l, reported: map[netip.Addr]struct{}{}, unannounced: map[netip.Addr]struct{}{},
		kernelFacts: newKernelFacts(),
		others: others{
			probes: nodeProbes{answers: answers, changed: make(chan struct{}, 1), nodes: map[string]*nodeProbe{}},
		},
	}
}

// ReportTo makes the loop report its status and announcements. It must be called before Run.
func (l *Loop) ReportTo(r Reporter, version string) { l.report.reporter, l.report.version = r, version }

func (r *reportPart) update(c *changes) time.Time {
	if !c.joined { // the announcements that this node's former speaker reported stay valid
		r.updateStatus()
		return time.Time{}
	}
	if c.links || len(c.Services) > 0 {
		r.updateKernelAddresses()
	}
	if c.now.Sub(r.checked) >= r.dropsInterval() {
		r.checked = c.now
		r.updateDrops()
	}
	if c.ring || c.Nodes != nil {
		if r.updateOthers(c.Nodes != nil) {
			maps.Copy(c.announced, r.unannounced) // another member may report them now, see first
		}
	}
	r.updateStatus()
	r.updateAnnouncements(c.announced)
	return r.checked.Add(r.dropsInterval())
}

func (r *reportPart) updateStatus() {
	if r.reporter == nil {
		return
	}
	if n, known := r.loop.state.Nodes[r.loop.node]; known {
		r.reporter.SetStatus(n.UID, r.status())
	} else {
		r.reporter.SetStatus("", v1beta1.SpeakerStatus{})
	}
}

// updateAnnouncements passes on what this node announces for the changed addresses.
func (r *reportPart) updateAnnouncements(addrs map[netip.Addr]struct{}) {
	if r.reporter == nil {
		return
	}
	changed := map[netip.Addr][]v1beta1.Announcement{}
	families := map[string][]v1beta1.IPFamily{}
	for peer, session := range r.loop.bgp.established() {
		families[peer] = session.Families
	}
	for addr := range addrs {
		now := r.loop.announcements(addr, r.loop.layer2.conflicts, families)
		for i := range now {
			r.loop.diagnosis.explain(&now[i])
			now[i].Message = cut(now[i].Message)
		}
		if r.loop.observes {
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

// withdraw reports that this node no longer announces anything.
func (r *reportPart) withdraw() {
	if r.reporter == nil {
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
