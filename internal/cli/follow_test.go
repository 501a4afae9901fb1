package cli

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/pflag"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/cli/web"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// following returns a follower of a cluster without problems, and a function that lets time pass.
func following(t *testing.T, api *kubetest.API) (*follower, func(time.Duration)) {
	t.Helper()
	var passed atomic.Int64
	a := &app{Env: envOf(t, api), connection: connection{dial: api.Config().Dial}}
	a.Now = func() time.Time { return noon.Add(time.Duration(passed.Load())) }
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	a.connection.flags(flags)
	if err := flags.Parse([]string{"--server", api.URL()}); err != nil {
		t.Fatal(err)
	}
	f, err := a.follow(t.Context(), shown)
	if err != nil {
		t.Fatal(err)
	}
	return f, func(d time.Duration) { passed.Add(int64(d)) }
}

// pageOf returns the page that the follower's state results in.
func pageOf(t *testing.T, f *follower) string {
	t.Helper()
	s, _ := f.Snapshot()
	var page strings.Builder
	if err := web.Write(&page, s); err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(page.String(), "<body>")
	return body
}

// While the API server is gone or the login has expired, the page does not look healthy, and reports the one cause first. When the server
// answers again, the page is as before.
func TestPageReportsFirstThatItSeesNothing(t *testing.T) {
	if pingInterval+pingTimeout > 2*time.Second {
		t.Errorf("it takes up to %v to notice that the API server is gone", pingInterval+pingTimeout)
	}
	for _, c := range []struct {
		name, want string
		fault      func(context.Context, *http.Request) int
	}{
		{"the API server does not answer", "No answer from the API server, since 12:00", func(ctx context.Context, r *http.Request) int {
			select {
			case <-r.Context().Done():
			case <-ctx.Done():
			}
			return http.StatusServiceUnavailable
		}},
		{"the API server is gone", "No answer from the API server, since 12:00", func(context.Context, *http.Request) int { panic(http.ErrAbortHandler) }},
		{"the login has expired", "Authentication failed, since 12:00", func(context.Context, *http.Request) int { return http.StatusUnauthorized }},
	} {
		virtual.Run(t, c.name, func(t *testing.T) {
			api := cluster(t)
			f, pass := following(t, api)
			before := pageOf(t, f)
			if !strings.Contains(before, `"good"`) {
				t.Fatalf("nothing is good in %s", before)
			}
			ctx, end := context.WithCancel(t.Context())
			defer end()
			api.Vanish() // closes all connections
			api.Fault(func(r *http.Request) int { return c.fault(ctx, r) })
			wait.For(t, "the page notices it", func() bool { return strings.HasPrefix(verdictOf(f), c.want) })
			pass(10 * time.Minute)
			page := pageOf(t, f)
			if strings.Contains(page, `"good"`) || strings.Contains(page, "NoLeader") || strings.Count(page, ": not known") != 1 {
				t.Errorf("the page is\n%s", page)
			}
			end()
			api.Fault(nil)
			api.EditLease("herald-system", "herald-controller", func(l *coordinationv1.Lease) { l.Spec.RenewTime = &metav1.MicroTime{Time: noon.Add(10 * time.Minute)} })
			wait.For(t, "the page is as before", func() bool { return strings.Contains(pageOf(t, f), `"good"`) })
			if page := pageOf(t, f); strings.Contains(page, "NoLeader") || strings.Contains(page, ": not known") {
				t.Errorf("the page is\n%s", page)
			}
		})
	}
}

func verdictOf(f *follower) string {
	s, _ := f.Snapshot()
	return report.StatusOf(s).Verdict.Says(s.Now)
}

// The page, its title, snapshots of it and heraldctl status name the cluster.
func TestNameOfTheClusterIsShown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		dir := t.TempDir()
		config, snapshot := filepath.Join(dir, "config"), filepath.Join(dir, "herald.html")
		text := `{apiVersion: v1, kind: Config, current-context: prod-eu, users: [{name: me, user: {}}],
contexts: [{name: prod-eu, context: {cluster: a, user: me}}, {name: prod-us, context: {cluster: a, user: me}}], clusters: [{name: a, cluster: {server: "` + api.URL() + `"}}]}`
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := run(t, api, "status", "--kubeconfig", config); !strings.HasPrefix(got.out, "prod-eu: 2 of 5 Services are unreachable") {
			t.Errorf("heraldctl status prints %s%s", got.out, got.err)
		}
		if got := run(t, api, "status", "--kubeconfig", config, "--context", "prod-us"); !strings.HasPrefix(got.out, "prod-us: ") {
			t.Errorf("with --context, heraldctl status prints %s%s", got.out, got.err)
		}
		if got := run(t, api, "ui", "--kubeconfig", config, "--snapshot", snapshot); got.code != ExitOK {
			t.Fatal(got.err)
		}
		page, err := os.ReadFile(snapshot)
		if err != nil {
			t.Fatal(err)
		}
		head, body, _ := strings.Cut(string(page), "<body>")
		if !strings.Contains(head, "prod-eu Herald</title>") || !strings.Contains(plain(body), "Herald prod-eu") {
			t.Errorf("the snapshot does not name the cluster: %.500s", plain(string(page)))
		}
	})
}
