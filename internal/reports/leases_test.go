package reports

import (
	"strconv"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

func TestWhichReportAboutALeaseCounts(t *testing.T) {
	const mac, held = "06:00:00:00:00:01", "192.0.2.50"
	bound := func(requested string) v1beta1.LeaseReport {
		return v1beta1.LeaseReport{MAC: mac, Requested: requested, State: v1beta1.LeaseBound}
	}
	silent := func(requested string) v1beta1.LeaseReport {
		return v1beta1.LeaseReport{MAC: mac, Requested: requested, State: v1beta1.LeaseNoServer}
	}
	for _, c := range []struct {
		name, address string
		reports       []v1beta1.LeaseReport // of n1, n2 and the dead node n3, which were written in this order
		want          string
	}{
		{"one success is enough for a first address", "", []v1beta1.LeaseReport{silent(""), bound("")}, "n2"},
		{"of two failures, always the same counts", "", []v1beta1.LeaseReport{silent(""), silent("")}, "n1"},
		{"of two owners, the later one counts", held, []v1beta1.LeaseReport{bound(held), silent(held)}, "n2"},
		{"a report about an earlier address does not", held, []v1beta1.LeaseReport{bound(held), bound("")}, "n1"},
		{"nor that of a dead node", held, []v1beta1.LeaseReport{bound(""), bound(""), bound(held)}, ""},
	} {
		var speakers []*v1beta1.Speaker
		for i, r := range c.reports {
			s := &v1beta1.Speaker{Status: v1beta1.SpeakerStatus{Leases: []v1beta1.LeaseReport{r}}}
			s.Name, s.ResourceVersion = "n"+strconv.Itoa(i+1), strconv.Itoa(9+i)
			speakers = append(speakers, s)
		}
		all := Speakers{objects: speakers, States: map[string]State{"n1": Current, "n2": Current}}
		got, _ := all.Leases().About(mac, c.address)
		if got.Node != c.want {
			t.Errorf("%s: the report of %q counts, want %q", c.name, got.Node, c.want)
		}
	}
}
