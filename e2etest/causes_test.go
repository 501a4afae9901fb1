package e2etest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/browser"
	"heraldlb.io/herald/e2etest/lab"
	herald "heraldlb.io/herald/internal/kube"
)

// causeLimit is the time within which users see the cause of a problem.
const causeLimit = 2 * time.Second

// The web page and heraldctl status name the cause of a problem first, and soon after it began. The speakers notice the loss of the router by
// BFD. Without it, they would wait for the end of the hold time.
func TestCauseComesFirst(t *testing.T) {
	belongsTo(t, lightPart)
	fromPool := func(name, pool string) []byte {
		return append([]byte("---\n"), app.Service{Name: name, Type: "LoadBalancer", Annotations: map[string]string{"heraldlb.io/address-pool": pool}}.Manifest()...)
	}
	apply(t, slices.Concat([]byte(bgpObjects), bgpPeer(lab.RouterBFDPort, "routed"), fromPool("routed", "routed"),
		[]byte("---\n"), dualStackPool("small", 98), l2Advertisement("small", ""), fromPool("small", "small")))
	t.Cleanup(func() { waitForNode(t, "n3"); waitForGossip(t) })
	server, expire := serveLogin(t)
	page := browser.Open(t, serveWebPage(t, "--server", server), 1100, "light")
	t.Run("the login has expired", func(t *testing.T) { checkCause(t, page, "authentication failed", expire, "--server", server) })
	browser.Do(page, chromedp.Navigate(serveWebPage(t)))
	for _, c := range []struct {
		problem, cause string
		begin          func(t *testing.T) // the end of t ends the problem
	}{
		{"a pool is full", "IPAddressPool/small PoolExhausted", func(t *testing.T) {
			createService(t, loadBalancer("late", withAnnotation("heraldlb.io/address-pool", "small")))
		}},
		{"no advertisement selects a pool", "Service/default/small NoAdvertisement", func(t *testing.T) {
			t.Cleanup(func() {
				if err := cluster.Apply(context.Background(), l2Advertisement("small", "")); err != nil {
					t.Error(err)
				}
			})
			if err := client(t, "").Herald.Delete().Resource(herald.ResourceL2Advertisements).Name("small").Do(t.Context()).Error(); err != nil {
				t.Fatal(err)
			}
		}},
		{"the router is gone", "BGPPeer/router SessionNotEstablished", func(t *testing.T) { fail(t, cluster.Cut, cluster.Heal, "router") }},
		{"a node is dead", "Speaker/n3 SpeakerUnseen", func(t *testing.T) { fail(t, cluster.Kill, cluster.Start, "n3") }},
		{"the API server is gone", "no answer from the API server", func(t *testing.T) { stopAPIServer(t) }},
	} {
		t.Run(c.problem, func(t *testing.T) { checkCause(t, page, c.cause, func() { c.begin(t) }) })
	}
}

// fail makes a host fail until the end of the test.
func fail(t *testing.T, begin, end func(context.Context, string) error, host string) {
	t.Helper()
	t.Cleanup(func() { restore(t, end, host) })
	if err := begin(t.Context(), host); err != nil {
		t.Fatal(err)
	}
}

// checkCause waits until the page shows no problem, and lets one begin. The page, and heraldctl status with these flags, then have to name
// the cause first, within causeLimit. They have as much more time as one run of heraldctl takes, because machines can be busy.
func checkCause(t *testing.T, page *browser.Page, cause string, begin func(), flags ...string) {
	t.Helper()
	page = page.For(t)
	cause = strings.ToLower(cause)
	const first = `(document.getElementById("verdict").innerText + " " + (document.querySelector("#causes li")?.innerText ?? "")).toLowerCase()`
	within(t, 30*time.Second, func(context.Context) error {
		if text := browser.Eval[string](page, `document.querySelector("#verdict.good") && !document.querySelector("#causes li") ? "" : `+first); text != "" {
			return fmt.Errorf("before the problem, the page starts with %s", text)
		}
		return nil
	})
	ctl := heraldctl(t)
	shown := page.When(fmt.Sprintf("%s.includes(%q)", first, cause))
	began, lastRun := time.Now(), time.Time{}
	begin()
	within(t, 10*time.Second, func(context.Context) error {
		lastRun = time.Now()
		out, _ := ctl(t, append([]string{"status"}, flags...)...)
		if !strings.Contains(strings.ToLower(untilFirstCause(out)), cause) {
			return fmt.Errorf("heraldctl status does not name %s first:\n%s", cause, out)
		}
		return nil
	})
	byCommand, machine := time.Since(began), time.Since(lastRun)
	byPage := shown().Sub(began)
	t.Logf("the page named the cause after %v, and heraldctl status after %v, of which its last run took %v", byPage, byCommand, machine)
	checkSpeed(t, "naming the cause", max(byPage, byCommand), causeLimit+machine)
}

// untilFirstCause returns the output of heraldctl status up to the first cause, with single spaces between words.
func untilFirstCause(out string) string {
	var words []string
	for line := range strings.Lines(out) {
		words = append(words, strings.Fields(line)...)
		if strings.HasPrefix(line, "error") || strings.HasPrefix(line, "warning") {
			break
		}
	}
	return strings.Join(words, " ")
}

// serveLogin serves the API to programs on the control plane's host, for users with a login. After expire, it rejects their requests.
func serveLogin(t *testing.T) (address string, expire func()) {
	t.Helper()
	cfg := restConfig(t, "")
	transport, err := rest.TransportFor(cfg)
	if err != nil {
		t.Fatal(err)
	}
	api, err := url.Parse(cfg.Host)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(api)
	proxy.Transport = transport
	var expired atomic.Bool
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if expired.Load() {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		proxy.ServeHTTP(w, r)
	})}
	var l net.Listener
	if err := cluster.InNet(lab.CP, func() (err error) {
		l, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	return "http://" + l.Addr().String(), func() { expired.Store(true) }
}
