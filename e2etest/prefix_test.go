package e2etest

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
)

// home is a lab whose router has IPv6 prefixes of a provider, which it advertises to the nodes.
type home struct {
	*install.Suite
	t      *testing.T
	config string // the file of the router's BIRD
	router *os.Process
}

func newHome(t *testing.T) *home {
	t.Helper()
	if !*light {
		t.Skip("makes a light lab of its own: run it with -light")
	}
	bird, err := parts.Cache{Progress: func(s string) { t.Log(s) }}.Router(t.Context())
	if err != nil {
		t.Skipf("BIRD, which advertises the prefixes, is missing: %v", err)
	}
	dir := t.TempDir()
	h := &home{Suite: install.Own(t, root, "e2e-prefix", lab.Options{Light: true}), t: t, config: filepath.Join(dir, "radv.conf")}
	for _, node := range h.Lab.Nodes() {
		// As on any node, forwarding is on, and the kernel accepts router advertisements only with 2.
		h.run(node, "sysctl", "-q", "-w", "net.ipv6.conf.eth0.accept_ra=2", "net.ipv6.conf.eth0.autoconf=1")
	}
	h.run(lab.Router, "ip", "-6", "address", "add", "3fff:1::1/64", "dev", "eth0")
	h.run(lab.Router, "ip", "-6", "address", "add", "3fff:2::1/64", "dev", "eth0")
	h.advertise("prefix 3fff:1::/64 { preferred lifetime 30; valid lifetime 30; };")
	cmd := h.Lab.Command(context.Background(), lab.Router, bird.Program, "-f", "-c", h.config, "-s", filepath.Join(dir, "radv.ctl"))
	cmd.Env = append(cmd.Env, "LD_LIBRARY_PATH="+bird.LibraryPath)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	h.router = cmd.Process
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	return h
}

func (h *home) run(host, name string, args ...string) {
	h.t.Helper()
	if out, err := h.Lab.Command(h.t.Context(), host, name, args...).CombinedOutput(); err != nil {
		h.t.Fatalf("%s: %s %v: %v: %s", host, name, args, err, out)
	}
}

// advertise lets the router advertise these prefixes.
func (h *home) advertise(prefixes string) {
	h.t.Helper()
	if err := os.WriteFile(h.config, fmt.Appendf(nil, `router id 192.0.2.1;
protocol device {}
protocol radv {
	interface "eth0" { min ra interval 3; max ra interval 4; default lifetime 0; %s prefix ::/0 { skip; }; };
}
`, prefixes), 0o644); err != nil {
		h.t.Fatal(err)
	}
	if h.router != nil {
		if err := h.router.Signal(syscall.SIGHUP); err != nil {
			h.t.Fatal(err)
		}
	}
}

// addresses returns the addresses of a Service in the order of its status, as DNS has them.
func (h *home) addresses(ctx context.Context, service string) (all []netip.Addr, err error) {
	svc, err := h.Kube.CoreV1().Services("default").Get(ctx, service, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	for _, in := range svc.Status.LoadBalancer.Ingress {
		addr, err := netip.ParseAddr(in.IP)
		if err != nil {
			return nil, err
		}
		all = append(all, addr)
	}
	return all, nil
}

// waitFor waits until a Service has exactly these addresses, and returns when.
func (h *home) waitFor(service string, timeout time.Duration, want ...string) time.Time {
	h.t.Helper()
	within(h.t, timeout, func(ctx context.Context) error {
		all, err := h.addresses(ctx, service)
		if got := fmt.Sprint(all); err == nil && got != fmt.Sprint(want) {
			err = fmt.Errorf("Service %s has the addresses %s, want %s", service, got, want)
		}
		return err
	})
	return time.Now()
}

func TestServicesFollowTheProvidersPrefix(t *testing.T) {
	belongsTo(t, timersPart)
	t.Parallel()
	h := newHome(t)
	if err := install.Herald(t.Context(), h.Lab, h.Kube, root); err != nil {
		t.Fatal(err)
	}
	if err := h.App(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := h.Lab.Apply(t.Context(), append(poolManifest("home", `addresses: ["::1:0/112"], prefixWithin: "3fff::/20"`), l2Advertisement("home", "")...)); err != nil {
		t.Fatal(err)
	}
	if err := h.Lab.Apply(t.Context(), app.Service{Name: "web", Selects: "testapp", Type: "LoadBalancer", IPFamilyPolicy: "SingleStack", IPFamilies: []string{"IPv6"},
		Annotations: map[string]string{"heraldlb.io/addresses": "::1:10"}}.Manifest()); err != nil {
		t.Fatal(err)
	}
	h.waitFor("web", time.Minute, "3fff:1::1:10")
	within(t, time.Minute, func(ctx context.Context) error { return connects(ctx, h.Lab, lab.Remote, "[3fff:1::1:10]:80") })
	h.changePrefix("web")
	h.replaceRouter("web")
}

// changePrefix lets the router forward packets for the old prefix until its valid lifetime is over. No new connection may fail, and no old
// one may break before.
func (h *home) changePrefix(service string) {
	h.t.Helper()
	held, err := probe.Hold(h.t.Context(), probe.HoldConfig{Dial: h.Lab.Dialer(lab.Remote), Address: hostPort(netip.MustParseAddr("3fff:1::1:10"), app.StreamPort), Count: 10})
	if err != nil {
		h.t.Fatal(err)
	}
	defer held.Stop()
	byName := h.connectByName(service)

	const current = " prefix 3fff:2::/64 { preferred lifetime 3600; valid lifetime 3600; };"
	changed := time.Now()
	h.advertise("prefix 3fff:1::/64 { preferred lifetime 0; valid lifetime 30; };" + current)
	moved := h.waitFor(service, time.Minute, "3fff:2::1:10", "3fff:1::1:10")
	ends := time.Now().Add(30*time.Second - advertisementInterval) // the last advertisement may be one interval old
	h.advertise(current)
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	if err := byName.Wait(ctx, 500); err != nil {
		h.t.Error(err)
	}
	report := byName.Stop()
	for _, s := range report.Failures[:min(5, len(report.Failures))] {
		h.t.Errorf("%v after the change: %v", s.Start.Sub(changed), s.Err)
	}

	gone := h.waitFor(service, 2*time.Minute, "3fff:2::1:10")
	r, lost := held.Stop(), gone
	for _, b := range r.Breaks {
		lost = earlier(lost, b.At)
	}
	for _, s := range r.Stalls {
		if s.To.IsZero() {
			lost = earlier(lost, s.From)
		}
	}
	if lost.Before(ends) {
		h.t.Errorf("the old prefix was valid for at least %v after the change, but connections to it broke after %v: %v", ends.Sub(changed), lost.Sub(changed), r)
	}
	h.t.Logf("new address after %v; connections to the old address broke after %v, and it was gone after %v; by name: %v", moved.Sub(changed), lost.Sub(changed), gone.Sub(changed), report)
}

func earlier(x, y time.Time) time.Time {
	if y.Before(x) {
		return y
	}
	return x
}

// advertisementInterval is the longest time between two advertisements of the router.
const advertisementInterval = 4 * time.Second

// replaceRouter lets the router know only a new prefix: it neither deprecates the old one nor forwards packets for it.
func (h *home) replaceRouter(service string) {
	h.t.Helper()
	byName := h.connectByName(service)
	h.run(lab.Router, "ip", "-6", "address", "add", "3fff:3::1/64", "dev", "eth0")
	h.run(lab.Router, "ip", "-6", "route", "add", "unreachable", "3fff:2::1:10/128")
	h.advertise("prefix 3fff:3::/64 { preferred lifetime 3600; valid lifetime 3600; };")
	h.waitFor(service, 2*time.Minute, "3fff:3::1:10", "3fff:2::1:10")
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	if err := byName.Wait(ctx, 20); err != nil {
		h.t.Error(err)
	}
	h.t.Logf("the router has forgotten the old prefix: %v", byName.Stop())
}

// connectByName opens connections from behind the router as browsers do: to the first address that DNS has, and after 250 ms to the next
// one (RFC 8305). A connection fails if that has no success for five seconds.
func (h *home) connectByName(service string) *probe.Connector {
	h.t.Helper()
	var known atomic.Pointer[[]netip.Addr]
	ctx, cancel := context.WithCancel(h.t.Context())
	resolved := make(chan struct{})
	update := func() {
		if all, err := h.addresses(ctx, service); err == nil {
			known.Store(&all)
		}
	}
	update()
	go func() {
		defer close(resolved)
		for ctx.Err() == nil {
			update()
			select {
			case <-ctx.Done():
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	dial := h.Lab.Dialer(lab.Remote)
	c := probe.Connect(h.t.Context(), probe.ConnectConfig{Address: service, Interval: 20 * time.Millisecond, Timeout: 5 * time.Second, Dial: func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for {
			for _, a := range *known.Load() {
				soon, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
				one, fault := dial(soon, network, hostPort(a, 80))
				if cancel(); fault == nil {
					return one, nil
				}
				err = fault
			}
			select {
			case <-ctx.Done():
				return nil, err
			case <-time.After(20 * time.Millisecond):
			}
		}
	}})
	h.t.Cleanup(func() {
		c.Stop()
		cancel()
		<-resolved
	})
	return c
}
