// Package nodes tests pools with the addresses of nodes. Each test has a light lab of its own. They need root and
// `make build`.
package nodes

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube/leader"
)

func TestMain(m *testing.M) { install.OwnMain(m) }

// site is a lab with Herald, a pool with the addresses of its nodes, and the Service testapp.
type site struct {
	*install.Suite
	*testing.T
}

func newSite(t *testing.T, nodes int) site {
	s := site{T: t}
	root, err := install.Root()
	s.must(err)
	s.Suite = install.Own(t, root, "nodes", lab.Options{Light: true, Nodes: nodes, Out: t.Output()})
	s.must(install.Herald(t.Context(), s.Lab, s.Kube, root))
	s.must(s.App(t.Context()))
	s.must(s.Lab.Apply(t.Context(), []byte(`---
{apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool, metadata: {name: nodes}, spec: {nodes: {ports: ["1-9999"]}}}`)))
	s.must(s.Lab.Apply(t.Context(), app.Service{Type: "LoadBalancer", IPFamilyPolicy: "SingleStack"}.Manifest()))
	return s
}

func (s site) must(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

// patience limits each wait.
const patience = time.Minute

// has waits until a Service has exactly the IPv4 addresses of these nodes.
func (s site) has(name string, nodes ...string) {
	s.Helper()
	var want []string
	for _, node := range nodes {
		want = append(want, s.Lab.Host(node).IPv4.String())
	}
	wait.Within(s, patience, func(ctx context.Context) error {
		svc, err := s.Kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		var got []string
		for _, i := range svc.Status.LoadBalancer.Ingress {
			got = append(got, i.IP)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("%s has %v, want %v: %v", name, got, want, svc.Status.Conditions)
		}
		return nil
	})
}

// answers waits until the test application answers a client on the address of a node.
func (s site) answers(node string) {
	s.Helper()
	wait.Within(s, patience, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		at := netip.AddrPortFrom(s.Lab.Host(node).IPv4, 80).String()
		_, err := probe.Once(ctx, s.Lab.Dialer("client"), "tcp", at, probe.HTTP)
		return err
	})
}

// says waits until a command of heraldctl prints a text, and succeeds or fails.
func (s site) says(command string, succeeds bool, text string) {
	s.Helper()
	wait.Within(s, patience, func(ctx context.Context) error {
		args := append(strings.Fields(command), "--kubeconfig", s.Lab.Kubeconfig())
		out, err := s.Lab.Command(ctx, lab.CP, filepath.Join(s.Root, "bin", "heraldctl"), args...).CombinedOutput()
		if (err == nil) != succeeds || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), text) {
			return fmt.Errorf("heraldctl %s (%v) does not say %q:\n%s", command, err, text, out)
		}
		return nil
	})
}

func TestOneNodeWithoutAFreeAddress(t *testing.T) {
	s := newSite(t, 1)
	s.has("testapp", "n1")
	s.answers("n1")
	s.says("status", true, "")
	s.says("pools -o wide", true, "Available those of nodes")
	s.says("explain testapp", true, "node n1 has the address")
	s.says("test testapp", true, "not checked: announced from here")
	s.says("announcements", true, "192.0.2.11 default/testapp n1 Owner")

	second := app.Service{Name: "second", Type: "LoadBalancer", IPFamilyPolicy: "SingleStack"}
	s.must(s.Lab.Apply(t.Context(), second.Manifest()))
	s.says("explain second", false, "80/TCP on the addresses of nodes is held by Service default/testapp")
	s.has("second")

	var sshd *net.TCPListener
	s.must(s.Lab.InNet("n1", func() (err error) {
		sshd, err = net.ListenTCP("tcp", &net.TCPAddr{Port: 22})
		return err
	}))
	defer sshd.Close()
	s.must(s.Lab.Apply(t.Context(), []byte(`---
{apiVersion: v1, kind: Service, metadata: {name: git, namespace: default},
 spec: {type: LoadBalancer, selector: {app: testapp}, ports: [{port: 22, targetPort: 8080}]}}`)))
	s.says("explain git", false, "22/TCP on the addresses of nodes belongs to SSH")
	s.has("git")
	client, err := s.Lab.Dialer("client")(t.Context(), "tcp", netip.AddrPortFrom(s.Lab.Host("n1").IPv4, 22).String())
	s.must(err)
	defer client.Close()
	s.must(sshd.SetDeadline(time.Now().Add(10 * time.Second)))
	session, err := sshd.Accept()
	s.must(err)
	session.Close()

	t.Log("the node gets the interface of kube-proxy in IPVS mode")
	s.must(s.Lab.Command(t.Context(), "n1", "ip", "link", "add", "kube-ipvs0", "type", "bridge").Run())
	s.says("status", false, "The service proxy of node n1 uses IPVS")
	s.says("explain testapp", false, "ProxyUsesIPVS")
}

func TestDeadAndDrainedNodesLeaveTheStatus(t *testing.T) {
	for name, leads := range map[string]bool{"with the leading controller": true, "without it": false} {
		t.Run(name, func(t *testing.T) {
			const limit = 3 * time.Second
			s := newSite(t, 3)
			nodes := s.Lab.Nodes()
			s.has("testapp", nodes...)
			for _, node := range nodes {
				s.answers(node)
			}
			s.says("status", true, "")

			s.says("simulate --drain n1", false, "192.0.2.11 of default/testapp would no longer be announced")
			s.kubectl("annotate node n1 heraldlb.io/drain=true")
			s.has("testapp", "n2", "n3")
			s.kubectl("annotate node n1 heraldlb.io/drain-")
			s.has("testapp", nodes...)

			leading := s.nodeOfLeader()
			i := slices.IndexFunc(nodes, func(n string) bool { return (n == leading) == leads })
			start := time.Now()
			s.must(s.Lab.Kill(t.Context(), nodes[i]))
			s.has("testapp", slices.Concat(nodes[:i], nodes[i+1:])...)
			took := time.Since(start)
			if t.Logf("%s left the status %v after its death", nodes[i], took); took > limit {
				t.Errorf("want at most %v", limit)
			}
		})
	}
}

func TestPolicyLocalWithFewerPodsThanNodes(t *testing.T) {
	s := newSite(t, 3)
	runOn := func(node string, pods int) {
		d := app.Deployment{Name: "few", Replicas: pods, NodeSelector: map[string]string{"kubernetes.io/hostname": node}}
		s.must(s.Lab.Apply(t.Context(), d.Manifest()))
	}
	runOn("n2", 1)
	s.kubectl("delete service testapp")
	local := app.Service{Selects: "few", Type: "LoadBalancer", IPFamilyPolicy: "SingleStack", ExternalTrafficPolicy: "Local"}
	s.must(s.Lab.Apply(t.Context(), local.Manifest()))
	s.has("few", "n2")
	s.answers("n2")
	s.says("simulate --without n1", true, "unchanged: 1; moved: 0; lost: 0; newly announced: 0")
	s.says("simulate --without n2", false, "unchanged: 0; moved: 0; lost: 1; newly announced: 0")

	t.Log("other nodes try the address, also while a firewall drops their packets")
	s.says("test few", true, "192.0.2.12:80 n1,n3 reached")
	const firewall = `add table ip firewall; add chain ip firewall in { type filter hook prerouting priority -300; }
		add rule ip firewall in tcp dport { 80, 7000 } drop`
	s.must(s.Lab.Command(t.Context(), "n2", "nft", firewall).Run())
	s.says("test few", false, "does not answer")
	s.says("status", false, "192.0.2.12 does not answer")
	s.says("events", true, "NotReachable")
	s.must(s.Lab.Command(t.Context(), "n2", "nft", "delete table ip firewall").Run())

	t.Log("a frozen speaker is not a dead node")
	s.must(s.Lab.Freeze(t.Context(), "n3/speaker"))
	runOn("n3", 1)
	s.has("few", "n3")
	s.answers("n3")
	s.must(s.Lab.Thaw(t.Context(), "n3/speaker"))

	runOn("n3", 0)
	s.says("status", false, "1 of 1 Service is unreachable")
	s.has("few", "n3")
}

func (s site) kubectl(command string) {
	s.Helper()
	_, err := s.Lab.Kubectl(s.Context(), strings.Fields(command)...)
	s.must(err)
}

// nodeOfLeader returns the node on which the leading controller runs.
func (s site) nodeOfLeader() string {
	s.Helper()
	lease, err := s.Kube.CoordinationV1().Leases("herald-system").Get(s.Context(), "herald-controller", metav1.GetOptions{})
	s.must(err)
	name := leader.ParseIdentity(*lease.Spec.HolderIdentity).Host
	pod, err := s.Kube.CoreV1().Pods("herald-system").Get(s.Context(), name, metav1.GetOptions{})
	s.must(err)
	return pod.Spec.NodeName
}
