// Package routing tests peers that each node finds for itself: the routing daemons of docs/routing-daemon.md, and the
// default gateway. Each test has a light lab of its own. They need root and `make build`.
package routing

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// patience limits each wait. It is long enough for a busy machine.
const patience = time.Minute

// addresses are those of the Service. They are in no subnet of the lab.
var addresses = []netip.Addr{netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("2001:db8:113::1")}

func TestMain(m *testing.M) { install.OwnMain(m, func() { parts.FetchRouters(os.Stderr) }) }

// rack is a lab with Herald and the Service testapp, but without a BGPPeer.
type rack struct {
	*install.Suite
	*testing.T
}

func newRack(t *testing.T) rack {
	t.Parallel()
	r := rack{T: t}
	root, err := install.Root()
	r.must(err)
	r.Suite = install.Own(t, root, "routing", lab.Options{Light: true, Out: t.Output()})
	r.must(install.Herald(t.Context(), r.Lab, r.Kube, root, "HERALD_FAILURE_DETECTION=default")) // labs share the machine
	r.must(r.App(t.Context()))
	r.create("IPAddressPool", "far", fmt.Sprintf("{addresses: [%v, '%v']}", addresses[0], addresses[1]))
	r.must(r.Lab.Apply(t.Context(), app.Service{Type: "LoadBalancer"}.Manifest()))
	return r
}

func (r rack) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// eventually calls f until it returns nil.
func (r rack) eventually(f func() error) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	if err := wait.Until(ctx, f); err != nil {
		r.Fatalf("%v\n%s", err, r.heraldctl("peers"))
	}
}

func (r rack) create(kind, name, spec string) {
	r.Helper()
	object := fmt.Sprintf("{apiVersion: heraldlb.io/v1beta1, kind: %s, metadata: {name: %s}, spec: %s}", kind, name, spec)
	r.must(r.Lab.Apply(r.Context(), []byte("---\n"+object)))
}

// documented returns the block of a language in docs/routing-daemon.md.
func (r rack) documented(language string) string {
	r.Helper()
	name := filepath.Join(r.Root, "docs", "routing-daemon.md")
	text, err := os.ReadFile(name)
	r.must(err)
	p, err := page.Parse(name, string(text))
	r.must(err)
	var found []string
	for _, b := range p.Blocks {
		if b.Language == language {
			found = append(found, b.Text)
		}
	}
	if len(found) != 1 {
		r.Fatalf("%s has %d blocks of %s, and the test runs one", name, len(found), language)
	}
	return found[0]
}

// run runs a command on a host until it ends.
func (r rack) run(host, command string) {
	r.Helper()
	if out, err := r.Lab.Command(r.Context(), host, "sh", "-ec", command).CombinedOutput(); err != nil {
		r.Fatalf("%s on %s: %v: %s", command, host, err, out)
	}
}

// start runs a daemon on a host until the test ends.
func (r rack) start(host string, command []string) {
	r.Helper()
	var out strings.Builder
	cmd := r.Lab.Command(context.WithoutCancel(r.Context()), host, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, time.Second
	r.must(cmd.Start())
	r.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = cmd.Wait()                          // with the signal
		if r.Failed() {
			r.Logf("a daemon on %s said:\n%s", host, &out)
		}
	})
}

func (r rack) startBIRD(host, config string) {
	r.Helper()
	bird, err := parts.Cache{}.Router(r.Context())
	r.must(err)
	dir := r.TempDir()
	config = fmt.Sprintf("log stderr all; router id %v;\n%s", r.Lab.Host(host).IPv4, config)
	r.must(os.WriteFile(filepath.Join(dir, "conf"), []byte(config), 0o600))
	r.start(host, bird.Command(dir, "-f", "-c", "conf", "-s", "ctl"))
}

func (r rack) startFRR(host, config string) {
	r.Helper()
	frr, err := parts.Cache{}.FRR(r.Context())
	r.must(err)
	dir := r.TempDir()
	lines := map[string]string{} // by daemon, as vtysh distributes them
	for line := range strings.Lines(config) {
		if strings.Contains(line, " nht ") {
			lines["zebra"] += line
		} else {
			lines["bgpd"] += line
		}
	}
	for _, daemon := range []string{"zebra", "bgpd"} {
		r.must(os.WriteFile(filepath.Join(dir, daemon+".conf"), []byte(lines[daemon]), 0o600))
		r.start(host, frr.Command(dir, daemon))
		r.eventually(func() error {
			_, err := parts.AskFRR(dir, daemon, "show version")
			return err
		})
	}
}

// heraldctl returns the output of a command, whatever its exit code is.
func (r rack) heraldctl(command string) string {
	args := append(strings.Fields(command), "--kubeconfig", r.Lab.Kubeconfig())
	out, _ := r.Lab.Command(r.Context(), lab.CP, filepath.Join(r.Root, "bin", "heraldctl"), args...).CombinedOutput()
	return string(out)
}

// says waits until the output of a command of heraldctl contains a text, with any spaces.
func (r rack) says(command, text string) {
	r.Helper()
	r.eventually(func() error {
		if out := r.heraldctl(command); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return fmt.Errorf("heraldctl %s does not say %q:\n%s", command, text, out)
		}
		return nil
	})
}

// nextHops returns how many next hops the kernel of a host has for exactly this address.
func (r rack) nextHops(host string, addr netip.Addr) (n int) {
	r.Helper()
	r.must(r.Lab.InNet(host, func() error {
		routes, err := netlink.RouteList(nil, netlink.FAMILY_ALL)
		for _, route := range routes {
			if route.Dst != nil && route.Dst.IP.Equal(addr.AsSlice()) {
				n += max(1, len(route.MultiPath))
			}
		}
		if errors.Is(err, netlink.ErrDumpInterrupted) { // the caller asks again
			n, err = -1, nil
		}
		return err
	}))
	return n
}

// routedTo waits until the router has this many next hops for each address.
func (r rack) routedTo(nodes int) {
	r.Helper()
	for _, addr := range addresses {
		r.eventually(func() error {
			if n := r.nextHops(lab.Router, addr); n != nodes {
				return fmt.Errorf("the router has %d next hops for %v, want %d", n, addr, nodes)
			}
			return nil
		})
	}
}

// reached waits until 30 connections in a row from behind the router succeed, for each address.
func (r rack) reached() {
	r.Helper()
	for _, addr := range addresses {
		r.eventually(func() (err error) {
			ctx, cancel := context.WithTimeout(r.Context(), 3*time.Second)
			defer cancel()
			for i := 0; i < 30 && err == nil; i++ {
				_, err = probe.Once(ctx, r.Lab.Dialer(lab.Remote), "tcp", netip.AddrPortFrom(addr, 80).String(), probe.HTTP)
			}
			return err
		})
	}
}
