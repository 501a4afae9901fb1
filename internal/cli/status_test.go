package cli

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/cli/report/reporttest"
	"heraldlb.io/herald/internal/cli/web"
)

// An administrator who is woken at night sees on the first screen what does not work, and why.
func TestFirstScreenContainsTheCauses(t *testing.T) {
	s := reporttest.LargeCluster(noon)
	leader := "herald-controller-6c9f7_K"
	s.Lease = &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &leader, RenewTime: &metav1.MicroTime{Time: noon.Add(-time.Minute)}}}
	var text, page strings.Builder
	(&app{}).showStatus(&text, s, report.StatusOf(s))
	want := `prod-eu: 2 of 5,000 Services are unreachable, since 11:40 (20m)

error  2 Services  NoAdvertisement: no advertisement selects pool lan
    since 11:40 (20m): team-21/svc-4321, team-22/svc-4322
    -> create an L2Advertisement or BGPAdvertisement for it, or change one
error  Speaker/node-137  SpeakerUnseen: its node is down
    since 11:29 (31m) -> check whether the node is running, and its network
error  BGPPeer/core-2  SessionNotEstablished: on 299 nodes: connection refused
    since 11:50 (10m) -> check the router, its address, AS number and password
error  Lease/herald-system/herald-controller  NoLeader: no controller is leading
    since 11:59 (60s) -> kubectl -n herald-system logs deploy/herald-controller

`
	if !strings.HasPrefix(text.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", &text, want)
	}
	lines := strings.Split(strings.TrimSpace(text.String()), "\n")
	if len(lines) > 16 || slices.ContainsFunc(lines, func(l string) bool { return len(l) > 80 }) {
		t.Errorf("%d lines, want at most 16 with at most 80 characters:\n%s", len(lines), &text)
	}

	if err := web.Write(&page, s); err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(page.String(), "<body>")
	rest := plain(body)
	for _, next := range []string{"prod-eu", "2 of 5,000 Services are unreachable, since 11:40", "team-21/svc-4321", "team-22/svc-4322", "Speaker/node-137", "BGPPeer/core-2", "Speakers"} {
		_, after, found := strings.Cut(rest, next)
		if !found {
			t.Fatalf("the page does not show %q after the earlier texts: %.1000s", next, plain(body))
		}
		rest = after
	}
	if n := strings.Count(rest, "refused"); n == 0 || n > 10 {
		t.Errorf("the page lists %d of the 299 sessions with one router, want a few", n)
	}
}

func TestStatusReportsWhatItIsWaitingFor(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		api.Fault(func(r *http.Request) int {
			<-r.Context().Done()
			return http.StatusServiceUnavailable
		})
		got := run(t, api, "status", "--request-timeout", "2s")
		if first, then, _ := strings.Cut(got.err, "\n"); got.code != ExitFailed || !strings.HasPrefix(first, "no answer from the API server for 1.5s") || !strings.HasPrefix(then, "error: ") {
			t.Errorf("exit %d, %s", got.code, got.err)
		}
	})
}
