package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

func TestExplainMentionsIgnoredExternalIPs(t *testing.T) {
	svc := given("shop")
	svc.Spec.ExternalIPs = []string{"192.0.2.1"}
	s := observed(svc)
	for _, step := range Explain(s, &s.Services[0]).Steps {
		if step.Title == "Request" && strings.Contains(step.Text, "Herald ignores its spec.externalIPs") && strings.Contains(step.Text, service.AnnotationAddresses) {
			return
		}
	}
	t.Error("no step mentions them")
}

// Cilium creates such Services for its gateways. Its own proxy accepts their traffic on every node.
func TestExplainWarnsAboutEndpointsWithoutNodes(t *testing.T) {
	svc := given("gateway", "192.0.2.1")
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
	svc.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	s := observed(svc)
	placeholder := discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"192.192.192.192"}}}}
	placeholder.Namespace, placeholder.Labels = svc.Namespace, map[string]string{discoveryv1.LabelServiceName: svc.Name}
	for name, c := range map[string]struct {
		slices []discoveryv1.EndpointSlice
		advice string
	}{
		"placeholder": {[]discoveryv1.EndpointSlice{placeholder}, "kube-proxy drops its traffic"},
		"no slice":    {nil, "kube-proxy rejects the connections"},
	} {
		s.EndpointSlices = c.slices
		e := Explain(s, &s.Services[0])
		i := slices.IndexFunc(e.Steps, func(s Step) bool { return s.Title == "Endpoints" })
		if i < 0 || e.Steps[i].Verdict != VerdictUnknown || !strings.Contains(e.Steps[i].Text, "every node may announce it") || !strings.Contains(strings.Join(e.Advice, "\n"), c.advice) {
			t.Errorf("%s: %+v", name, e)
		}
	}
}

func TestExplainSaysByWhichWayAnswersLeave(t *testing.T) {
	const table = "cannot change the table"
	for want, c := range map[string]struct {
		path    v1beta1.ReturnPathStatus
		spec    v1beta1.ReturnPath
		verdict string
	}{
		"leave node n1 by the interface and the router by which the requests came (eth0, eth1)": {v1beta1.ReturnPathStatus{Interfaces: []string{"eth0", "eth1"}}, "", VerdictOK},
		"follow the routes of node n1: an advertisement has returnPath Routed":                  {v1beta1.ReturnPathStatus{}, v1beta1.ReturnPathRouted, VerdictOK},
		"follow the routes of node n1: " + table:                                                {v1beta1.ReturnPathStatus{Problem: table}, "", VerdictWarning},
	} {
		s := routed("Established", "Established")
		s.Resources.BGPAdvertisements[0].Spec.ReturnPath = c.spec
		s.Services[0].Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
		s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner BGP")}
		if c.spec == "" { // otherwise, the node may have no table
			s.Speakers[0].Status.ReturnPath = &c.path
		}
		if c.path.Problem != "" {
			s.Speakers[0].Status.Conditions = append(s.Speakers[0].Status.Conditions, metav1.Condition{Type: v1beta1.SpeakerNotSteering, Status: metav1.ConditionTrue})
		}
		e := Explain(s, &s.Services[0])
		i := slices.IndexFunc(e.Steps, func(s Step) bool { return s.Title == "Answers" })
		if i < 0 || e.Steps[i].Text != want || e.Steps[i].Verdict != c.verdict {
			t.Errorf("want %s, %q: %+v", c.verdict, want, e.Steps)
		}
	}
}

func TestExplainSaysWhatTheDefaultInstallationDoesNotDo(t *testing.T) {
	s := routed("Established", "Established")
	s.Namespace = "lb"
	s.Services[0].Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
	s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner BGP")}
	before := Explain(s, &s.Services[0]).Verdict
	s.Speakers[0].Status.ReturnPath = &v1beta1.ReturnPathStatus{Problem: "the return path is off"}
	s.Speakers[0].Status.Features = &v1beta1.Features{
		Steering:   v1beta1.Feature{State: v1beta1.FeatureUnavailable, Reason: v1beta1.ReasonSourceFiltered, Message: "probes are lost"},
		ReturnPath: v1beta1.Feature{State: v1beta1.FeatureOff, Reason: v1beta1.ReasonDisabled},
	}
	e := Explain(s, &s.Services[0])
	for _, want := range []string{
		"break when they move, because node n1 does not steer: probes are lost",
		"follow the routes of node n1: the return path is off",
		"kubectl -n lb set env daemonset/herald-speaker -c steering HERALD_RETURN_PATH=true",
	} {
		if !strings.Contains(fmt.Sprint(e.Steps), want) {
			t.Errorf("no step says %q: %+v", want, e.Steps)
		}
	}
	if e.Verdict != before {
		t.Errorf("the verdict has changed from %s to %s", before, e.Verdict)
	}
}

// Missing permissions, for example for Nodes, do not make a working Service fail.
func TestExplainReportsUnreadInputsAsUnknown(t *testing.T) {
	for unread, remove := range map[Input]func(*Snapshot){
		"Speakers":           func(s *Snapshot) { s.Speakers = nil },
		"AnnouncementSlices": func(s *Snapshot) { s.AnnouncementSlices = nil },
		"Nodes":              func(s *Snapshot) { s.Nodes = nil },
		"EndpointSlices":     func(s *Snapshot) { s.EndpointSlices = nil },
	} {
		s := routed("Established", "Established")
		s.Resources.L2Advertisements = []*v1beta1.L2Advertisement{{ObjectMeta: metav1.ObjectMeta{Name: "lan"}}}
		s.Resources.BGPAdvertisements[0].Spec.Distribution = v1beta1.DistributionAllNodes
		s.Services[0].Spec.Selector = map[string]string{"app": "web"}
		s.Services[0].Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
		s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner L2")}
		if e := Explain(s, &s.Services[0]); e.Verdict != VerdictOK {
			t.Fatalf("with all inputs: %+v", e)
		}
		remove(s)
		s.Unread = []Unread{{What: unread}}
		if e := Explain(s, &s.Services[0]); e.Verdict != VerdictUnknown {
			t.Errorf("without %s: %+v", unread, e)
		}
	}
}

func TestBridgeOfANodeWithoutPodIsANoteForPolicyLocal(t *testing.T) {
	for _, c := range []struct {
		policy corev1.ServiceExternalTrafficPolicy
		bridge int // the node that has it
		noted  bool
	}{
		{corev1.ServiceExternalTrafficPolicyLocal, 1, true},
		{corev1.ServiceExternalTrafficPolicyLocal, 0, false},
		{corev1.ServiceExternalTrafficPolicyCluster, 1, false},
	} {
		s := reached()
		s.Services[0].Spec.ExternalTrafficPolicy = c.policy
		s.EndpointSlices[0].Endpoints = []discoveryv1.Endpoint{{Addresses: []string{"10.244.1.5"}, NodeName: &s.Speakers[0].Name}}
		conditions := &s.Speakers[c.bridge].Status.Conditions
		*conditions = append(*conditions, problem.BridgeFiltered.Report("guests on br0 fail").Condition())
		e := Explain(s, &s.Services[0])
		if noted := strings.Contains(fmt.Sprint(e.Steps), "guests on br0 fail"); noted != c.noted || e.Verdict != VerdictOK {
			t.Errorf("policy %s, bridge on %s: %+v", c.policy, s.Speakers[c.bridge].Name, e)
		}
	}
}

func TestExplanationSaysWhatWasNotTriedAndWhichLinkIsSilent(t *testing.T) {
	for silent, want := range map[string]string{
		"mgmt0": "no problems found, but no other node has checked 192.0.2.1",
		"eth0":  "no step failed, but something needs attention",
	} {
		s := reached()
		s.AnnouncementSlices = s.AnnouncementSlices[:1]
		s.AnnouncementSlices[0].Announcements[0].Interfaces = []string{"eth0"}
		status := &s.Speakers[0].Status
		status.Interfaces = []v1beta1.SpeakerInterface{{Name: silent, Silent: true}}
		status.Conditions = append(status.Conditions, problem.LinkSilent.Report("nobody answers").Condition())
		if e := Explain(s, &s.Services[0]); e.Summary != want {
			t.Errorf("%s is silent: %q, want %q: %+v", silent, e.Summary, want, e.Steps)
		}
	}
}

func TestLeaseThatIsNotGrantedIsReportedOnce(t *testing.T) {
	remedy := problem.NotLeased.Of("NoOffer").Remedy
	leased := metav1.Condition{
		Type: service.ConditionLeased, Status: metav1.ConditionFalse, Reason: "NoOffer", Message: "It is full: " + remedy,
	}
	waiting := metav1.Condition{Type: service.ConditionAllocated, Status: metav1.ConditionFalse, Reason: "WaitingForDHCP"}
	for severity, s := range map[string]*Snapshot{SeverityWarning: reached(), SeverityError: reached()} {
		svc := &s.Services[0]
		if severity == SeverityError {
			svc.Status = corev1.ServiceStatus{Conditions: []metav1.Condition{waiting}}
		}
		svc.Status.Conditions = append(svc.Status.Conditions, leased)
		if all := state(s).waiting; len(all) != 1 || all[0].Severity != severity || all[0].Message != "It is full" {
			t.Errorf("the findings are %+v, want one %s", all, severity)
		}
		if e := Explain(s, svc); !slices.Contains(e.Advice, remedy) {
			t.Errorf("the explanation is %+v", e)
		}
	}
}
