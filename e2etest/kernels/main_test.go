// Package kernels tests Herald with what the kernels of distributions have: loadable modules, IPVS, bonds and VLANs. The
// tests change the whole machine, so they run only in the virtual machines of `make kernels`.
package kernels

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

func TestMain(m *testing.M) {
	lab.Main()
	os.Exit(m.Run())
}

func TestKernel(t *testing.T) {
	if os.Getenv("HERALD_GUEST") == "" {
		t.Skip("changes the whole machine: run make kernels")
	}
	t.Run("modules that do not load by themselves", loadModulesByHand) // first, because the others load them
	t.Run("kube-proxy in mode IPVS", useIPVS)
	t.Run("UDP in mode IPVS", func(t *testing.T) { keepUDPSessions(t, "ipvs") })
	t.Run("UDP in mode iptables", func(t *testing.T) { keepUDPSessions(t, "iptables") })
	t.Run("a VLAN on a bond", useVLANOnBond)
}

// cluster is a light lab.
type cluster struct {
	*install.Suite
	*testing.T
	addrs []netip.Addr // of the Service testapp, one of each family
}

func newCluster(t *testing.T, o lab.Options) *cluster {
	c := &cluster{T: t}
	root, err := install.Root()
	c.must(err)
	o.Light, o.Out = true, t.Output()
	c.Suite = install.Own(t, root, "kernels", o)
	return c
}

func (c *cluster) must(err error) {
	if c.Helper(); err != nil {
		c.Fatal(err)
	}
}

// patience limits each wait.
const patience = 90 * time.Second

// runPodOn starts the only pod of the test application on a node. If it runs elsewhere, this is a rolling update.
func (c *cluster) runPodOn(node string) {
	c.Helper()
	d := app.Deployment{Replicas: 1, NodeSelector: map[string]string{"kubernetes.io/hostname": node},
		TerminationDelay: 5 * time.Second, ReadinessFailures: 3}
	c.must(c.Lab.Apply(c.Context(), d.Manifest()))
	wait.Within(c, patience, func(ctx context.Context) error {
		pods, err := c.Kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		if len(pods.Items) != 1 {
			return fmt.Errorf("%d pods, want 1", len(pods.Items))
		}
		return install.DeploymentReady(ctx, c.Kube, "default", "testapp")
	})
}

// serve installs Herald, a pool and the Service testapp, and waits until the Service answers.
func (c *cluster) serve() {
	c.Helper()
	for _, file := range []string{"manifests/herald.yaml", "config/samples/pool.yaml"} {
		manifest, err := os.ReadFile(filepath.Join(c.Root, file))
		c.must(err)
		c.must(c.Lab.Apply(c.Context(), manifest))
	}
	c.must(c.Lab.Apply(c.Context(), app.Service{Type: "LoadBalancer"}.Manifest()))
	wait.Within(c, patience, func(ctx context.Context) error { return install.Ready(ctx, c.Kube, len(c.Lab.Nodes())) })
	c.addrs = []netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8:1::1:0")} // the first of the pool
	c.answers()
}

// answers waits until ten connections in a row work on each address, from the LAN and from behind the router.
func (c *cluster) answers() {
	c.Helper()
	for _, a := range c.addrs {
		wait.Within(c, patience, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			for i := range 10 {
				from := []string{lab.Client, lab.Remote}[i%2]
				if _, err := probe.Once(ctx, c.Lab.Dialer(from), "tcp", netip.AddrPortFrom(a, 80).String(), probe.HTTP); err != nil {
					return fmt.Errorf("from %s: %w", from, err)
				}
			}
			return nil
		})
	}
}

// speakers waits until the status of each Speaker satisfies a condition.
func (c *cluster) speakers(are string, condition func(v1beta1.SpeakerStatus) bool) {
	c.Helper()
	wait.Within(c, patience, func(ctx context.Context) error {
		text, err := c.Kube.Discovery().RESTClient().Get().AbsPath("/apis/heraldlb.io/v1beta1/speakers").DoRaw(ctx)
		if err != nil {
			return err
		}
		var list v1beta1.SpeakerList
		if err := json.Unmarshal(text, &list); err != nil {
			return err
		}
		matching := slices.DeleteFunc(list.Items, func(s v1beta1.Speaker) bool { return s.Status.Features == nil || !condition(s.Status) })
		if len(matching) != len(c.Lab.Nodes()) {
			return fmt.Errorf("only %d speakers are %s: %s", len(matching), are, text)
		}
		return nil
	})
}

func (c *cluster) allSteer() {
	c.Helper()
	c.speakers("steering", func(s v1beta1.SpeakerStatus) bool { return s.Features.Steering.State == v1beta1.FeatureActive })
}

// run runs a command on a host.
func (c *cluster) run(host, input string, command ...string) error {
	cmd := c.Lab.Command(c.Context(), host, command[0], command[1:]...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %v: %w\n%s", host, command, err, out)
	}
	return nil
}

func (c *cluster) heraldctl(args ...string) error {
	return c.run(lab.CP, "", append([]string{filepath.Join(c.Root, "bin", "heraldctl"), "--kubeconfig", c.Lab.Kubeconfig()}, args...)...)
}

// isHealthy waits until heraldctl status finds no problem.
func (c *cluster) isHealthy() {
	c.Helper()
	wait.Within(c, patience, func(context.Context) error { return c.heraldctl("status") })
}

// moveTo moves the addresses to a node.
func (c *cluster) moveTo(node string) {
	c.Helper()
	wait.Within(c, patience, func(ctx context.Context) error { // speakers answer for an address before they report it
		reports, err := c.Kube.Discovery().RESTClient().Get().AbsPath("/apis/heraldlb.io/v1beta1/announcementslices").DoRaw(ctx)
		if err == nil && strings.Count(string(reports), `"role":"Owner"`) < len(c.addrs) {
			err = fmt.Errorf("not all addresses have an owner: %s", reports)
		}
		return err
	})
	c.must(c.heraldctl("move", c.addrs[0].String(), c.addrs[1].String(), "--to", node))
	c.ownedBy(node)
}

// ownedBy waits until exactly one host answers ARP or NDP for each address, and it is one of these nodes.
func (c *cluster) ownedBy(nodes ...string) {
	c.Helper()
	for _, a := range c.addrs {
		wait.Within(c, patience, func(ctx context.Context) error {
			hosts, err := c.Lab.Responders(ctx, a, 3)
			if err == nil && (len(hosts) != 1 || !slices.ContainsFunc(nodes, func(n string) bool { return hosts[n] > 0 })) {
				err = fmt.Errorf("%v answer for %s, want one of %v", hosts, a, nodes)
			}
			return err
		})
	}
}

// hold opens ten connections to each address. The function that it returns fails the test unless all of them still work.
func (c *cluster) hold() (areAlive func()) {
	c.Helper()
	var holders []*probe.Holder
	for _, a := range c.addrs {
		h, err := probe.Hold(c.Context(), probe.HoldConfig{
			Dial: c.Lab.Dialer(lab.Remote), Address: netip.AddrPortFrom(a, app.EchoPort).String(),
			Count: 10, Echo: 250 * time.Millisecond,
		})
		c.must(err)
		holders = append(holders, h)
	}
	return func() {
		c.Helper()
		for _, h := range holders {
			wait.Within(c, patience, h.Wait)
			r := h.Report()
			if c.Log(r); len(r.Breaks) > 0 {
				c.Fatalf("the first that broke: %+v", r.Breaks[0])
			}
		}
	}
}
