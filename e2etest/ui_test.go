package e2etest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/browser"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// serveWebPage runs heraldctl ui with these flags until the end of the test, and returns the page's URL for a browser on this machine.
func serveWebPage(t *testing.T, flags ...string) string {
	t.Helper()
	program, err := buildHeraldctl()
	if err != nil {
		t.Fatal(err)
	}
	cmd := cluster.Command(t.Context(), lab.CP, program, append([]string{"--kubeconfig", cluster.Kubeconfig(), "ui", "--no-open"}, flags...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context has killed it
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	at, err := url.Parse(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	// heraldctl listens only on the loopback address of its own network namespace, so requests are forwarded there.
	// The proxy has its own port, because that of heraldctl may be in use on this machine.
	target := &url.URL{Scheme: at.Scheme, Host: at.Host}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport: &http.Transport{DialContext: cluster.Dialer(lab.CP)},
		ErrorLog:  log.New(t.Output(), "", 0),
	})
	t.Cleanup(proxy.Close)
	at.Host = proxy.Listener.Addr().String()
	return at.String()
}

// The owner of an address dies while the web page is open. The page shows the move, and the causes of heraldctl status.
func TestWebPageShowsMove(t *testing.T) {
	belongsTo(t, lightPart)
	waitForGossip(t)
	addr := addresses(service(t, app.Service{Name: "looked-at", Selects: "testapp"}))[0].String()
	p := browser.Open(t, serveWebPage(t), 1100, "light")
	const entries = `[...document.querySelectorAll("#services .entries tr")]`
	at := fmt.Sprintf(entries+`.find(r => r.cells[0].innerText === %q)?.querySelector(".nodes").innerText`, addr)
	// Only an address whose owner the other nodes know can "move". They know it when they have reached the Service.
	var owner string
	within(t, 30*time.Second, func(ctx context.Context) (err error) {
		if owner, err = currentOwner(ctx, netip.MustParseAddr(addr)); err != nil {
			return err
		}
		if shown := browser.Eval[string](p, at+` ?? ""`); shown != owner || !strings.Contains(p.Text(), "looked-at Reachable") {
			return fmt.Errorf("the page does not show that %s is reachable on %s:\n%s", addr, owner, p.Text())
		}
		return nil
	})
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s was on %s, and the page shows: %s", addr, owner, p.Text())
		}
	})
	// The page shows the move as soon as there is an event, and the new owner when its speaker has reported the address.
	eventShown := p.When(fmt.Sprintf(`document.getElementById("events").innerText.includes("%s moved from node %s")`, addr, owner))
	ownerShown := p.When(fmt.Sprintf(`(%s || %q) !== %[2]q`, at, owner))
	t.Cleanup(func() { waitForNode(t, owner); waitForGossip(t) })
	t.Cleanup(func() { restore(t, cluster.Start, owner) })
	connections := newConnections(t, "client", netip.MustParseAddr(addr), probe.DefaultInterval)
	killed := time.Now()
	if err := cluster.Kill(t.Context(), owner); err != nil {
		t.Fatal(err)
	}
	event, newOwner := eventShown().Sub(killed), ownerShown().Sub(killed)
	t.Logf("after the death of a node, the page showed the event for the move of %s after %v, and the new owner after %v", addr, event, newOwner)
	checkSpeed(t, "showing the event", event, time.Second+10*connections.Stop().Pause) // a busy machine delays the speakers too
	ctl := heraldctl(t)
	within(t, 15*time.Second, func(context.Context) error {
		out, _ := ctl(t, "status", "-o", "json")
		var status struct {
			Causes []struct{ Message, Remedy string }
		}
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return err
		}
		if len(status.Causes) == 0 {
			return errors.New("heraldctl status has no cause, although a node is dead")
		}
		text := p.Text()
		for _, f := range status.Causes {
			if !strings.Contains(text, f.Message) || !strings.Contains(text, f.Remedy) {
				return fmt.Errorf("the page does not contain %q and %q, unlike heraldctl status:\n%s", f.Message, f.Remedy, text)
			}
		}
		return nil
	})
	p.Accessible()
}
