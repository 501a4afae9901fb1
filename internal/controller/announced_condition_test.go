package controller

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// byL2 returns a node's layer 2 report about an address, in an AnnouncementSlice of this version.
func byL2(node, address string, role v1beta1.AnnouncementRole, version int) reports.Announcement {
	a := v1beta1.Announcement{Namespace: "web", Name: "shop", Address: address, Role: role, Protocol: v1beta1.ProtocolL2}
	if role == v1beta1.RoleNone {
		a.Protocol, a.Reason, a.Message = "", v1beta1.ReasonNoEndpoints, "no pod is ready"
	}
	return reports.Announcement{Announcement: &a, Slice: sliceOf(node, version), State: reports.Current}
}

func sliceOf(node string, version int) *v1beta1.AnnouncementSlice {
	s := &v1beta1.AnnouncementSlice{NodeName: node}
	s.ResourceVersion = fmt.Sprint(version)
	return s
}

// gone returns h as a report of a speaker that does not participate.
func gone(h reports.Announcement) reports.Announcement {
	h.State = reports.Gone
	return h
}

// ahead returns h as a report of a node whose clock is an hour ahead.
func ahead(h reports.Announcement) reports.Announcement {
	h.Since = metav1.NewMicroTime(time.Now().Add(time.Hour))
	return h
}

// contested returns h as a report about an address that another host uses.
func contested(h reports.Announcement) reports.Announcement {
	h.Reason, h.Message = v1beta1.ReasonAddressConflict, "another host uses it"
	return h
}

func byBGP(node, address string, peers ...string) reports.Announcement {
	a := v1beta1.Announcement{Namespace: "web", Name: "shop", Address: address, Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolBGP, Peers: peers}
	return reports.Announcement{Announcement: &a, Slice: sliceOf(node, 1), State: reports.Current}
}

func TestAnnouncedCondition(t *testing.T) {
	const four, six = "192.0.2.1", "2001:db8::1"
	for _, tc := range []struct {
		name   string
		report []reports.Announcement
		addrs  []string
		want   string
	}{
		{"a speaker with --observe announces nothing", []reports.Announcement{byL2("n1", four, v1beta1.RoleObserved, 1)}, []string{four},
			"False Observing 192.0.2.1 is not announced: the speakers run with --observe"},
		{"an owner counts more than speakers with --observe", []reports.Announcement{byL2("n1", four, v1beta1.RoleObserved, 2), byL2("n2", four, v1beta1.RoleOwner, 1)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n2"},
		{"an owner", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1)}, []string{four}, "True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"an owner and a stand-in", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1), byL2("n2", four, v1beta1.RoleStandIn, 2)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"the newer slice wins over the later clock", []reports.Announcement{ahead(byL2("n1", four, v1beta1.RoleOwner, 1)), byL2("n2", four, v1beta1.RoleOwner, 2)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n2"},
		{"a former owner", []reports.Announcement{gone(byL2("n1", four, v1beta1.RoleOwner, 1))}, []string{four},
			"Unknown NodesNotReady 192.0.2.1 was announced by L2 from node n1, but those speakers are gone or their Nodes are not Ready: see heraldctl speakers"},
		{"a former owner with a stand-in", []reports.Announcement{gone(byL2("n1", four, v1beta1.RoleOwner, 1)), byL2("n2", four, v1beta1.RoleStandIn, 2)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"a former owner with a former stand-in", []reports.Announcement{gone(byL2("n1", four, v1beta1.RoleOwner, 1)), gone(byL2("n2", four, v1beta1.RoleStandIn, 2))}, []string{four},
			"Unknown NodesNotReady 192.0.2.1 was announced by L2 from node n1, but those speakers are gone or their Nodes are not Ready: see heraldctl speakers"},
		{"a current owner wins over a newer report that is not current", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1), gone(byL2("n2", four, v1beta1.RoleOwner, 2))}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"an owner wins over a former report that no node announces the address", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1), gone(byL2("n2", four, v1beta1.RoleNone, 2))}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"no node announces the address of a former owner", []reports.Announcement{gone(byL2("n1", four, v1beta1.RoleOwner, 2)), byL2("n2", four, v1beta1.RoleNone, 1)}, []string{four},
			"False NoEndpoints 192.0.2.1 is not announced for this Service: no pod is ready"},
		{"the newer of two owners wins", []reports.Announcement{byL2("n2", four, v1beta1.RoleOwner, 2), byL2("n1", four, v1beta1.RoleOwner, 1)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n2"},
		{"a newer report that no node announces the address", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1), byL2("n2", four, v1beta1.RoleNone, 2)}, []string{four},
			"False NoEndpoints 192.0.2.1 is not announced for this Service: no pod is ready"},
		{"a newer report of an owner", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 2), byL2("n2", four, v1beta1.RoleNone, 1)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"BGP", []reports.Announcement{byBGP("n2", four, "tor")}, []string{four}, "True Announced 192.0.2.1 is announced by BGP"},
		{"BGP from several nodes has the same message", []reports.Announcement{byBGP("n2", four, "tor"), byBGP("n1", four, "tor"), byBGP("n3", four)}, []string{four},
			"True Announced 192.0.2.1 is announced by BGP"},
		{"L2 and BGP", []reports.Announcement{byBGP("n2", four, "tor"), byL2("n1", four, v1beta1.RoleOwner, 1)}, []string{four},
			"True Announced 192.0.2.1 is announced by L2 from node n1 and by BGP"},
		{"no BGP session", []reports.Announcement{byBGP("n1", four), byBGP("n2", four)}, []string{four},
			"False NoSession 192.0.2.1 is not announced: none of its nodes has an established BGP session: see status.sessions of the Speakers"},
		{"L2 without a BGP session", []reports.Announcement{byBGP("n1", four), byL2("n1", four, v1beta1.RoleOwner, 1)}, []string{four}, "True Announced 192.0.2.1 is announced by L2 from node n1"},
		{"BGP from a current and a former speaker", []reports.Announcement{gone(byBGP("n1", four, "tor")), byBGP("n2", four, "tor")}, []string{four},
			"True Announced 192.0.2.1 is announced by BGP"},
		{"BGP from a former speaker only", []reports.Announcement{gone(byBGP("n1", four, "tor")), byBGP("n2", four)}, []string{four},
			"Unknown NodesNotReady 192.0.2.1 was announced by BGP, but those speakers are gone or their Nodes are not Ready: see heraldctl speakers"},
		{"another host uses the address too", []reports.Announcement{contested(byL2("n1", four, v1beta1.RoleOwner, 1))}, []string{four},
			"True AddressConflict 192.0.2.1 is announced by L2 from node n1, but another host uses it"},
		{"another host uses one of two addresses", []reports.Announcement{contested(byL2("n1", four, v1beta1.RoleOwner, 1)), byL2("n1", six, v1beta1.RoleOwner, 1)}, []string{four, six},
			"True AddressConflict 192.0.2.1 is announced by L2 from node n1, but another host uses it; 2001:db8::1 is announced by L2 from node n1"},
		{"another host used the address first", []reports.Announcement{contested(byL2("n1", four, v1beta1.RoleNone, 1))}, []string{four},
			"False AddressConflict 192.0.2.1 is not announced for this Service: another host uses it"},
		{"an address that is not announced counts more than a conflict", []reports.Announcement{contested(byL2("n1", four, v1beta1.RoleOwner, 1)), byL2("n2", six, v1beta1.RoleNone, 1)}, []string{four, six},
			"False NoEndpoints 192.0.2.1 is announced by L2 from node n1, but another host uses it; 2001:db8::1 is not announced for this Service: no pod is ready"},
		{"no report", nil, []string{four}, "Unknown NotReported 192.0.2.1 has not been reported by any speaker: check that the speakers are ready: kubectl get speakers"},
		{"two families", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1), byL2("n2", six, v1beta1.RoleOwner, 1)}, []string{four, six},
			"True Announced 192.0.2.1 is announced by L2 from node n1; 2001:db8::1 is announced by L2 from node n2"},
		{"one of two families", []reports.Announcement{byL2("n1", four, v1beta1.RoleOwner, 1), byL2("n2", six, v1beta1.RoleNone, 1)}, []string{four, six},
			"False NoEndpoints 192.0.2.1 is announced by L2 from node n1; 2001:db8::1 is not announced for this Service: no pod is ready"},
		{"False counts more than Unknown", []reports.Announcement{byL2("n2", six, v1beta1.RoleNone, 1)}, []string{four, six},
			"False NoEndpoints 192.0.2.1 has not been reported by any speaker: check that the speakers are ready: kubectl get speakers; 2001:db8::1 is not announced for this Service: no pod is ready"},
	} {
		var addrs []netip.Addr
		for _, a := range tc.addrs {
			addrs = append(addrs, netip.MustParseAddr(a))
		}
		for range 2 { // the order of reports has no effect
			c, unsettled := announcedCondition(addrs, tc.report)
			wantUnsettled := strings.Contains(tc.want, "not been reported by any speaker") || strings.Contains(tc.want, "was announced")
			if got := fmt.Sprint(c.Status, " ", c.Reason, " ", c.Message); got != tc.want || unsettled != wantUnsettled {
				t.Errorf("%s: %q, unsettled %v; want %q", tc.name, got, unsettled, tc.want)
			}
			slices.Reverse(tc.report)
		}
	}
}

// All Services have the same BGP speakers. If the message named them, each flap of a session would update every Service.
func TestFlappingBGPSessionDoesNotChangeMessage(t *testing.T) {
	const nodes = 8
	addr := netip.MustParseAddr("192.0.2.1")
	for name, others := range map[string][]reports.Announcement{"by BGP alone": nil, "by L2 too": {byL2("n0", addr.String(), v1beta1.RoleOwner, 1)}} {
		var words []string
		for up := 1; up <= nodes; up++ {
			all := slices.Clone(others)
			for i := range nodes {
				h := byBGP(fmt.Sprint("n", i), addr.String(), "tor")
				switch {
				case i < up:
				case i%2 == 0:
					h.Peers = nil
				default:
					h.State = reports.Gone
				}
				all = append(all, h)
			}
			c, _ := announcedCondition([]netip.Addr{addr}, all)
			words = append(words, fmt.Sprint(c.Status, " ", c.Reason, " ", c.Message))
		}
		if different := slices.Compact(slices.Clone(words)); len(different) != 1 || !strings.HasPrefix(words[0], "True Announced") {
			t.Errorf("%s: as more nodes have a session the condition is %q", name, words)
		}
	}
}

// node adds a Ready node whose speaker participates.
func (w *world) node(name string) {
	s := &v1beta1.Speaker{}
	s.Name = name
	s.Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue, Reason: "Announces"}}
	s.Status.ServiceProxy = v1beta1.ProxyOther
	w.Create("speakers", s)
	n := &corev1.Node{}
	n.Name = name
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	w.Create("nodes", n)
}

// editSlice edits the AnnouncementSlice of a node, and creates it first if necessary.
func (w *world) editSlice(node string, edit func(*v1beta1.AnnouncementSlice)) {
	s := &v1beta1.AnnouncementSlice{NodeName: node}
	s.Name = node + "-0"
	if slices.ContainsFunc(w.AnnouncementSlices(), func(o *v1beta1.AnnouncementSlice) bool { return o.Name == s.Name }) {
		w.EditAnnouncementSlice(s.Name, edit)
		return
	}
	edit(s)
	w.Create("announcementslices", s)
}

// announces sets the announcements that a node reports.
func (w *world) announces(node string, all ...reports.Announcement) {
	w.editSlice(node, func(s *v1beta1.AnnouncementSlice) {
		s.Announcements = nil
		for _, h := range all {
			s.Announcements = append(s.Announcements, *h.Announcement)
		}
	})
}

// says waits until a Service's condition Announced is this one.
func (w *world) says(when, name, want string) {
	w.t.Helper()
	w.saysAbout(when, name, service.ConditionAnnounced, want)
}

func (w *world) saysAbout(when, name, condition, want string) {
	w.t.Helper()
	got := ""
	wait.For(w.t, fmt.Sprintf("%s: Service %s is %q", when, name, want), func() bool {
		got = "none"
		if c := meta.FindStatusCondition(w.Service("web", name).Status.Conditions, condition); c != nil {
			got = fmt.Sprint(c.Status, " ", c.Reason, " ", c.Message)
		}
		return got == want
	})
}

func serviceWrites(w *world) (n int) {
	for _, write := range w.Writes() {
		if strings.HasPrefix(write, "PATCH services/status") {
			n++
		}
	}
	return n
}

func TestServiceReportsWhichNodeAnnouncesIt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.unsettledDelay = 300 * time.Millisecond
		w.pool("lan", "192.0.2.1-192.0.2.9")
		w.node("n1")
		w.node("n2")
		stop := w.start("")
		w.service("shop")
		w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		w.says("no speaker runs", "shop", "Unknown NotReported 192.0.2.1 has not been reported by any speaker: check that the speakers are ready: kubectl get speakers")
		w.announces("n1", byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 1))
		w.says("an owner", "shop", "True Announced 192.0.2.1 is announced by L2 from node n1")

		before := serviceWrites(w)
		for i := range 50 {
			h := byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 1)
			h.Interfaces = []string{fmt.Sprint("eth", i)} // does not affect the condition
			w.announces("n1", h)
		}
		w.announces("n2", byL2("n2", "192.0.2.1", v1beta1.RoleOwner, 2))
		w.says("the address moved", "shop", "True Announced 192.0.2.1 is announced by L2 from node n2")
		if n := serviceWrites(w) - before; n != 1 {
			t.Errorf("a move cost %d writes, want 1", n)
		}

		w.announces("n1")
		w.announces("n2", byL2("n2", "192.0.2.1", v1beta1.RoleNone, 3))
		w.says("its pods are gone", "shop", "False NoEndpoints 192.0.2.1 is not announced for this Service: no pod is ready")
		w.announces("n2", byBGP("n2", "192.0.2.1", "tor"))
		w.says("BGP", "shop", "True Announced 192.0.2.1 is announced by BGP")
		w.EditSpeaker("n1", func(s *v1beta1.Speaker) { s.Status.Conditions[0].Reason = v1beta1.ReasonNotAnnouncing }) // so n2 has no witness
		w.EditNode("n2", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionUnknown })
		w.says("its node is not Ready", "shop", "Unknown NodesNotReady 192.0.2.1 was announced by BGP, but those speakers are gone or their Nodes are not Ready: see heraldctl speakers")
		w.EditNode("n2", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionTrue })
		w.says("the node is Ready again", "shop", "True Announced 192.0.2.1 is announced by BGP")

		before = serviceWrites(w)
		stop()
		stop = w.start("")
		w.service("blog")
		w.shows("blog", "192.0.2.2 @lan True:AddressAssigned")
		w.says("another controller", "blog", "Unknown NotReported 192.0.2.2 has not been reported by any speaker: check that the speakers are ready: kubectl get speakers")
		if n := serviceWrites(w) - before; n != 2 {
			t.Errorf("a controller that starts made %d writes, want the 2 of the new Service", n)
		}
		w.EditService("web", "shop", func(svc *corev1.Service) { svc.Spec.Type = corev1.ServiceTypeClusterIP })
		w.says("it needs none", "shop", "none")
		stop()
	})
}

func TestReportsOfMissingSpeakersAreNotCurrent(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const from, lost = "True Announced 192.0.2.1 is announced by L2 from node n1",
			"Unknown NodesNotReady 192.0.2.1 was announced by L2 from node n1, but those speakers are gone or their Nodes are not Ready: see heraldctl speakers"
		w := newWorld(t)
		w.unsettledDelay = 300 * time.Millisecond
		w.pool("lan", "192.0.2.1")
		for _, node := range []string{"n1", "n2", "n3"} {
			w.node(node)
		}
		w.service("shop", holding("lan", "192.0.2.1"))
		w.announces("n1", ahead(byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 0)))
		w.start("")
		w.says("an owner", "shop", from)

		kubelets := func(status corev1.ConditionStatus) {
			for _, node := range []string{"n1", "n2", "n3"} {
				w.EditNode(node, func(n *corev1.Node) { n.Status.Conditions[0].Status = status })
			}
		}
		kubelets(corev1.ConditionUnknown)
		w.says("no node is Ready", "shop", lost)
		kubelets(corev1.ConditionTrue)
		w.says("the node is Ready again", "shop", from)

		ready := func(status metav1.ConditionStatus, reason string) {
			w.EditSpeaker("n1", func(s *v1beta1.Speaker) {
				s.Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: status, Reason: reason}}
			})
		}
		ready(metav1.ConditionFalse, v1beta1.ReasonNotAnnouncing)
		w.says("its speaker is stopping", "shop", lost)
		ready(metav1.ConditionFalse, "NotReady")
		w.says("the speaker returned with a faulty interface", "shop", from)

		missing := func(nodes ...string) {
			for _, peer := range []string{"n2", "n3"} {
				w.EditSpeaker(peer, func(s *v1beta1.Speaker) { s.Status.Gossip.Missing = nodes })
			}
		}
		missing("n1")
		w.says("the other speakers do not see it", "shop", lost)
		w.announces("n2", byL2("n2", "192.0.2.1", v1beta1.RoleOwner, 0))
		w.says("another node has taken over", "shop", "True Announced 192.0.2.1 is announced by L2 from node n2")
		missing()
		w.announces("n1")
		w.announces("n2")
		w.announces("n1", byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 0))
		w.says("the address is at n1 again", "shop", from)
		w.Delete("speakers", "", "n1")
		w.says("the Speaker was deleted", "shop", lost)
	})
}

func TestAnnouncedConditionsAreWrittenSlowlyAndChangedStatusFirst(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const n = 40
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.node("n1")
		var all []reports.Announcement
		for i := range n {
			addr := fmt.Sprint("192.0.2.", i)
			name := fmt.Sprint("s", i)
			w.service(name, holding("lan", addr))
			h := byL2("n1", addr, v1beta1.RoleOwner, 1)
			h.Name = name
			all = append(all, h)
		}
		w.announces("n1", all...)
		w.start("")
		wait.For(t, "all Services have been written once", func() bool { return serviceWrites(w) >= n })
		first := time.Now()
		before := serviceWrites(w)
		wait.For(t, "all Services say who announces them", func() bool {
			return !slices.ContainsFunc(w.Services(), func(svc *corev1.Service) bool { return service.Announced(svc) == nil })
		})
		took, wrote := time.Since(first), serviceWrites(w)-before
		if most := int(took/announcedInterval) + 2; wrote > most {
			t.Errorf("%d writes in %v are more than 20 a second", wrote, took)
		}
		if total := serviceWrites(w); total > 2*n {
			t.Errorf("%d Services took %d writes", n, total)
		}

		// All addresses move, and the last one is no longer announced. This Service is written first.
		w.node("n2")
		lost := all[n-1].Announcement
		lost.Role, lost.Protocol, lost.Reason, lost.Message = v1beta1.RoleNone, "", v1beta1.ReasonNoEndpoints, "no pod is ready"
		w.announces("n2", all...)
		w.says("the lost one", lost.Name, "False NoEndpoints "+lost.Address+" is not announced for this Service: no pod is ready")
		moved := 0
		for _, svc := range w.Services() {
			if strings.Contains(service.Announced(svc).Message, "from node n2") {
				moved++
			}
		}
		if moved > n/2 {
			t.Errorf("%d others were written first", moved)
		}
	})
}

func TestBGPPeerReportsProblemsOfSpeakers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		asn := int64(64512)
		for _, name := range []string{"tor", "fine"} {
			p := &v1beta1.BGPPeer{}
			p.Name = name
			p.Spec.PeerAddress, p.Spec.MyASN, p.Spec.PeerASN = "198.51.100.1", &asn, &asn
			w.Create("bgppeers", p)
		}
		w.start("")
		of := func(name string) func() []metav1.Condition {
			return func() []metav1.Condition { return w.Conditions("bgppeers", name) }
		}
		w.hasCondition("tor", of("tor"), config.ConditionResolvedRefs, metav1.ConditionTrue, "ResolvedRefs")
		missing := v1beta1.BGPSession{Peer: "tor", State: "Waiting", Reason: "SecretNotFound", LastError: "Secret x not found in Herald's namespace: create it"}
		for _, node := range []string{"n1", "n2"} {
			w.node(node)
			w.EditSpeaker(node, func(s *v1beta1.Speaker) {
				s.Status.Sessions = []v1beta1.BGPSession{missing, {Peer: "fine", State: "Idle", LastError: "connection refused"}}
			})
		}
		w.hasCondition("tor", of("tor"), config.ConditionResolvedRefs, metav1.ConditionFalse, "SecretNotFound")
		wait.For(t, "both nodes are named", func() bool {
			for _, c := range w.Conditions("bgppeers", "tor") {
				if c.Message == "nodes n1, n2: Secret x not found in Herald's namespace: create it" {
					return true
				}
			}
			return false
		})
		w.hasCondition("fine", of("fine"), config.ConditionResolvedRefs, metav1.ConditionTrue, "ResolvedRefs")
		w.EditSpeaker("n2", func(s *v1beta1.Speaker) {
			s.Status.Sessions[0].Reason, s.Status.Sessions[0].LastError = "NodeValueInvalid", "spec.myASNFrom: node n2: the Node has no label asn: add it"
		})
		wait.For(t, "both problems are reported", func() bool {
			for _, c := range w.Conditions("bgppeers", "tor") {
				if c.Message == "spec.myASNFrom: node n2: the Node has no label asn: add it; node n1: Secret x not found in Herald's namespace: create it" {
					return true
				}
			}
			return false
		})
		w.EditSpeaker("n1", func(s *v1beta1.Speaker) { s.Status.Sessions = nil })
		w.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Sessions = nil })
		w.hasCondition("tor", of("tor"), config.ConditionResolvedRefs, metav1.ConditionTrue, "ResolvedRefs")
	})
}

func TestReasonWhyAServiceWasNeverAnnouncedIsAnEvent(t *testing.T) {
	condition := func(status metav1.ConditionStatus, reason string) *metav1.Condition {
		return &metav1.Condition{Type: service.ConditionAnnounced, Status: status, Reason: reason, Message: "192.0.2.1 is not announced"}
	}
	for _, tc := range []struct {
		name      string
		had, want *metav1.Condition
		event     string
	}{
		{"no advertisement selects it", nil, condition(metav1.ConditionFalse, v1beta1.ReasonNoAdvertisement), "NotAnnounced true"},
		{"no pod is ready yet", nil, condition(metav1.ConditionFalse, v1beta1.ReasonNoEndpoints), "NotAnnounced false"},
		{"the same reason again", condition(metav1.ConditionFalse, v1beta1.ReasonNoAdvertisement), condition(metav1.ConditionFalse, v1beta1.ReasonNoAdvertisement), ""},
		{"another reason", condition(metav1.ConditionFalse, v1beta1.ReasonNoEndpoints), condition(metav1.ConditionFalse, v1beta1.ReasonNoAdvertisement), "NotAnnounced true"},
		{"it was announced before", condition(metav1.ConditionTrue, service.ReasonAnnounced), condition(metav1.ConditionFalse, v1beta1.ReasonNoEndpoints), ""},
		{"it is announced", nil, condition(metav1.ConditionTrue, service.ReasonAnnounced), ""},
		{"speakers only observe", nil, condition(metav1.ConditionFalse, service.ReasonObserving), ""},
	} {
		svc := &corev1.Service{}
		if tc.had != nil {
			svc.Status.Conditions = []metav1.Condition{*tc.had}
		}
		got := ""
		for _, e := range eventsOf(serviceState{svc: svc}, kube.ServiceStatus{Conditions: []metav1.Condition{*tc.want}}) {
			got += fmt.Sprint(e.reason, " ", e.warning)
		}
		if got != tc.event {
			t.Errorf("%s: event %q, want %q", tc.name, got, tc.event)
		}
	}
}

// No speaker owns a node address, so the newest event of its Service must come from the controller.
func TestEventsFollowThePodsOfAServiceWithNodeAddresses(t *testing.T) {
	noPod := metav1.Condition{Type: service.ConditionAnnounced, Status: metav1.ConditionFalse, Reason: v1beta1.ReasonNoEndpoints}
	ready := metav1.Condition{Type: service.ConditionAnnounced, Status: metav1.ConditionTrue, Reason: service.ReasonAnnounced}
	for origin, want := range map[service.Origin][]string{
		service.OnNode:  {eventNotAnnounced, eventAddressAnnounced, eventNotAnnounced},
		service.Virtual: {eventNotAnnounced},
	} {
		e := serviceState{svc: &corev1.Service{}, addresses: service.Addresses{{Origin: origin}}}
		var got []string
		for _, c := range []metav1.Condition{noPod, ready, ready, noPod, noPod} {
			for _, event := range e.announcedEvents(&c) {
				got = append(got, event.reason)
			}
			e.svc.Status.Conditions = []metav1.Condition{c}
		}
		if !slices.Equal(got, want) {
			t.Errorf("origin %v: the events are %v, want %v", origin, got, want)
		}
	}
}

// A node with many announcements writes the loss of their peers only later.
func TestPeerCountsOnlyWhileItsSessionIsEstablished(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.1-192.0.2.9")
		w.node("n1")
		w.start("")
		w.service("shop")
		w.announces("n1", byBGP("n1", "192.0.2.1", "tor"))
		session := func(state string) {
			w.EditSpeaker("n1", func(s *v1beta1.Speaker) {
				s.Status.Sessions = []v1beta1.BGPSession{{Peer: "other", State: "Established"}, {Peer: "tor", State: state}}
			})
		}
		session("Established")
		w.says("the session is up", "shop", "True Announced 192.0.2.1 is announced by BGP")
		session("Idle")
		w.says("it has ended", "shop", "False "+service.ReasonNoSession+
			" 192.0.2.1 is not announced: none of its nodes has an established BGP session: see status.sessions of the Speakers")
		session("Established")
		w.says("it is back", "shop", "True Announced 192.0.2.1 is announced by BGP")
	})
}
