package protocols

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// announcement is a way in which addresses are announced.
type announcement struct {
	name    string
	network netip.Prefix // of the Services' addresses
	kind    string       // of the advertisement
	clients []string     // the hosts on which they run
}

var (
	byARP = announcement{"ARP", lab.LAN4, "L2Advertisement", []string{lab.Client, lab.Remote}}
	byBGP = announcement{"BGP", netip.MustParsePrefix("203.0.113.0/24"), "BGPAdvertisement", []string{lab.Remote}}
)

// setup describes a cluster.
type setup struct {
	announcement
	distribution v1beta1.Distribution
	traffic      []traffic
	workDir      string
}

// cluster is a light lab. Its nodes are n1 to n3, and the newcomer.
type cluster struct {
	testing.TB
	*install.Suite
	setup
	scripts scripts
	nodes   []string // that are part of the cluster now
	pods    int      // with servers
}

// newcomer is switched off and unknown to the API server, until it joins.
const newcomer = "n4"

// startCluster starts a lab without Herald. It can run the images of this checkout, and more.
func startCluster(t testing.TB, s setup, more map[string]string) *cluster {
	c := &cluster{TB: t, setup: s, scripts: prepareScripts(t, s.workDir, s.network), nodes: []string{"n1", "n2", "n3"}}
	programs := map[string]string{shellImage: "/bin/sh"}
	maps.Copy(programs, more)
	c.Suite = install.Own(t, c.scripts.root, "protocols", lab.Options{Nodes: 4, Light: true, Programs: programs, Out: io.Discard})
	c.LogIfFailed(t)

	check(t, c.Lab.Kill(t.Context(), newcomer))
	c.kubectl("delete", "node", newcomer)
	return c
}

// manifest returns a manifest of this checkout.
func (c *cluster) manifest(name string) []byte {
	manifest, err := os.ReadFile(filepath.Join(c.Root, "manifests", name))
	check(c, err)
	return manifest
}

// install applies a manifest. If Herald is installed already, its speakers are replaced one by one.
func (c *cluster) install(manifest []byte) {
	// On a busy machine, fast detection would take a pause for a death.
	check(c, c.Lab.Apply(c.Context(), install.WithSpeakerEnv(manifest, "HERALD_FAILURE_DETECTION=default")))
	c.waitForHerald()
}

// waitForHerald waits until each node has a speaker that sees all others.
func (c *cluster) waitForHerald() {
	wait.Within(c, patience, func(ctx context.Context) error { return install.Ready(ctx, c.Kube, len(c.nodes)) })
	for _, node := range c.nodes {
		wait.Within(c, patience, func(ctx context.Context) error {
			return install.SpeakerShows(ctx, c.Lab, node, fmt.Sprint("herald_gossip_members ", len(c.nodes)), "herald_gossip_absences 0")
		})
	}
}

const (
	poolAndAdvertisement = `---
{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: servers}, spec: {addresses: [%s-%s]}}
---
{apiVersion: heraldlb.io/v1beta1, kind: %s, metadata: {name: servers}, spec: {distribution: %s}}
`
	peer = `---
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: router}
spec: {peerAddress: %s, peerASN: 64513, myASN: 64512, connectTime: 2s, gracefulRestart: {restartTime: 60s}}
`
)

// announce configures Herald. By ARP, it moves the addresses to a node. By BGP, it waits for the routes of all nodes.
func (c *cluster) announce(owner string) {
	addresses := c.addresses()
	manifest := fmt.Appendf(nil, poolAndAdvertisement, addresses[0], addresses[len(addresses)-1], c.kind, c.distribution)
	if !c.routed() {
		check(c, c.Lab.Apply(c.Context(), manifest))
		c.move(owner)
		return
	}
	check(c, c.Lab.Apply(c.Context(), fmt.Appendf(manifest, peer, c.Lab.Host(lab.Router).IPv4)))
	for _, node := range c.nodes {
		check(c, c.waitForEntry(node, true))
	}
}

func (a announcement) routed() bool { return a.kind == byBGP.kind }

// addresses returns those of all Services, the lowest first.
func (c *cluster) addresses() (addresses []netip.Addr) {
	for _, tr := range c.traffic {
		addresses = append(addresses, tr.address(c.network))
	}
	return addresses
}

// move moves all addresses to a node. It repeats the command, because a speaker that has just started refuses them at first.
func (c *cluster) move(to string) {
	args := []string{"move", "--to", to, "--timeout", "5s"}
	for _, a := range c.addresses() {
		args = append(args, a.String())
	}
	wait.Within(c, patience, func(ctx context.Context) error { return c.heraldctl(ctx, args...) })
}

// entryNodes returns the nodes that receive the packets for an address: its owner, or the router's next hops.
func (c *cluster) entryNodes(ctx context.Context, address netip.Addr) ([]string, error) {
	if !c.routed() {
		owners, err := c.Lab.Responders(ctx, address, 1)
		return slices.Collect(maps.Keys(owners)), err
	}
	route, err := c.Lab.Command(ctx, lab.Router, "ip", "route", "show", address.String()).Output()
	return slices.DeleteFunc(slices.Clone(c.nodes), func(node string) bool {
		return !strings.Contains(string(route), "via "+c.Lab.Host(node).IPv4.String()+" ")
	}), err
}

// waitForEntry waits until a node receives packets for all addresses, or until only other nodes do.
func (c *cluster) waitForEntry(node string, receives bool) error {
	ctx, cancel := context.WithTimeout(c.Context(), wait.Patience)
	defer cancel()
	return wait.Until(ctx, func() error {
		for _, tr := range c.traffic {
			nodes, err := c.entryNodes(ctx, tr.address(c.network))
			if err != nil {
				return err
			}
			if len(nodes) == 0 || slices.Contains(nodes, node) != receives {
				return fmt.Errorf("packets for Service %s enter through %v", tr.name, nodes)
			}
		}
		return nil
	})
}

func (c *cluster) kubectl(args ...string) {
	c.Helper()
	_, err := c.Lab.Kubectl(c.Context(), args...)
	check(c, err)
}

func (c *cluster) heraldctl(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, filepath.Join(c.Root, "bin", "heraldctl"), append(args, "--kubeconfig", c.Lab.LocalKubeconfig())...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("heraldctl %s: %w: %s", args[0], err, out)
	}
	return nil
}
