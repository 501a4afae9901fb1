package lifecycle

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
)

// With the steering container and no settings, connections survive all that an administrator plans. This includes those that were opened before an
// upgrade added the steering container.
func TestNothingPlannedBreaksAConnection(t *testing.T) {
	if options.Network == lab.Cilium {
		t.Skip("needs kube-proxy, which Cilium replaces on this cluster")
	}
	t.Run("on a new cluster", func(t *testing.T) {
		s := begin(t)
		s.planChanges(s.holdWith(steeringManifest(), "dev"))
	})
	t.Run("after an upgrade", func(t *testing.T) {
		earlier := build(t, parts.EarlierBuilds[len(parts.EarlierBuilds)-1])
		s := begin(t)
		c := s.holdWith(earlier.Manifest, parts.ImageTag)
		s.kubectl("apply", "--server-side", "-f", steeringManifest())
		s.settled("dev")
		s.survived("the upgrade", c)
		s.planChanges(c)
	})
	t.Run("after an upgrade of the steering container", func(t *testing.T) {
		earlier := build(t, parts.EarlierBuilds[len(parts.EarlierBuilds)-1])
		s := begin(t)
		c := s.holdWith(earlier.Steering, parts.ImageTag)
		for _, n := range cluster.Nodes()[:2] { // so that the owner may not be the node that has the connections
			s.heraldctl("move", c.lan[0].String(), c.lan[1].String(), "--to", n)
		}
		s.kubectl("apply", "--server-side", "-f", steeringManifest())
		s.settled("dev")
		s.survived("the upgrade", c)
		s.planChanges(c)
	})
}

// Where Cilium replaces kube-proxy, the steering container rests.
func TestSteeringRestsWithoutKubeProxy(t *testing.T) {
	if options.Network != lab.Cilium {
		t.Skip("needs -network cilium")
	}
	s := begin(t)
	s.survived("the installation", s.holdWith(steeringManifest(), "dev"))
	s.heraldctl("status") // both fail while something needs attention
	s.heraldctl("doctor")
	if tables, err := heraldTables(t.Context()); err != nil || tables != "" {
		t.Errorf("nodes have the tables %q (%v), want none", tables, err)
	}
	out, err := cluster.Kubectl(t.Context(), "logs", "--namespace", install.Namespace, "--selector", "app.kubernetes.io/component=speaker", "--container", "steering", "--tail=-1")
	s.say("%s%v", out, err)
}

// The kubelet restarts the container before its rules expire, and before addresses move.
func TestSteeringContainerThatHangsIsRestarted(t *testing.T) {
	if options.Network == lab.Cilium {
		t.Skip("needs kube-proxy, which Cilium replaces on this cluster")
	}
	s := begin(t)
	clients := s.holdWith(steeringManifest(), "dev")
	if err := cluster.Freeze(t.Context(), "n1/steering"); err != nil {
		t.Fatal(err)
	}
	frozen := time.Now()
	s.wait(func(ctx context.Context) error {
		out, err := cluster.Kubectl(ctx, "get", "pods", "--namespace", install.Namespace, "--field-selector", "spec.nodeName=n1",
			"--output", `jsonpath={.items[*].status.containerStatuses[?(@.name=="steering")].restartCount}`)
		if err == nil && string(out) != "1" {
			err = fmt.Errorf("the container was restarted %s times, want once", out)
		}
		return err
	})
	took := time.Since(frozen).Round(time.Second)
	if s.say("the container was restarted after %v", took); took > 30*time.Second {
		t.Errorf("the container was restarted after %v, when addresses have begun to move", took)
	}
	s.survived("the restart", clients)
}

// clients hold connections to a Service that is announced by ARP and NDP, and to one that is announced by BGP.
type clients struct {
	lan  []netip.Addr
	held []*probe.Holder
}

// holdWith installs a manifest with the images of a tag until the end of the test, and opens 100 connections to each of four addresses.
func (s *transcript) holdWith(manifest, tag string) (c clients) {
	s.t.Helper()
	without(s.t)
	s.t.Cleanup(func() {
		begin(s.t).kubectl("delete", "--ignore-not-found", "-f", steeringManifest())
		without(s.t)
	})
	s.kubectl("apply", "--server-side", "-f", manifest)
	s.configure()
	c.lan = s.serve("lan")
	routed := s.serve("routed")
	s.settled(tag)
	for host, addrs := range map[string][]netip.Addr{lab.Client: c.lan, lab.Remote: routed} {
		for _, a := range addrs {
			if host == lab.Remote && a.Is4() {
				s.routed(a)
			}
			var h *probe.Holder
			s.wait(func(context.Context) (err error) { // a node may know of the address later than others
				h, err = probe.Hold(s.t.Context(), probe.HoldConfig{Dial: cluster.Dialer(host), Address: netip.AddrPortFrom(a, app.EchoPort).String(), Count: 100, Echo: 200 * time.Millisecond})
				return err
			})
			s.t.Cleanup(func() { h.Stop() })
			c.held = append(c.held, h)
		}
	}
	return c
}

// planChanges moves the addresses to each node, drains each node, and restarts all of Herald.
func (s *transcript) planChanges(c clients) {
	s.t.Helper()
	for _, n := range cluster.Nodes() {
		s.heraldctl("move", c.lan[0].String(), c.lan[1].String(), "--to", n)
		s.survived("a move to "+n, c)
	}
	routed := s.addresses("routed")[0]
	for _, n := range cluster.Nodes() {
		hops := s.nextHops(routed)
		s.heraldctl("drain", n)
		s.wait(func(ctx context.Context) error {
			_, err := hops.Wait(ctx, func(now []netip.Addr) bool { return !slices.Contains(now, cluster.Host(n).IPv4) })
			return err
		})
		s.survived("the drain of "+n, c)
		s.heraldctl("drain", "--undo", n)
		s.routed(routed)
	}
	s.kubectl("rollout", "restart", "--namespace", install.Namespace, "daemonset/"+install.Speaker, "deployment/"+install.Controller)
	s.settled("dev")
	s.survived("a rolling update", c)
}

// survived fails the test unless all connections still carry data.
func (s *transcript) survived(what string, c clients) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	all, broken := 0, []probe.Break(nil)
	for _, h := range c.held {
		if err := h.Wait(ctx); err != nil {
			s.t.Fatalf("after %s: %v", what, err)
		}
		r := h.Report()
		all, broken = all+len(r.Connections), append(broken, r.Breaks...)
	}
	s.say("after %s, %d of %d connections are broken", what, len(broken), all)
	if len(broken) > 0 {
		s.t.Fatalf("the first one was served by %s: %v", broken[0].Node, broken[0].Err)
	}
}

// heraldctl runs heraldctl until it succeeds.
func (s *transcript) heraldctl(args ...string) {
	s.t.Helper()
	program, err := buildHeraldctl()
	if err != nil {
		s.t.Fatal(err)
	}
	s.run(func(ctx context.Context) *exec.Cmd {
		return cluster.Command(ctx, lab.CP, program, append([]string{"--kubeconfig=" + cluster.Kubeconfig()}, args...)...)
	})
}

// heraldTables returns Herald's nftables tables on all nodes, a line for each.
func heraldTables(ctx context.Context) (all string, err error) {
	for _, n := range cluster.Nodes() {
		out, err := cluster.Command(ctx, n, "nft", "list", "tables").CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%w: %s", err, out)
		}
		for line := range strings.Lines(string(out)) {
			if strings.Contains(line, " herald") {
				all += n + ": " + line
			}
		}
	}
	return all, nil
}
