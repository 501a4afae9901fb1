package histories

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

// patience limits each wait for something that must happen. It is enough for a rolling update on a busy machine.
const patience = 3 * time.Minute

// Several labs share two cores. Fast detection, by gossip and by BFD, would take their pauses for deaths.
const (
	detection = "HERALD_FAILURE_DETECTION=default"
	bgpPeer   = `
---
apiVersion: heraldlb.io/v1beta1
kind: BFDProfile
metadata: {name: slow}
spec: {transmitInterval: 700, receiveInterval: 700, detectMultiplier: 3}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: router}
spec: {peerAddress: 192.0.2.1, peerPort: %d, peerASN: 64513, myASN: 64512, connectTime: 2s, families: [%s], gracefulRestart: {restartTime: 60s}, bfdProfile: slow}
`
)

const poolAndAdvertisement = `
---
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: %[1]s}
spec: {autoAssign: false, addresses: ["%[2]s/32", "%[3]s/128"]}
---
apiVersion: heraldlb.io/v1beta1
kind: %[4]s
metadata: {name: %[1]s}
spec: {ipAddressPools: [%[1]s], distribution: %[5]s}
`

// podLabel selects the nodes on which a pod of the Services can start.
const podLabel = "pods"

// cluster is the lab of one history, with Herald and the Services.
type cluster struct {
	*testing.T
	plan.Cluster
	root     string // of the checkout
	lab      *lab.Lab
	kube     kubernetes.Interface
	services []loadBalancer
	switches switches
	networks map[netip.Prefix]string // the node that has these addresses
	pods     map[string]corev1.Pod   // of the Services, by node
	caller   corev1.Pod              // see plan.Cluster.Caller
	oldPods  map[string]io.Closer    // of the last rollout: the request that keeps each from ending, by name
}

// loadBalancer is a Service with its addresses.
type loadBalancer struct {
	plan.Service
	addrs []netip.Addr
}

func startCluster(t *testing.T, root string, h plan.History) *cluster {
	own := install.Own(t, root, "history", lab.Options{
		Light: true, Nodes: len(h.Cluster.Nodes), Gateway: h.Cluster.TwoNetworks, Out: io.Discard,
		Management: len(h.Cluster.SecondRack) > 0,
		Liveness:   []string{string(plan.Steering)}, // its restart is what ends the harm of outdated rules
	})
	c := &cluster{T: t, Cluster: h.Cluster, root: root, lab: own.Lab, kube: own.Kube}
	own.LogIfFailed(t)
	c.findNetworks()
	c.prepareNetwork()
	c.install(h.Start.Container)
	c.placePods(h.Start.Pods)
	c.placeCaller()
	c.createServices()
	c.waitForPods(h.Start.Pods)
	c.waitForRing()
	for _, s := range c.services {
		if s.Owner != "" {
			c.move(s.addrs, s.Owner)
		}
	}
	return c
}

// prepareNetwork removes what would keep a cluster without the steering container from serving its clients.
func (c *cluster) prepareNetwork() {
	if c.TwoNetworks { // the routers' firewalls drop answers that follow the nodes' default routes
		c.run(lab.Router, "nft", "flush", "ruleset")
		c.run(lab.Gateway, "nft", "flush", "ruleset")
	}
	// With BGP, the router would redirect the client to one node, also after its death.
	c.check(c.lab.InNet(lab.Client, func() error { return os.WriteFile("/proc/sys/net/ipv6/conf/eth0/accept_redirects", []byte("0"), 0) }))
	if len(c.SecondRack) > 0 {
		c.divideIntoRacks()
	}
	c.switches = watchSwitches(c)
	if c.Forwards {
		c.switches.forwardPort()
	}
	if c.Filters {
		c.switches.filterNodes()
	}
}

// divideIntoRacks gives each rack one half of the LAN's subnet.
func (c *cluster) divideIntoRacks() {
	const script = `ip address flush dev eth0 scope global; ip address add 192.0.2.%d/25 dev eth0
		ip route replace default via 192.0.2.%d; echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter`
	c.run(lab.Router, "ip", "address", "add", "192.0.2.129/25", "dev", "eth0")
	for _, node := range c.Nodes {
		host, router := c.lab.Host(node).IPv4.As4()[3], 1
		if slices.Contains(c.SecondRack, node) {
			host, router = host+128, router+128
		}
		c.run(node, "sh", "-ec", fmt.Sprintf(script, host, router))
	}
}

func (c *cluster) findNetworks() {
	nodes, err := c.kube.CoreV1().Nodes().List(c.Context(), metav1.ListOptions{})
	c.check(err)
	c.networks = map[netip.Prefix]string{}
	for _, n := range nodes.Items {
		for _, cidr := range n.Spec.PodCIDRs {
			pods, err := netip.ParsePrefix(cidr)
			c.check(err)
			c.networks[pods] = n.Name
		}
		h := c.lab.Host(n.Name)
		for _, a := range []netip.Addr{h.Internal4, h.Internal6} {
			c.networks[netip.PrefixFrom(a, a.BitLen())] = n.Name
		}
	}
}

// nodeWith returns the node that has an address, or an empty name.
func (c *cluster) nodeWith(a netip.Addr) string {
	for network, node := range c.networks {
		if network.Contains(a.Unmap()) {
			return node
		}
	}
	return ""
}

// install applies one of the manifests. If Herald is installed already, its speakers are replaced one by one.
func (c *cluster) install(container bool) {
	name := "herald-without-steering.yaml"
	if container {
		name = *manifestName
	}
	manifest, err := os.ReadFile(filepath.Join(c.root, "manifests", name))
	c.check(err)
	c.check(c.lab.Apply(c.Context(), install.WithSpeakerEnv(manifest, detection)))
	c.waitForHerald()
}

// placePods starts a pod on each of some nodes.
func (c *cluster) placePods(nodes []string) {
	c.allowPodsOn(nodes...)
	pods := app.Deployment{
		Replicas: len(nodes), NodeSelector: map[string]string{podLabel: "yes"},
		ReadinessFailures: 3, StreamInterval: busyInterval, // for a busy machine
		KeepAlive:   time.Hour, // an idle client would answer a keepalive, and so no longer be idle
		GracePeriod: time.Hour, // the history decides when the old pods of a rollout end
	}
	c.check(c.lab.Apply(c.Context(), pods.Manifest()))
}

// callerName is the name of the Deployment whose pod is a client.
const callerName = "caller"

func (c *cluster) placeCaller() {
	if c.Caller != "" {
		pod := app.Deployment{Name: callerName, Replicas: 1, NodeSelector: map[string]string{corev1.LabelHostname: c.Caller}}
		c.check(c.lab.Apply(c.Context(), pod.Manifest()))
	}
}

func (c *cluster) createServices() {
	var manifest []byte
	advertisement, format4, format6 := "L2Advertisement", "192.0.2.20%d", "2001:db8:1::20%d"
	if c.BGP {
		advertisement, format4, format6 = "BGPAdvertisement", "203.0.113.20%d", "2001:db8:9::20%d"
		families := "IPv4, IPv6"
		if len(c.SecondRack) > 0 {
			families = "IPv4"
		}
		manifest = fmt.Appendf(nil, bgpPeer, lab.RouterBFDPort, families)
	}
	for i, s := range c.Services {
		v4, v6 := netip.MustParseAddr(fmt.Sprintf(format4, i)), netip.MustParseAddr(fmt.Sprintf(format6, i))
		distribution := "EntryNode"
		if s.AllNodes {
			distribution = "AllNodes"
		}
		manifest = fmt.Appendf(manifest, poolAndAdvertisement, s.Name, v4, v6, advertisement, distribution)
		manifest = append(manifest, serviceManifest(s)...)
		addrs := slices.DeleteFunc([]netip.Addr{v4, v6}, func(a netip.Addr) bool { return a.Is4() && !s.IPv4 || a.Is6() && !s.IPv6 })
		c.services = append(c.services, loadBalancer{s, addrs})
	}
	c.check(c.lab.Apply(c.Context(), manifest))
}

func serviceManifest(s plan.Service) []byte {
	svc := app.Service{Name: s.Name, Type: "LoadBalancer", Annotations: map[string]string{"heraldlb.io/address-pool": s.Name}}
	svc.TCPOnly, svc.SessionAffinity = s.TCPOnly, s.Affinity
	if s.Local {
		svc.ExternalTrafficPolicy = "Local"
	}
	if s.SameNode {
		svc.TrafficDistribution = corev1.ServiceTrafficDistributionPreferSameNode
	}
	if s.Egress {
		svc.Annotations["heraldlb.io/egress"] = "Preferred"
	}
	switch {
	case !s.IPv4:
		svc.IPFamilyPolicy, svc.IPFamilies = "SingleStack", []string{"IPv6"}
	case !s.IPv6:
		svc.IPFamilyPolicy, svc.IPFamilies = "SingleStack", []string{"IPv4"}
	}
	return svc.Manifest()
}

// check ends the history if the lab or the test itself has failed.
func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) kubectl(args ...string) {
	c.Helper()
	_, err := c.lab.Kubectl(c.Context(), args...)
	c.check(err)
}

// heraldctl runs heraldctl, and returns its output. The error wraps errAttention if the exit code is 3.
func (c *cluster) heraldctl(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(c.root, "bin", "heraldctl"), append(args, "--kubeconfig", c.lab.LocalKubeconfig())...)
	out, err := output(cmd)
	if cmd.ProcessState.ExitCode() == 3 {
		err = fmt.Errorf("heraldctl %s: %w: %s", args[0], errAttention, out)
	}
	return out, err
}

var errAttention = errors.New("something needs attention")

// output runs a command and returns its standard output. An error contains the first line of its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		first, _, _ := strings.Cut(stderr.String(), "\n")
		err = fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, first)
	}
	return out, err
}

// outputOn runs a program in the network namespace of a host.
func (c *cluster) outputOn(host, name string, args ...string) (out []byte, err error) {
	err = c.lab.InNet(host, func() (err error) {
		out, err = output(exec.CommandContext(c.Context(), name, args...))
		return err
	})
	return out, err
}

// run is outputOn for a program that must succeed.
func (c *cluster) run(host, name string, args ...string) {
	c.Helper()
	_, err := c.outputOn(host, name, args...)
	c.check(err)
}
