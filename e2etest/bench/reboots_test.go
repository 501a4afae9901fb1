package bench

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/metallb"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
)

// offTime is how long a node is without power. All load balancers have replaced it by then.
const offTime = 12 * time.Second

// product is a load balancer as users install it.
type product struct {
	name     string
	build    func(b *testing.B, root string) (images []string, manifest []byte)
	promises bool // that connections end only with their pod
}

// BenchmarkReboots counts the connections that end although their pod lives. Each of five nodes with containers is drained and
// rebooted, and then each loses power.
func BenchmarkReboots(b *testing.B) {
	last := parts.EarlierBuilds[len(parts.EarlierBuilds)-1]
	for _, p := range []product{
		{name: "Herald", promises: true, build: func(b *testing.B, root string) ([]string, []byte) {
			return nil, read(b, filepath.Join(root, "manifests", "herald.yaml"))
		}},
		{name: last[:8], build: func(b *testing.B, root string) ([]string, []byte) {
			earlier, err := programs.Earlier(b.Context(), root, last)
			check(b, err)
			return earlier.Images, read(b, earlier.Manifest)
		}},
		{name: "MetalLB", build: func(b *testing.B, _ string) ([]string, []byte) {
			images, manifest, err := metallb.Build(b.Context(), b.TempDir())
			check(b, err)
			return images, manifest
		}},
	} {
		b.Run(p.name, p.measure)
	}
}

func read(b *testing.B, file string) []byte {
	text, err := os.ReadFile(file)
	check(b, err)
	return text
}

func (p product) measure(b *testing.B) {
	root, err := install.Root()
	check(b, err)
	images, manifest := p.build(b, root)
	own := install.Own(b, root, "bench", lab.Options{Nodes: 5}, images...)
	c := &cluster{Lab: own.Lab, kube: own.Kube, root: root}
	check(b, c.Apply(b.Context(), manifest))
	targets, workloads := rebootTargets()
	wait.Within(b, patience, func(ctx context.Context) error { return c.Apply(ctx, append(p.configuration(), workloads...)) })
	c.waitForNodes(b)
	clients := startClients(b, c, targets)
	for _, f := range []fault{reboot, powerLoss} {
		for _, node := range c.Nodes() {
			clients.waitUntilConnected(b)
			clients.setVictim(node)
			check(b, f.begin(c, b.Context(), node))
			time.Sleep(offTime)
			check(b, f.end(c, b.Context(), node))
			c.waitForNodes(b)
		}
		clients.waitUntilConnected(b)
		for _, kind := range []string{onePod, ingressByARP, ingressByBGP} {
			t := clients.takeTally(kind)
			b.Run(f.name+"/"+kind, t.report)
			if p.promises && t.ended > t.whileFollowing {
				b.Errorf("%s, %s: connections ended although their pods live: %+v", f.name, kind, t)
			}
		}
	}
}

var (
	powerLoss = fault{name: "power-loss", begin: nodeKilled.begin, end: nodeKilled.end}
	reboot    = fault{
		name: "drain-and-reboot",
		begin: func(c *cluster, ctx context.Context, node string) error {
			if _, err := c.Kubectl(ctx, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=2m"); err != nil {
				return err
			}
			time.Sleep(calm) // clients connect to the new pods while the node still runs, as during an update of its packages
			return c.Shutdown(ctx, node)
		},
		end: func(c *cluster, ctx context.Context, node string) error {
			if err := c.Start(ctx, node); err != nil {
				return err
			}
			_, err := c.Kubectl(ctx, "uncordon", node)
			return err
		},
	}
)

// The kinds of Service, which are also the names of their pools.
const onePod, ingressByARP, ingressByBGP = "one-pod", "ingress-arp", "ingress-bgp"

// configuration returns the pools, their advertisements and the router. MetalLB has no distribution.
func (p product) configuration() (out []byte) {
	version, peerVersion, namespace, allNodes := "heraldlb.io/v1beta1", "heraldlb.io/v1beta1", "", "distribution: AllNodes"
	if p.name == "MetalLB" {
		version, peerVersion, namespace, allNodes = "metallb.io/v1beta1", "metallb.io/v1beta2", "namespace: metallb-system", ""
	}
	add := func(version, kind, name, spec string) {
		out = fmt.Appendf(out, "---\napiVersion: %s\nkind: %s\nmetadata: {name: %s, %s}\nspec: {%s}\n", version, kind, name, namespace, spec)
	}
	pool := func(name, addresses, advertisement, distribution string) {
		add(version, "IPAddressPool", name, "addresses: ["+addresses+"]")
		add(version, advertisement, name, "ipAddressPools: ["+name+"], "+distribution)
	}
	pool(onePod, "192.0.2.100-192.0.2.109", "L2Advertisement", "")
	pool(ingressByARP, heraldOnLink.String()+"/32", "L2Advertisement", allNodes)
	pool(ingressByBGP, heraldRouted.String()+"/32", "BGPAdvertisement", allNodes)
	add(peerVersion, "BGPPeer", "router", "peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, holdTime: 3s")
	return out
}

// rebootTargets returns ten Services with one pod each and two for an ingress with three pods, and their manifests.
func rebootTargets() (targets []target, manifest []byte) {
	add := func(t target, deployment, distribution string) {
		svc := app.Service{
			Name: t.service, Selects: deployment, Type: "LoadBalancer", IPFamilyPolicy: "SingleStack", TrafficDistribution: distribution,
			Annotations: map[string]string{"heraldlb.io/addresses": t.addr.String(), "metallb.io/loadBalancerIPs": t.addr.String()},
		}
		targets, manifest = append(targets, t), append(manifest, svc.Manifest()...)
	}
	deploy := func(name string, pods int) {
		manifest = append(manifest, app.Deployment{Name: name, Replicas: pods, ReadinessFailures: 3}.Manifest()...)
	}
	for i := range byte(10) {
		name := fmt.Sprint("app", i)
		deploy(name, 1)
		add(target{onePod, name, lab.Client, netip.AddrFrom4([4]byte{192, 0, 2, 100 + i}), 10}, name, "")
	}
	deploy("ingress", 3)
	add(target{ingressByARP, ingressByARP, lab.Client, heraldOnLink, 60}, "ingress", corev1.ServiceTrafficDistributionPreferSameNode)
	add(target{ingressByBGP, ingressByBGP, lab.Remote, heraldRouted, 60}, "ingress", corev1.ServiceTrafficDistributionPreferSameNode)
	return targets, manifest
}

// waitForNodes waits until all pods are ready and the router uses all nodes, and a little longer.
func (c *cluster) waitForNodes(b *testing.B) {
	wait.Within(b, patience, func(ctx context.Context) error {
		pods, err := c.kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(pods.Items, func(p corev1.Pod) bool { return !kube.PodReady(&p) }); i >= 0 {
			return fmt.Errorf("pod %s is not ready", pods.Items[i].Name)
		}
		return c.nextHops(ctx, heraldRouted, len(c.Nodes()))
	})
	time.Sleep(calm)
}
