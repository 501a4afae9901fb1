package reports

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

func reportOf(state v1beta1.FeatureState, interfaces ...v1beta1.SpeakerInterface) *v1beta1.Speaker {
	features := &v1beta1.Features{Steering: v1beta1.Feature{State: state}}
	return &v1beta1.Speaker{Status: v1beta1.SpeakerStatus{Interfaces: interfaces, Features: features}}
}

func reportedInterface(name, subnet string, addresses ...string) v1beta1.SpeakerInterface {
	return v1beta1.SpeakerInterface{Name: name, MAC: "02:00:00:00:00:02", Subnets: []string{subnet}, Addresses: addresses}
}

func TestNodeWithoutASpeakerIsAskedOnlyIfItHasRules(t *testing.T) {
	eth0 := reportedInterface("eth0", "192.0.2.0/24", "192.0.2.12")
	booted := reportOf(v1beta1.FeatureStarting, eth0)
	booted.Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerServicePathHealthy, Reason: v1beta1.ReasonStarting}}
	for _, c := range []struct {
		name   string
		report *v1beta1.Speaker
		want   bool
	}{
		{"it has steered", reportOf(v1beta1.FeatureActive, eth0), true},
		{"its speaker was restarting", reportOf(v1beta1.FeatureStarting, eth0), true},
		{"it had just booted", booted, false},
		{"it has no container", reportOf(v1beta1.FeatureOff, eth0), false},
		{"it cannot steer", reportOf(v1beta1.FeatureUnavailable, eth0), false},
		{"an earlier version has reported", reportOf(v1beta1.FeatureActive, reportedInterface("eth0", "192.0.2.0/24")), false},
		{"the report is empty", &v1beta1.Speaker{}, false},
	} {
		if _, got := Unattended(c.report); got != c.want {
			t.Errorf("%s: it is asked: %v, want %v", c.name, got, c.want)
		}
	}
}

func TestNodeWithoutASpeakerIsAskedOnlyOnSharedLinks(t *testing.T) {
	h, _ := Unattended(reportOf(v1beta1.FeatureActive,
		reportedInterface("docker0", "172.17.0.0/16", "172.17.0.1"),
		reportedInterface("eth0", "192.0.2.0/24", "192.0.2.12", "2001:db8::12"),
	))
	lan := interfaceOf(reportedInterface("eth0", "192.0.2.0/24", "192.0.2.11"))
	if i := lan.SameLink(h.Interfaces); i == nil || i.IPv4.String() != "192.0.2.12" || i.IPv6.String() != "2001:db8::12" {
		t.Errorf("its interface on the LAN is %+v", i)
	}
	bridge := interfaceOf(reportedInterface("docker0", "172.17.0.0/16", "172.17.0.1"))
	if i := bridge.SameLink(h.Interfaces); i != nil {
		t.Errorf("a private bridge counts as a link to %+v", i)
	}
}
