package kubeadm

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// The nodes of the cluster. A worker joins each time that one of the control plane nodes is dead.
var (
	controlPlane = []string{"n1", "n2", "n3"}
	workers      = []string{"n4", "n5", "n6"}
)

// address is the API servers' common address on the page.
const address = "192.0.2.10"

// failoverLimit is how long new connections to the common address may fail after the death of a node.
const failoverLimit = time.Second

func TestMain(m *testing.M) {
	lab.Main()
	flag.Parse()
	os.Exit(m.Run())
}

// cluster is the cluster that kubeadm creates.
type cluster struct {
	*testing.T
	*lab.Lab
	root    string // of the checkout
	dir     string // for files; the nodes see it too
	kubectl string
}

func TestControlPlane(t *testing.T) {
	if testing.Short() || os.Getuid() != 0 {
		t.Skip("runs a cluster in namespaces, which needs root and no -short")
	}
	c := start(t)
	joinControlPlane, joinWorker := c.initialize()
	for _, n := range controlPlane[1:] {
		c.run(n, joinControlPlane)
		c.copyManifest(n)
	}
	for i, n := range controlPlane {
		c.dies(n, func() { c.run(workers[i], joinWorker) })
	}
	c.installHerald()
}

// start builds all programs and starts nodes without a cluster.
func start(t *testing.T) *cluster {
	t.Helper()
	ctx := t.Context()
	root, err := install.Root()
	if err != nil {
		t.Fatal(err)
	}
	if err := parts.Install(ctx, func(s string) { t.Log(s) }, []parts.SystemProgram{parts.IPTables}); err != nil {
		t.Fatal(err)
	}
	p, version, err := build(ctx, func(s string) { t.Log(s) })
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{T: t, root: root, dir: t.TempDir(), kubectl: p.kubectl}
	images, err := install.Images(root)
	if err != nil {
		t.Fatal(err)
	}
	archives, err := p.writeImages(ctx, c.dir, version)
	if err != nil {
		t.Fatal(err)
	}
	heraldctl := exec.CommandContext(ctx, "go", "build", "-o", c.file("heraldctl"), "./heraldctl")
	heraldctl.Dir = root
	if out, err := heraldctl.CombinedOutput(); err != nil {
		t.Fatalf("build heraldctl: %v: %s", err, out)
	}
	// The commands of the page need these flags in a lab: it has no Internet, and nodes share the machine's kernel.
	c.write("kubeadm", 0o755, fmt.Sprintf(`#!/bin/sh
verb=$1
shift
[ "$verb" = init ] && set -- --kubernetes-version=%s "$@"
exec %s "$verb" --ignore-preflight-errors=all --patches=%s "$@"
`, version, p.kubeadm, lab.KubeadmPatches))
	c.Lab, err = lab.Up(ctx, lab.Options{Name: install.LabName("kubeadm"), Nodes: len(controlPlane) + len(workers), Kubeadm: true, Owned: true,
		Images: append(images, archives...), Out: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Down(context.WithoutCancel(ctx)) })
	return c
}

func (c *cluster) file(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) write(name string, mode os.FileMode, text string) {
	c.Helper()
	if err := os.WriteFile(c.file(name), []byte(text), mode); err != nil {
		c.Fatal(err)
	}
}

// run runs a script on a node and returns its output. The script finds the programs of the page.
func (c *cluster) run(node, script string) string {
	c.Helper()
	c.Logf("%s: %s", node, script)
	began := time.Now()
	cmd := c.Command(c.Context(), node, "sh", "-e", "-c", script)
	cmd.Env = append(cmd.Env, "PATH="+c.dir+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.Fatalf("%s: %v: %s", node, err, out)
	}
	c.Logf("%s: done in %v", node, time.Since(began).Round(time.Second))
	return string(out)
}

var joins = regexp.MustCompile(`(?m)^ *kubeadm join (?:.*\\\n)*.*$`)

// initialize runs the commands of the page on the first node. It returns the commands that kubeadm prints for further nodes.
func (c *cluster) initialize() (joinControlPlane, joinWorker string) {
	c.Helper()
	pages, err := page.All(c.root)
	if err != nil {
		c.Fatal(err)
	}
	for _, p := range pages {
		for _, b := range p.Blocks {
			if p.Path != "docs/control-plane.md" || !strings.Contains(b.Text, "kubeadm init") {
				continue
			}
			printed := joins.FindAllString(c.run(controlPlane[0], b.Text), -1)
			if len(printed) != 2 {
				c.Fatalf("kubeadm printed %d commands for further nodes, want 2: %q", len(printed), printed)
			}
			c.write("admin.conf", 0o600, c.run(controlPlane[0], "cat /etc/kubernetes/admin.conf"))
			c.configureProxy()
			return printed[0], printed[1]
		}
	}
	c.Fatal("docs/control-plane.md has no block with kubeadm init")
	return "", ""
}

// configureProxy stops kube-proxy from changing the limits of the machine's connection tracking.
func (c *cluster) configureProxy() {
	c.Helper()
	config := c.ctl("-n", "kube-system", "get", "configmap", "kube-proxy", "-o", "yaml")
	c.write("kube-proxy.yaml", 0o600, strings.NewReplacer("maxPerCore: null", "maxPerCore: 0", " min: null", " min: 0").Replace(config))
	c.ctl("replace", "-f", c.file("kube-proxy.yaml"))
	c.ctl("-n", "kube-system", "delete", "pods", "-l", "k8s-app=kube-proxy")
}

// copyManifest copies the static pod of the first node to another one, as the page says.
func (c *cluster) copyManifest(node string) {
	c.Helper()
	const manifest = "/etc/kubernetes/manifests/herald-control-plane.yaml"
	c.write("manifest", 0o600, c.run(controlPlane[0], "cat "+manifest))
	c.run(node, "cp "+c.file("manifest")+" "+manifest)
}

// kubectlCommand returns a command that uses the API servers' common address.
func (c *cluster) kubectlCommand(ctx context.Context, args ...string) *exec.Cmd {
	return c.Command(ctx, lab.Client, c.kubectl, append([]string{"--kubeconfig=" + c.file("admin.conf")}, args...)...)
}

// ctl runs kubectl until it succeeds, and returns its output.
func (c *cluster) ctl(args ...string) (out string) {
	c.Helper()
	wait.Within(c, patience, func(ctx context.Context) error {
		cmd := c.kubectlCommand(ctx, args...)
		text, err := cmd.CombinedOutput()
		if out = string(text); err != nil {
			err = fmt.Errorf("kubectl %v: %w: %s", args, err, text)
		}
		return err
	})
	return out
}

// patience limits each wait.
const patience = 3 * time.Minute

// watch is a running `kubectl get --watch`.
type watch struct {
	file  string // its output
	ended chan struct{}
}

func (c *cluster) watch(name string) watch {
	c.Helper()
	w := watch{c.file(name), make(chan struct{})}
	out, err := os.Create(w.file)
	if err != nil {
		c.Fatal(err)
	}
	defer out.Close()
	cmd := c.kubectlCommand(c.Context(), "get", "configmaps", "--watch")
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		c.Fatal(err)
	}
	go func() {
		cmd.Wait()
		close(w.ended)
	}()
	wait.Within(c, patience, func(context.Context) error { return w.shows("kube-root-ca.crt") })
	return w
}

func (w watch) shows(name string) error {
	text, err := os.ReadFile(w.file)
	if err == nil && !strings.Contains(string(text), name) {
		err = fmt.Errorf("the watch does not show %s: %s", name, text)
	}
	return err
}

// dies switches off a control plane node while another node joins the cluster, and starts it again. Watches that the other
// nodes serve go on. Those of the dead node end, so that clients can start new ones.
func (c *cluster) dies(node string, join func()) {
	c.Helper()
	var watches []watch
	for i := range 8 {
		watches = append(watches, c.watch(fmt.Sprintf("watch-%s-%d", node, i)))
	}
	handshake := func(raw net.Conn) (app.Answer, error) {
		return app.Answer{}, tls.Client(raw, &tls.Config{InsecureSkipVerify: true}).Handshake()
	}
	connections := probe.Connect(c.Context(), probe.ConnectConfig{Dial: c.Dialer(lab.Client), Address: net.JoinHostPort(address, "6443"), Exchange: handshake, Interval: 20 * time.Millisecond})
	defer connections.Stop()
	killed := make(chan error, 1)
	go func() { killed <- c.Kill(c.Context(), node) }()
	join()
	select {
	case err := <-killed:
		if err != nil {
			c.Fatal(err)
		}
	default:
		c.Fatalf("a node joined before %s was switched off", node)
	}
	report := connections.Stop()
	failed := report.FailureWindow().Length()
	if limit := failoverLimit + 10*report.Pause; failed > limit { // a busy machine delays the speakers too
		c.Errorf("%s was dead: new connections to the API servers failed for %v, want at most %v", node, failed, limit)
	}
	created := "created-without-" + node
	c.ctl("create", "configmap", created)
	alive := 0
	for _, w := range watches {
		wait.Within(c, patience, func(context.Context) error {
			select {
			case <-w.ended:
				return nil
			default:
				return w.shows(created)
			}
		})
		if w.shows(created) == nil {
			alive++
		}
	}
	c.Logf("%s was dead: new connections to the API servers failed for %v, and %d of %d watches went on", node, failed.Round(time.Millisecond), alive, len(watches))
	if alive == 0 {
		c.Errorf("%s was dead: no watch went on, although two other nodes serve", node)
	}
	if err := c.Start(c.Context(), node); err != nil {
		c.Fatal(err)
	}
	wait.Within(c, patience, func(ctx context.Context) error {
		out, err := c.kubectlCommand(ctx, "get", "--raw=/readyz", fmt.Sprintf("--server=https://%s:6443", c.Host(node).IPv4)).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("API server of %s: %w: %s", node, err, out)
		}
		return err
	})
}

// installHerald installs Herald in the cluster and tests the first Service.
func (c *cluster) installHerald() {
	c.Helper()
	c.ctl("apply", "--server-side", "-f", filepath.Join(c.root, "manifests", "herald.yaml"))
	c.ctl("-n", install.Namespace, "rollout", "status", "daemonset/"+install.Speaker, "--timeout=2m")
	c.ctl("-n", install.Namespace, "rollout", "status", "deployment/"+install.Controller, "--timeout=2m")
	c.ctl("apply", "-f", filepath.Join(c.root, "config", "samples", "pool.yaml"))
	c.write("app.yaml", 0o600, string(app.Deployment{Replicas: len(workers)}.Manifest())+"\n---\n"+
		string(app.Service{Name: "web", Selects: "testapp", Type: "LoadBalancer"}.Manifest()))
	c.ctl("apply", "-f", c.file("app.yaml"))
	wait.Within(c, patience, func(ctx context.Context) error {
		given := strings.TrimSpace(c.ctl("get", "service", "web", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"))
		a, err := netip.ParseAddr(given)
		if err != nil {
			return errors.New("the Service has no address yet")
		}
		requests := probe.Connect(ctx, probe.ConnectConfig{Dial: c.Dialer(lab.Client), Address: netip.AddrPortFrom(a, 80).String()})
		defer requests.Stop()
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		return requests.Wait(ctx, 10)
	})
}
