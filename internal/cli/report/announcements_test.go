package report

import (
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

func TestAnnouncementCountsOnceAndOnlyWithEstablishedSessions(t *testing.T) {
	s := routed("Established", "Idle")
	a := v1beta1.Announcement{
		Namespace: "default", Name: "web", Address: "192.0.2.1", Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolBGP, Peers: []string{"tor"},
	}
	for _, node := range []string{"n1", "n1", "n2"} {
		twice := v1beta1.AnnouncementSlice{NodeName: node, Announcements: []v1beta1.Announcement{a, a}}
		s.AnnouncementSlices = append(s.AnnouncementSlices, twice)
	}
	if all := Announcements(s, Filter{}); len(all) != 2 || !all[0].Attracts() || all[1].Attracts() {
		t.Errorf("the announcements are %+v, want that of n1, and that of n2 without a session", all)
	}
}
