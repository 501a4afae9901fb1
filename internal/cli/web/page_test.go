package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/cli/report/reporttest"
)

// Whoever can write events in one namespace cannot add them to the history of an address in another.
func TestHistoryOmitsEventsOfOtherServices(t *testing.T) {
	event := func(namespace, name string) eventsv1.Event {
		return eventsv1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, ReportingController: "heraldlb.io/speaker", Note: "192.0.2.10 moved from node n1 to n2",
			Regarding: corev1.ObjectReference{Kind: "Service", Namespace: namespace, Name: name}}
	}
	svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "front"}}
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.10"}}
	s := &report.Snapshot{Services: []corev1.Service{svc}, Events: []eventsv1.Event{event("shop", "front"), event("tenant", "other")}}
	for _, v := range []View{{Address: "192.0.2.10"}, {Service: "shop/front"}} {
		c := contentOf(s, v)
		if len(c.History) != 1 || c.History[0].Name != "shop/front" {
			t.Errorf("%+v: %+v, want the event of its own Service", v, c.History)
		}
	}
}

func TestSearchFindsWhatLongListsOmit(t *testing.T) {
	all := make([]report.Service, maxRows+1)
	last := &all[maxRows]
	last.Name, last.HostName = "shop/front", "www.lan"
	for i := range maxEntries + 2 {
		last.Entries = append(last.Entries, report.Entry{Address: fmt.Sprint("192.0.2.", i), Nodes: []string{fmt.Sprint("n", i)}})
	}
	if rows, more := rowsOf(all, ""); len(rows) != maxRows || more != 1 {
		t.Errorf("without a search: %d rows and %d more", len(rows), more)
	}
	for search, want := range map[string]string{"Front": "192.0.2.0 2", "www": "192.0.2.0 2", "0.2.7": "192.0.2.7 0", "n7": "192.0.2.7 0"} {
		if rows, _ := rowsOf(all, search); len(rows) != 1 || fmt.Sprint(rows[0].Entries[0].Address, " ", rows[0].More) != want {
			t.Errorf("%s finds %+v, want one row whose first address and number of omitted ones are %s", search, rows, want)
		}
	}
}

func TestProblemsLinkToTheirServices(t *testing.T) {
	c := contentOf(reporttest.LargeCluster(time.Now()), View{})
	for live, want := range map[bool]string{true: `href="?service=team-21%2Fsvc-4321"`, false: `href="#team-21/svc-4321"`} {
		c.Live = live
		parts, err := c.render()
		if err != nil || !strings.Contains(parts["causes"], want) || !strings.Contains(parts["services"], `id="team-21/svc-4321"`) {
			t.Errorf("%.900s, %v; want %s, and the row of this Service", parts["causes"], err, want)
		}
	}
}
