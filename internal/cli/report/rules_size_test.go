package report

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
)

func limitedTo(name, memory string) corev1.Container {
	c := corev1.Container{Name: name}
	c.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)}
	return c
}

func TestDoctorWarnsBeforeAMemoryLimitIsReached(t *testing.T) {
	for _, c := range []struct {
		name            string
		services, nodes int
		routed          bool
		controller      string
		want            string
	}{
		{"the default limits hold 10,000 Services on 100 nodes", 10_000, 100, true, "256Mi", ""},
		{"with BGP, twice the nodes need more", 10_000, 200, true, "256Mi", "controller"},
		{"with ARP, they do not", 10_000, 200, false, "256Mi", ""},
		{"the limit was raised", 10_000, 200, true, "512Mi", ""},
		{"there is no limit", 10_000, 200, true, "0", ""},
		{"a small cluster with a small limit", 10, 3, true, "48Mi", ""},
	} {
		s := healthy()
		s.Services, s.Nodes = make([]corev1.Service, c.services), make([]corev1.Node, c.nodes)
		s.Deployment.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("controller", c.controller), limitedTo("proxy", "8Mi")}
		s.DaemonSet.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("speaker", "512Mi"), limitedTo("steering", "256Mi")}
		all := v1beta1.AnnouncementSlice{Announcements: make([]v1beta1.Announcement, c.services)}
		for node := 0; node == 0 || c.routed && node < c.nodes; node++ {
			s.AnnouncementSlices = append(s.AnnouncementSlices, all)
		}
		var named []string
		for _, f := range lowMemoryLimits(s, nil) {
			_, rest, _ := strings.Cut(f.Message, "container ")
			named = append(named, strings.Fields(rest)[0])
		}
		if got := strings.Join(named, " "); got != c.want {
			t.Errorf("%s: doctor names %q, want %q", c.name, got, c.want)
		}
	}
}

func TestDoctorNamesTheNodeThatExceedsItsShare(t *testing.T) {
	s, full := healthy(), make([]v1beta1.Announcement, v1beta1.MaxAnnouncements)
	for node, slices := range map[string]int{"n1": 500, "n2": 200} {
		for range slices {
			s.AnnouncementSlices = append(s.AnnouncementSlices, v1beta1.AnnouncementSlice{NodeName: node, Announcements: full})
		}
	}
	found := checkOf(s, problem.CheckSpeakers).Findings
	if len(found) != 1 || found[0].Object != "Node/n1" || !strings.HasSuffix(found[0].Remedy, "nodeName=n1") {
		t.Errorf("doctor finds %+v", found)
	}
}
