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

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// lastWithoutContainer is the index of the last build whose default installation has no steering container.
const lastWithoutContainer = 3

// With the default installation, connections survive all that an administrator plans.
func TestNothingPlannedBreaksAConnection(t *testing.T) {
	needsKubeProxy(t)
	t.Run("on a new cluster", func(t *testing.T) {
		s := begin(t)
		s.planChanges(s.holdWith(defaultManifest(), "dev"))
	})
	for _, commit := range parts.EarlierBuilds[lastWithoutContainer:] {
		t.Run("after an upgrade from "+commit[:7], func(t *testing.T) {
			earlier := build(t, commit)
			s := begin(t)
			c := s.holdWith(earlier.Manifest, parts.ImageTag)
			s.kubectl("apply", "--server-side", "-f", defaultManifest())
			s.settled("dev")
			s.survived("the upgrade", c)
			s.planChanges(c)
		})
	}
	t.Run("after an upgrade of the steering container", func(t *testing.T) {
		earlier := build(t, parts.EarlierBuilds[lastWithoutContainer])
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

// The upgrade adds the steering container under connections that were opened without it. Each node owns the addresses of one
// Service, so an owner is replaced first, one second and one last.
func TestUpgradeThatAddsTheContainerBreaksNoConnection(t *testing.T) {
	needsKubeProxy(t)
	commit := parts.EarlierBuilds[lastWithoutContainer]
	for _, distribution := range []v1beta1.Distribution{v1beta1.DistributionEntryNode, v1beta1.DistributionAllNodes} {
		across := func(s *transcript, upgrade func()) {
			held := s.holdOnEachNode(distribution)
			upgrade()
			s.settled("dev")
			s.waitUntilSteering()
			for where, c := range held {
				s.survived("the upgrade, "+where, c)
			}
		}
		t.Run(string(distribution)+" by manifest", func(t *testing.T) {
			s := begin(t)
			s.install(build(t, commit).Manifest)
			across(s, func() { s.kubectl("apply", "--server-side", "-f", defaultManifest()) })
		})
		t.Run(string(distribution)+" by chart", func(t *testing.T) {
			earlier := packEarlier(t, commit)
			helm, s := releases(t), begin(t)
			helm(s, "install", "herald", earlier, "--create-namespace", "--set", "image.tag="+parts.ImageTag)
			across(s, func() { helm(s, "upgrade", "herald", pack(t, root), "--set", "image.tag=dev") })
		})
	}
}

func needsKubeProxy(t *testing.T) {
	t.Helper()
	if options.Network == lab.Cilium {
		t.Skip("needs kube-proxy, which Cilium replaces on this cluster")
	}
}

// Where Cilium replaces kube-proxy, the steering container rests.
func TestSteeringRestsWithoutKubeProxy(t *testing.T) {
	if options.Network != lab.Cilium {
		t.Skip("needs -network cilium")
	}
	s := begin(t)
	s.survived("the installation", s.holdWith(defaultManifest(), "dev"))
	s.heraldctl("test") // all three fail while something needs attention
	s.heraldctl("status")
	s.heraldctl("doctor")
	if tables, err := heraldTables(t.Context()); err != nil || tables != "" {
		t.Errorf("nodes have the tables %q (%v), want none", tables, err)
	}
	out, err := cluster.Kubectl(t.Context(), "logs", "--namespace", install.Namespace, "--selector", "app.kubernetes.io/component=speaker", "--container", "steering", "--tail=-1")
	s.say("%s%v", out, err)
}

// The kubelet restarts the container before its rules expire, and before addresses move.
func TestSteeringContainerThatHangsIsRestarted(t *testing.T) {
	needsKubeProxy(t)
	s := begin(t)
	clients := s.holdWith(defaultManifest(), "dev")
	if err := cluster.Freeze(t.Context(), "n1/steering"); err != nil {
		t.Fatal(err)
	}
	frozen := time.Now()
	wait.Within(s.t, patience, func(ctx context.Context) error {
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

// install applies a manifest until the end of the test.
func (s *transcript) install(manifest string) {
	s.t.Helper()
	without(s.t)
	s.t.Cleanup(func() {
		begin(s.t).kubectl("delete", "--ignore-not-found", "-f", defaultManifest())
		without(s.t)
	})
	s.kubectl("apply", "--server-side", "-f", manifest)
}

// holdWith installs a manifest with the images of a tag, and opens 100 connections to each of four addresses.
func (s *transcript) holdWith(manifest, tag string) (c clients) {
	s.t.Helper()
	s.install(manifest)
	s.configure()
	c.lan = s.serve("lan", "lan")
	routed := s.serve("routed", "routed")
	s.settled(tag)
	s.routed(routed[0])
	const count, echo = 100, 200 * time.Millisecond
	c.held = slices.Concat(s.connect(lab.Client, c.lan, count, echo), s.connect(lab.Remote, routed, count, echo))
	return c
}

// holdOnEachNode opens 400 connections to a Service of each node, and to one that all announce by BGP. An earlier build runs.
func (s *transcript) holdOnEachNode(distribution v1beta1.Distribution) map[string]clients {
	s.t.Helper()
	s.configure()
	patch := fmt.Sprintf(`{"spec": {"distribution": %q}}`, distribution)
	s.kubectl("patch", "l2advertisement/lan", "bgpadvertisement/routed", "--type", "merge", "--patch", patch)
	routed := s.serve("routed", "routed")
	s.settled(parts.ImageTag)
	s.routed(routed[0])
	const count, echo = 200, 500 * time.Millisecond
	all := map[string]clients{"with BGP": {held: s.connect(lab.Remote, routed, count, echo)}}
	for _, n := range cluster.Nodes() {
		addrs := s.serve("on-"+n, "lan")
		s.heraldctl("move", addrs[0].String(), addrs[1].String(), "--to", n)
		all["with the owner "+n] = clients{held: s.connect(lab.Client, addrs, count, echo)}
	}
	return all
}

// connect opens connections from a host to each address, until the end of the test.
func (s *transcript) connect(host string, addrs []netip.Addr, count int, echo time.Duration) (held []*probe.Holder) {
	s.t.Helper()
	for _, a := range addrs {
		cfg := probe.HoldConfig{Dial: cluster.Dialer(host), Address: netip.AddrPortFrom(a, app.EchoPort).String(), Count: count, Echo: echo}
		var h *probe.Holder
		wait.Within(s.t, patience, func(context.Context) (err error) { // a node may know of the address later than others
			h, err = probe.Hold(s.t.Context(), cfg)
			return err
		})
		s.t.Cleanup(func() { h.Stop() })
		held = append(held, h)
	}
	return held
}

// waitUntilSteering waits until each node steers.
func (s *transcript) waitUntilSteering() {
	s.t.Helper()
	s.kubectl("wait", "speakers", "--all", "--for", "jsonpath={.status.features.steering.state}="+string(v1beta1.FeatureActive))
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
		wait.Within(s.t, patience, func(ctx context.Context) error {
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
