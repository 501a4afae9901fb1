package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// deadNode returns a cluster in which n3 died 10 minutes ago. Its session was established a day ago, and it owned 192.0.2.1.
func deadNode() *Snapshot {
	s := routed("Established", "Established", "Established")
	for i := range s.Speakers {
		status := &s.Speakers[i].Status
		status.Sessions[0].Since = metav1.NewTime(now.Add(-24 * time.Hour))
		if i < 2 {
			status.Gossip = v1beta1.GossipStatus{Majority: true, Members: 2, Missing: []string{"n3"}}
			status.Unreachable = []v1beta1.UnreachableNode{{Node: "n3", Since: metav1.NewTime(now.Add(-10 * time.Minute))}}
		}
	}
	s.Resources.Pools[0].Status.Conditions = []metav1.Condition{{Type: "Available", Status: metav1.ConditionTrue}}
	s.Services[0].Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds 192.0.2.1 from pool lan"}}
	last, none := slice("n3", "0s 192.0.2.1 Owner L2"), slice("n1", "50m1s 192.0.2.1 None")
	none.Announcements[0].Reason, none.Announcements[0].Message = v1beta1.ReasonNoEndpoints, "Service default/web has no ready endpoint: check its pods"
	s.AnnouncementSlices = []v1beta1.AnnouncementSlice{last, none}
	return s
}

func TestDeadNodeIsTheOnlyCause(t *testing.T) {
	st := StatusOf(deadNode())
	if len(st.Causes) != 1 {
		t.Fatalf("causes are %+v", st.Causes)
	}
	c := st.Causes[0]
	if c.Object != "Speaker/n3" || c.Services != 1 || c.Findings != 5 || !c.Since.Equal(now.Add(-10*time.Minute)) {
		t.Errorf("got %+v, want node n3 with its session, its Service and the reports of two speakers", c)
	}
}

// A speaker reports when a session was established. This is not when the node died.
func TestSessionsOfDeadNodesAreNotDownSinceTheyWereEstablished(t *testing.T) {
	for _, known := range []bool{true, false} {
		s, want := deadNode(), "node n3 has had no session with tor for 10m, and is Unknown: "
		if !known {
			s.Speakers[0].Status.Unreachable, s.Speakers[1].Status.Unreachable = nil, nil
			want = "node n3 has no session with tor, and is Unknown: "
		}
		for _, f := range StatusOf(s).Findings {
			if f.Reason == "SessionNotEstablished" && !strings.HasPrefix(f.Message, want) {
				t.Errorf("got %q, want %q", f.Message, want)
			}
		}
		if age := PeerTable(now, Peers(s)).Rows[2][4].Text; age != map[bool]string{true: "10m", false: ""}[known] {
			t.Errorf("heraldctl peers prints the age %q", age)
		}
	}
}

func TestDeadRouterIsTheOnlyCause(t *testing.T) {
	s := routed("Idle", "Idle", "Idle")
	s.Services = nil
	s.Resources.Pools = nil
	for i, ago := range []time.Duration{60 * 24 * time.Hour, 10 * time.Minute, 10 * time.Minute} { // n1 had no session before
		session := &s.Speakers[i].Status.Sessions[0]
		session.Since, session.LastError = metav1.NewTime(now.Add(-ago)), "connection refused"
	}
	st := StatusOf(s)
	if len(st.Causes) != 1 {
		t.Fatalf("causes are %+v", st.Causes)
	}
	if c := st.Causes[0]; c.Object != "BGPPeer/tor" || c.Message != "on 3 nodes: connection refused" || c.Findings != 3 || !c.Since.Equal(now.Add(-10*time.Minute)) {
		t.Errorf("got %+v", c)
	}
}

func TestNodesWithoutSessionsAreNamed(t *testing.T) {
	s := routed("Idle", "Established", "Idle")
	s.Services = nil
	s.Resources.Pools = nil
	if all := StatusOf(s).Causes; len(all) != 1 || all[0].Message != "on n1 and n3: no error was reported" {
		t.Errorf("causes are %+v", all)
	}
}

func TestServicesWithTheSameProblemHaveOneCause(t *testing.T) {
	s := routed("Established")
	s.Services = nil
	waiting := func(name, pool, reason, message string, ago time.Duration) {
		svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Annotations: map[string]string{service.AnnotationAddressPool: pool}}}
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionFalse, Reason: reason, Message: message, LastTransitionTime: metav1.NewTime(now.Add(-ago))}}
		s.Services = append(s.Services, svc)
	}
	waiting("alone", "gone", "PoolNotFound", "no pool gone", time.Hour)
	for i := range 5 {
		waiting(fmt.Sprintf("web%d", i), "lan", "PoolExhausted", fmt.Sprintf("no address for web%d", i), time.Duration(i)*time.Minute)
	}
	s.Resources.Pools[0].Status.Conditions = []metav1.Condition{{Type: "Available", Status: metav1.ConditionFalse, Reason: "PoolExhausted", Message: "All 4 IPv4 addresses are in use", LastTransitionTime: metav1.NewTime(now.Add(-2 * time.Hour))}}
	var got []string
	for _, c := range StatusOf(s).Causes {
		got = append(got, fmt.Sprint(c.Severity, " ", c.Object, " ", c.Message, " ", c.Details(now)))
	}
	want := []string{
		"error IPAddressPool/lan All 4 IPv4 addresses are in use [since 10:00 (120m): affects default/web0, default/web1, default/web2 and 2 more -> add addresses to spec.addresses, or create another pool]",
		"error Service/default/alone no pool gone [since 11:00 (60m) -> create the pool, or request another one with the annotation heraldlb.io/address-pool]",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// tried returns what node n9 found when it tried the address of Service default/web.
func tried(result v1beta1.AttemptResult) v1beta1.AnnouncementSlice {
	return v1beta1.AnnouncementSlice{NodeName: "n9", Attempts: []v1beta1.Attempt{
		{Namespace: "default", Name: "web", Address: "192.0.2.1", Port: 80, Result: result, Since: metav1.NewMicroTime(now.Add(-30 * time.Minute))}}}
}

// reached returns a cluster in which n1 announces the Service default/web, and n9 reaches it.
func reached() *Snapshot {
	s := deadNode()
	s.Speakers, s.Nodes = s.Speakers[:1], s.Nodes[:1]
	s.Speakers[0].Status.Gossip, s.Speakers[0].Status.Unreachable = v1beta1.GossipStatus{}, nil
	s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner L2"), tried(v1beta1.ResultReached)}
	s.Speakers = append(s.Speakers, speaker("n9"))
	for _, name := range []string{"n2", "n9"} {
		s.Nodes = append(s.Nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	return s
}

func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		name string
		s    func(*Snapshot)
		want string
		tone Tone
	}{
		{"all works", func(*Snapshot) {}, "The only Service is reachable", Good},
		{"nobody could try", func(s *Snapshot) { s.AnnouncementSlices = s.AnnouncementSlices[:1] }, "The only Service is announced", Good},
		{"a node found the address and cannot try its ports", func(s *Snapshot) { s.AnnouncementSlices[1] = tried(v1beta1.ResultFound) }, "The only Service is announced", Good},
		{"nobody answers", func(s *Snapshot) { s.AnnouncementSlices[1] = tried(v1beta1.ResultNoAnswer) }, "1 of 1 Service is unreachable, since 11:30 (30m)", Bad},
		{"some connections fail", func(s *Snapshot) { s.AnnouncementSlices[1] = tried(v1beta1.ResultPartly) }, "1 of 1 Service is reachable only in part", Warn},
		{"a stateful router drops packets of clients in the nodes' subnet", func(s *Snapshot) {
			s.AnnouncementSlices[1].Attempts[0].Reason = v1beta1.AttemptRouterDrops
		}, "1 of 1 Service is reached only from outside the nodes' subnet", Plain},
		{"no Services", func(s *Snapshot) { s.Services = nil }, "There are no Services of type LoadBalancer", Good},
		{"an address is not announced", func(s *Snapshot) {
			s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 None")}
		},
			"1 of 1 Service is unreachable, since 11:00 (60m)", Bad},
		{"the last router is gone", func(s *Snapshot) {
			s.Speakers = append(s.Speakers[:1], *s.Speakers[0].DeepCopy())
			s.Speakers[1].Name = "n2"
			for i, ago := range []time.Duration{10 * time.Minute, 60 * 24 * time.Hour} {
				s.Speakers[i].Status.Sessions[0] = v1beta1.BGPSession{Peer: "tor", State: "Idle", Since: metav1.NewTime(now.Add(-ago))}
			}
			s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner BGP"), slice("n2", "0s 192.0.2.1 Owner BGP")}
		}, "1 of 1 Service is unreachable, since 11:50 (10m)", Bad},
		{"another host uses an address", func(s *Snapshot) {
			s.Speakers[0].Status.Conflicts = []v1beta1.AddressConflict{{Address: "192.0.2.1"}}
		}, "1 of 1 Service is reachable only in part", Warn},
		{"pods do not call out with the address", func(s *Snapshot) {
			egress := metav1.Condition{Type: service.ConditionEgress, Status: metav1.ConditionFalse, Reason: service.ReasonEgressIncomplete}
			s.Services[0].Status.Conditions = append(s.Services[0].Status.Conditions, egress)
		}, "The only Service is reachable", Good},
		{"the Nodes could not be read", func(s *Snapshot) { s.Unread = []Unread{{What: InputNodes}} }, "The only Service is reachable, as far as is known", Warn},
		{"the announcements could not be read", func(s *Snapshot) { s.AnnouncementSlices, s.Unread = nil, []Unread{{What: InputAnnouncements}} },
			"It is not known whether 1 Service can be reached", Warn},
		{"nothing could be read", func(s *Snapshot) {
			s.Unread = []Unread{{What: Everything, Cause: "authentication failed", Since: now.Add(-time.Hour)}}
		}, "Authentication failed, since 11:00 (60m)", Bad},
	} {
		s := reached()
		c.s(s)
		st := StatusOf(s)
		if got := st.Verdict.Says(now); got != c.want || st.Verdict.Tone != c.tone {
			t.Errorf("%s: %q with tone %d, want %q, %d", c.name, got, st.Verdict.Tone, c.want, c.tone)
		}
		for _, row := range st.Summary() {
			if !st.Known() && row[1].Tone == Good {
				t.Errorf("%s: %s looks healthy", c.name, row[0].Text)
			}
		}
	}
}

func TestAddressThatDoesNotAnswerCountsAsAnnounced(t *testing.T) {
	s := reached()
	s.AnnouncementSlices[1] = tried(v1beta1.ResultNoAnswer)
	st := StatusOf(s)
	if want := (Services{Total: 1, Addressed: 1, Announced: 1, Unreachable: 1}); st.Services != want {
		t.Errorf("got %+v, want %+v", st.Services, want)
	}
	// A NetworkPolicy that admits only clients looks the same.
	for _, remedy := range []string{st.Causes[0].Remedy, fmt.Sprint(Explain(s, &s.Services[0]).Advice)} {
		if !strings.Contains(remedy, "NetworkPolicy") || !strings.Contains(remedy, service.AnnotationTry) {
			t.Errorf("the remedy is %q", remedy)
		}
	}
}

// The nodes' subnet may have no clients, and a port may be closed on purpose.
func TestWhatMayBeNoFaultIsANote(t *testing.T) {
	for reason, result := range map[v1beta1.AttemptReason]v1beta1.AttemptResult{
		v1beta1.AttemptRouterDrops: v1beta1.ResultReached,
		v1beta1.AttemptPortsLeft:   v1beta1.ResultFound,
	} {
		s := reached()
		s.Nodes = slices.DeleteFunc(s.Nodes, func(n corev1.Node) bool { return n.Name == "n2" }) // it has no speaker
		s.AnnouncementSlices[1] = tried(result)
		s.AnnouncementSlices[1].Attempts[0].Reason = reason
		st, remedy := StatusOf(s), problem.Limits.Of(string(reason)).Remedy
		if len(st.Causes) != 1 || st.Causes[0].Severity != SeverityNote || st.Causes[0].Remedy != remedy {
			t.Errorf("%s: the causes are %+v", reason, st.Causes)
		}
		if st.NeedsAttention() || slices.ContainsFunc(Diagnose(s), Check.NeedsAttention) {
			t.Errorf("%s: status or doctor exits with 3", reason)
		}
		if e := Explain(s, &s.Services[0]); e.Verdict != VerdictOK || !strings.Contains(fmt.Sprint(e.Steps), remedy) {
			t.Errorf("%s: explain has %+v", reason, e)
		}
	}
}

func TestCauseOnSeveralNodesCountsServicesAndNotNodes(t *testing.T) {
	s := reached()
	s.AnnouncementSlices[1] = tried(v1beta1.ResultNoAnswer)
	for i := range s.Speakers {
		down := metav1.Condition{Type: v1beta1.SpeakerServicePathHealthy, Status: metav1.ConditionFalse}
		meta.SetStatusCondition(&s.Speakers[i].Status.Conditions, down)
	}
	if c := StatusOf(s).Causes[0]; c.Object != "2 Speakers" || c.Concerned().String() != "affects default/web" {
		t.Errorf("%s: %s", c.Object, c.Concerned().String())
	}
}

func TestPartsThatAreUnreadForTheSameReasonAreReportedOnce(t *testing.T) {
	got := Together([]Unread{{What: InputNodes, Cause: "denied", Why: "first"}, {What: "Events"}, {What: InputServices, Cause: "denied"}, {What: InputSpeakers, NoKind: true}})
	if len(got) != 2 || got[0].What != "Nodes and Services" || got[0].Why != "first" || got[1].What != "Events" {
		t.Errorf("%+v", got)
	}
}
