package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/service"
)

// steered returns three nodes that steer. n1 announces the address of Service web by ARP, and its pod is on n2. The Service has
// no ports. Each word changes something about that.
func steered(words string) *Snapshot {
	s := routed("Established", "Established", "Established")
	svc, lan := &s.Services[0], &v1beta1.L2Advertisement{ObjectMeta: metav1.ObjectMeta{Name: "lan"}}
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
	bgp := s.Resources.BGPAdvertisements
	s.Resources.BGPAdvertisements, s.Resources.L2Advertisements = nil, []*v1beta1.L2Advertisement{lan}
	s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner L2")}
	s.EndpointSlices[0].Endpoints = []discoveryv1.Endpoint{{NodeName: new("n2")}}
	for i := range s.Speakers {
		s.Speakers[i].Status.Features = &v1beta1.Features{Steering: v1beta1.Feature{State: v1beta1.FeatureActive}, UDPSessions: true}
	}
	for word := range strings.FieldsSeq(words) {
		node, word, isOfNode := strings.Cut(word, ":")
		if !isOfNode {
			node, word = "n1", node
		}
		at := slices.IndexFunc(s.Speakers, func(sp v1beta1.Speaker) bool { return sp.Name == node })
		status := &s.Speakers[at].Status
		switch word {
		case "TCP", "UDP", "SCTP":
			svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Protocol: corev1.Protocol(word), Port: 7000})
		case "DNS":
			svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Protocol: corev1.ProtocolUDP, Port: 53})
		case "affinity":
			svc.Spec.SessionAffinity = corev1.ServiceAffinityClientIP
		case "AllNodes":
			lan.Spec.Distribution = v1beta1.DistributionAllNodes
		case "BGP":
			s.Resources.BGPAdvertisements, s.Resources.L2Advertisements, s.AnnouncementSlices = bgp, nil, nil
		case "pod":
			s.EndpointSlices[0].Endpoints = append(s.EndpointSlices[0].Endpoints, discoveryv1.Endpoint{NodeName: &node})
		case "off":
			status.Features = &v1beta1.Features{Steering: v1beta1.Feature{State: v1beta1.FeatureOff, Reason: v1beta1.ReasonNoContainer}}
		case "earlier":
			status.Features.UDPSessions = false
		case "failing":
			status.Features.Steering.Reason = v1beta1.ReasonPeerNotAnswering
		case "elsewhere":
			status.Interfaces[0].Subnets = []string{"198.51.100.0/24"}
		case "drained":
			status.Draining, s.Nodes[at].Annotations = true, map[string]string{owner.AnnotationDrain: "true"}
		default:
			panic(word)
		}
	}
	return s
}

// matches reports whether each Disruption contains its text, and there are no others.
func matches(got []Disruption, want ...string) bool {
	want = slices.DeleteFunc(want, func(text string) bool { return text == "" })
	return slices.EqualFunc(got, want, func(d Disruption, text string) bool { return strings.Contains(d.String(), text) })
}

const (
	udpOfWeb      = "UDP sessions of Service default/web at 192.0.2.1"
	sctpOfWeb     = "SCTP associations of Service default/web at 192.0.2.1"
	affinityOfWeb = "session affinity of Service default/web at 192.0.2.1"
	partly        = ", for some clients: "
)

func TestWhatAMoveBreaks(t *testing.T) {
	for cluster, want := range map[string][]string{
		"TCP n1:off":              nil,
		"DNS n1:off":              nil,
		"UDP":                     nil,
		"UDP n3:off":              nil,
		"UDP n1:off n2:off":       {udpOfWeb + ": steering is not active on n1, n2"},
		"UDP n3:earlier":          {udpOfWeb + ": an earlier version of Herald runs on n3"},
		"UDP n2:failing":          {udpOfWeb + ": steering fails on n2 (PeerNotAnswering)"},
		"UDP n2:elsewhere":        {udpOfWeb + ": the nodes share no subnet"},
		"TCP UDP SCTP affinity":   {sctpOfWeb + ": steering does not keep SCTP", affinityOfWeb + ": another node"},
		"SCTP affinity AllNodes":  nil,
		"UDP AllNodes n3:earlier": nil,
		"SCTP AllNodes n1:off":    {sctpOfWeb},
	} {
		addrs := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
		if got := Relocations(steered(cluster), addrs, "n2")[0].Disruptions; !matches(got, want...) {
			t.Errorf("%s: the move breaks %v, want %q", cluster, got, want)
		}
		if got := Relocations(steered(cluster), addrs, "n1")[0].Disruptions; len(got) > 0 {
			t.Errorf("%s: the address stays, which breaks %v", cluster, got)
		}
	}
}

func TestWhatAChangeOfNodesBreaks(t *testing.T) {
	drain := func(node string) Change { return Change{Drain: []string{node}} }
	for _, c := range []struct {
		cluster string
		change  Change
		want    string
	}{
		{"SCTP", drain("n1"), sctpOfWeb + ": "},
		{"SCTP", drain("n3"), ""},
		{"UDP", drain("n1"), ""},
		{"UDP", Change{Without: []string{"n1"}}, udpOfWeb + ": they end with their serving node, n1"},
		{"SCTP", Change{Without: []string{"n2"}}, ""}, // the address is lost
		{"UDP affinity AllNodes", Change{Without: []string{"n3"}}, ""},
		{"TCP affinity AllNodes", drain("n3"), ""},
		{"TCP affinity AllNodes n1:earlier", drain("n3"), affinityOfWeb + partly},
		{"UDP AllNodes", Change{Without: []string{"n1"}}, ""},
		{"UDP AllNodes n3:pod", drain("n3"), ""},
		{"UDP AllNodes n1:earlier", drain("n3"), udpOfWeb + partly + "an earlier version"},
		{"TCP affinity AllNodes n3:pod", drain("n3"), affinityOfWeb + partly},
		{"SCTP AllNodes", drain("n3"), sctpOfWeb + partly},
		{"SCTP AllNodes n3:drained", drain("n3"), ""},
		{"SCTP AllNodes n3:drained", Change{Undrain: []string{"n3"}}, sctpOfWeb + partly},
		{"UDP BGP", drain("n3"), ""},
		{"UDP BGP n3:off", drain("n3"), udpOfWeb + partly + "steering is not active on n3"},
		{"SCTP BGP", drain("n3"), sctpOfWeb + partly},
	} {
		sim := Simulate(steered(c.cluster), c.change)
		if !matches(sim.Disruptions, c.want) {
			t.Errorf("%s: %+v breaks %v, want %q", c.cluster, c.change, sim.Disruptions, c.want)
		}
		if sim.Harmful() && len(sim.Lost) == 0 {
			t.Errorf("%s: %+v needs attention, although no address is lost", c.cluster, c.change)
		}
	}
}

func TestExplainSpeaksOfTheProtocolsOfAService(t *testing.T) {
	const move = "run heraldctl move 192.0.2.1 --to n2"
	for cluster, wants := range map[string][]string{ // a text after "!" must not occur
		"TCP DNS":           {move + "]", "!Disruptions"},
		"TCP n1:off":        {"!Disruptions", "!That breaks"},
		"UDP":               {move + "]", "!Disruptions"},
		"UDP n3:earlier":    {move + ". That breaks current UDP sessions]", "a move of the address breaks UDP sessions: an earlier version"},
		"UDP n1:off":        {"Local in the Service. That breaks current UDP sessions]", "breaks UDP sessions: steering is not active on n1"},
		"SCTP affinity":     {move + ". That breaks current SCTP associations and session affinity]", "address breaks session affinity"},
		"SCTP n3:pod":       {"set externalTrafficPolicy: Local", "!AllNodes"},
		"UDP AllNodes":      {"distributed to 1 node [n2: about 100 %]", "only the node of a connection's pod", "!Disruptions"},
		"SCTP AllNodes":     {"distributed to 3 nodes", "forwards it there: n1, n3", "serving nodes (n1, n2, n3) breaks SCTP associations"},
		"TCP SCTP AllNodes": {"distributed to 1 node [n2: about 100 % SCTP: distributed to 3 nodes: n1, n2, n3]", "forwards it there: n1, n3"},
		"SCTP BGP":          {"a change of the serving nodes (n1, n2, n3) breaks SCTP associations"},

		"UDP AllNodes n1:earlier":      {"distributed to 3 nodes", "serving nodes (n1, n2, n3) breaks UDP sessions"},
		"TCP affinity AllNodes n3:pod": {"distributed to 2 nodes", "serving nodes (n2, n3) breaks session affinity"},
	} {
		s := steered(cluster)
		explained := Explain(s, &s.Services[0])
		got := fmt.Sprint(explained.Steps)
		for _, want := range wants {
			if text, isUnwanted := strings.CutPrefix(want, "!"); strings.Contains(got, text) == isUnwanted {
				t.Errorf("%s: want %q in %s", cluster, want, got)
			}
		}
		if slices.ContainsFunc(explained.Steps, func(s Step) bool { return s.Title == "Disruptions" && s.Verdict != VerdictOK }) {
			t.Errorf("%s: what has not happened needs attention: %s", cluster, got)
		}
	}
}

func TestSurvivalNamesItsExceptions(t *testing.T) {
	const works, except = "survive moves: steering works on 3 nodes", ". A move or a drain can still break "
	for cluster, want := range map[string]Cell{
		"TCP UDP":            {works, Good},
		"TCP DNS n3:earlier": {works, Good},
		"UDP n3:earlier":     {Text: works + except + "UDP sessions of default/web, because an earlier version of Herald runs on n3"},
		"SCTP affinity":      {Text: works + except + "SCTP associations of default/web; session affinity of default/web"},
	} {
		if s := steered(cluster); Survival(s, Speakers(s)) != want {
			t.Errorf("%s: %v, want %v", cluster, Survival(s, Speakers(s)), want)
		}
	}
	s := steered("")
	s.Services, s.Unread = nil, []Unread{{What: InputServices}}
	if got := Survival(s, Speakers(s)).Text; got != works+except+"SCTP associations; session affinity" {
		t.Errorf("the Services are unknown: %s", got)
	}
}
