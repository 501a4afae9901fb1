package report

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

func TestStateOfAServiceInTheList(t *testing.T) {
	checked := func(result v1beta1.AttemptResult) func(*Snapshot) {
		return func(s *Snapshot) { s.AnnouncementSlices[1] = tried(result) }
	}
	for _, c := range []struct {
		name    string
		change  func(*Snapshot)
		want    Cell
		reasons string
	}{
		{"it answers", checked(v1beta1.ResultReached), Cell{"Reachable", Good}, ""},
		{"it has only UDP ports", checked(v1beta1.ResultFound), Cell{"Announced", Good}, ""},
		{"it refuses connections", checked(v1beta1.ResultRefused), Cell{"Unreachable", Bad}, "Refused"},
		{"it has no address", func(s *Snapshot) { s.Services[0].Status.Reset() }, Cell{"Pending", Bad}, "NotConsidered"},
		{"another host uses its address", func(s *Snapshot) {
			s.Speakers[0].Status.Conflicts = []v1beta1.AddressConflict{{Address: "192.0.2.1"}}
		}, Cell{"Partly reachable", Warn}, "AddressConflict"},
		{"its lease is not renewed", func(s *Snapshot) {
			leased := metav1.Condition{Type: service.ConditionLeased, Status: metav1.ConditionFalse, Reason: "NoServer"}
			s.Services[0].Status.Conditions = append(s.Services[0].Status.Conditions, leased)
		}, Cell{"Reachable", Warn}, "NoServer"},
		{"the Nodes could not be read", func(s *Snapshot) { s.Unread = []Unread{{What: InputNodes}} }, Cell{"Reachable", Plain}, ""},
		{"the announcements could not be read", func(s *Snapshot) {
			s.AnnouncementSlices, s.Unread = nil, []Unread{{What: InputAnnouncements}}
		}, Cell{"Assigned", Plain}, ""},
	} {
		s := reached()
		c.change(s)
		st := StatusOf(s)
		if got := ListServices(s, st)[0]; got.State != c.want || strings.Join(got.Reasons, " ") != c.reasons {
			t.Errorf("%s: %v %v, want %v %s", c.name, got.State, got.Reasons, c.want, c.reasons)
		}
		if summary := fmt.Sprint(st.Summary()); strings.Contains(summary, "default/web") != (c.want.Text == "Announced") {
			t.Errorf("%s: the summary must name exactly the Services that are announced and not checked: %s", c.name, summary)
		}
	}
}
