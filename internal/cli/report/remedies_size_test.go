package report

import (
	"regexp"
	"slices"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
)

func TestFindingsAboutSizeEndWhenUsersFollowTheAdvice(t *testing.T) {
	cases := map[string]struct {
		because func(*Snapshot)
		advice  string // a pattern for the message and the remedy, with one value
		follow  func(s *Snapshot, value string)
	}{
		"MemoryLimitLow": {
			because: func(s *Snapshot) {
				s.Services = make([]corev1.Service, 30_000)
				s.Deployment.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("controller", "256Mi")}
			},
			advice: `needs about (\d+) MiB.* set resources.limits.memory of the container to twice its need`,
			follow: func(s *Snapshot, need string) {
				mebibytes, _ := strconv.Atoi(need)
				s.Deployment.Spec.Template.Spec.Containers[0] = limitedTo("controller", strconv.Itoa(2*mebibytes)+"Mi")
			},
		},
		"ReportsIgnored": {
			because: func(s *Snapshot) {
				full := v1beta1.AnnouncementSlice{NodeName: "n1", Announcements: make([]v1beta1.Announcement, v1beta1.MaxAnnouncements)}
				s.AnnouncementSlices = append(s.AnnouncementSlices, slices.Repeat([]v1beta1.AnnouncementSlice{full}, 500)...)
			},
			advice: `kubectl delete announcementslices --field-selector nodeName=(\S+)`,
			follow: func(s *Snapshot, node string) {
				isOfNode := func(a v1beta1.AnnouncementSlice) bool { return a.NodeName == node }
				s.AnnouncementSlices = slices.DeleteFunc(s.AnnouncementSlices, isOfNode)
			},
		},
	}
	findings := func(s *Snapshot) []Finding { return slices.Concat(lowMemoryLimits(s, nil), ignoredReports(s, nil)) }
	for reason, c := range cases {
		s := healthy()
		c.because(s)
		found := findings(s)
		if len(found) != 1 || found[0].Reason != reason {
			t.Fatalf("%s: doctor finds %+v", reason, found)
		}
		advice := regexp.MustCompile(c.advice).FindStringSubmatch(found[0].Message + " " + found[0].Remedy)
		if advice == nil {
			t.Fatalf("%s: the advice is %q", reason, found[0].Remedy)
		}
		if c.follow(s, advice[1]); len(findings(s)) > 0 {
			t.Errorf("%s: afterwards, doctor finds %+v", reason, findings(s))
		}
	}
}
