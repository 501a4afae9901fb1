package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// reader runs commands of the documentation, in a checkout after make build.
type reader struct{ path string }

func newReader(t *testing.T) reader {
	t.Helper()
	heraldctl, err := buildHeraldctl()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, program := range map[string]string{"heraldctl": heraldctl, "helm": helm(t), "kubectl": cluster.KubectlCommand(t.Context()).Args[1]} {
		if err := os.Symlink(program, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return reader{dir + ":" + os.Getenv("PATH")}
}

// follow runs the code block of a page that contains a text. Package static tests that a call exists for each block that claims it.
func (r reader) follow(s *transcript, name, part string) {
	s.t.Helper()
	r.followOn(s, lab.CP, name, part)
}

func (r reader) followOn(s *transcript, host, name, part string) {
	s.t.Helper()
	r.run(s, host, block(s.t, name, part).Text)
}

func (r reader) run(s *transcript, host, script string) {
	s.t.Helper()
	s.say("on %s:\n%s", host, script)
	cmd := cluster.Command(s.t.Context(), host, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = root
	cmd.Env = append(cmd.Env, "PATH="+r.path, "HOME="+s.t.TempDir(), "KUBECONFIG="+cluster.Kubeconfig())
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
}

// block returns the first block of commands or YAML that contains a text, on a page in docs.
func block(t *testing.T, name, part string) page.Block {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	p, err := page.Parse(name, string(text))
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(p.Blocks, func(b page.Block) bool { return b.Language != "text" && strings.Contains(b.Text, part) })
	if i < 0 {
		t.Fatalf("%s has no command or manifest with %q", name, part)
	}
	return p.Blocks[i]
}

// From the manifest to the chart, to a new commit, and away, with the commands of the documentation.
func TestHeraldIsInstalledTakenOverUpgradedAndUninstalledAsThePagesSay(t *testing.T) {
	releases(t)
	r, u := newReader(t), newUser(t, false)
	s := u.transcript
	r.follow(s, "install.md", "kubectl apply --server-side -f manifests/herald.yaml")
	s.firstService()
	key, addrs := gossipKey(t), s.addresses("web")
	u.types(block(t, "install.md", "--take-ownership").Text)
	u.runsTheClone()
	s.still(key, addrs)

	u.types(newCommit)
	u.types(block(t, "upgrade.md", "make push").Text)
	u.runsTheClone()
	r.follow(s, "upgrade.md", "helm rollback")
	u.types("git checkout --quiet HEAD~ && make heraldctl")
	u.runsTheClone()

	r.follow(s, "uninstall.md", "helm uninstall")
	if now := s.addresses("web"); len(now) != len(addrs) {
		t.Errorf("without cleanup, the Service shows %v, and the page says that it shows its addresses", now)
	}
	r.follow(s, "uninstall.md", "kubectl delete crd")
	r.follow(s, "uninstall.md", "heraldctl cleanup")
	if shown := externalAddresses(t); len(shown) > 0 {
		t.Errorf("after cleanup, Services show %v", shown)
	}
	without(t)
	u.isRefused("kubectl get namespace herald-images", "NotFound")
	u.types(block(t, "install.md", "kubectl create namespace").Text)
	wait.Within(s.t, patience, func(ctx context.Context) error { return install.Ready(ctx, kube, nodes) })
}

// externalAddresses returns those that Services of type LoadBalancer show.
func externalAddresses(t *testing.T) (out []string) {
	t.Helper()
	list, err := kube.CoreV1().Services("").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, svc := range list.Items {
		for _, in := range svc.Status.LoadBalancer.Ingress {
			out = append(out, in.IP)
		}
	}
	return out
}

func TestSteeringLeavesNothingOnNodes(t *testing.T) {
	without(t)
	t.Cleanup(func() {
		begin(t).kubectl("delete", "--ignore-not-found", "-f", defaultManifest())
		without(t)
	})
	r, s := newReader(t), begin(t)
	install := func() {
		t.Helper()
		s.kubectl("apply", "--server-side", "-f", defaultManifest())
		s.configure()
		service := filepath.Join(t.TempDir(), "web.yaml")
		web := app.Service{Name: "web", Selects: "testapp", Type: "LoadBalancer", Annotations: map[string]string{"heraldlb.io/address-pool": "lan"}}
		if err := os.WriteFile(service, web.Manifest(), 0o644); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { begin(t).kubectl("delete", "--ignore-not-found", "--wait", "-f", service) })
		s.kubectl("apply", "-f", service)
		s.addresses("web")
		wait.Within(s.t, patience, func(ctx context.Context) error {
			all, err := heraldTables(ctx)
			if err == nil && strings.Count(all, "\n") < 3*len(cluster.Nodes()) {
				err = fmt.Errorf("steering has only the tables %q", all)
			}
			return err
		})
	}
	gone := func(ctx context.Context) error {
		all, err := heraldTables(ctx)
		if err == nil && all != "" {
			err = errors.New("nodes have the tables " + all)
		}
		return err
	}

	install()
	r.follow(s, "uninstall.md", "kubectl delete crd")
	wait.Within(s.t, patience, func(ctx context.Context) error {
		if shown := externalAddresses(t); len(shown) > 0 {
			return fmt.Errorf("Services show %v", shown)
		}
		return gone(ctx)
	})
	r.follow(s, "uninstall.md", "heraldctl cleanup")
	without(t)

	install()
	r.follow(s, "uninstall.md", "heraldctl cleanup")
	wait.Within(s.t, patience, gone)
	for _, n := range cluster.Nodes() { // a container that was killed leaves its tables
		if out, err := cluster.Command(t.Context(), n, "nft", "add table ip herald; add table netdev herald-return").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		r.followOn(s, n, "uninstall.md", "nft ")
	}
	if err := gone(t.Context()); err != nil {
		t.Error(err)
	}
	if shown := externalAddresses(t); len(shown) > 0 {
		t.Errorf("after cleanup, Services show %v", shown)
	}
}

// An earlier build's CRDs merge lists that this build's replace as a whole, so that kubectl apply no longer removes entries.
func TestRangesAreRemovedAfterTheWayBack(t *testing.T) {
	const commit = "dba37c97430f0a02268153e22ffd14a5a279654e"
	earlier := build(t, commit)
	without(t)
	t.Cleanup(func() {
		begin(t).kubectl("delete", "--ignore-not-found", "-f", defaultManifest())
		without(t)
	})
	s := begin(t)
	write := func(verb []string, ranges string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "pool.yaml")
		text := "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: probe}\nspec: {addresses: [" + ranges + "], autoAssign: false}\n"
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		s.kubectl(append(verb, "-f", file)...)
	}
	has := func(want string) {
		t.Helper()
		out, err := cluster.Kubectl(t.Context(), "get", "ipaddresspools.heraldlb.io", "probe", "-o", "jsonpath={.spec.addresses[*]}")
		if err != nil || string(out) != want {
			t.Errorf("the pool has %s, %v; want %s", out, err, want)
		}
	}
	apply := []string{"apply", "--server-side"}
	s.kubectl("apply", "--server-side", "-f", defaultManifest())
	write(apply, "198.51.100.0/28")
	write(apply, "198.51.100.16/28")
	s.kubectl("apply", "--server-side", "--force-conflicts", "-f", earlier.Manifest)
	write([]string{"replace"}, "198.51.100.32/28") // as docs/upgrade.md says
	has("198.51.100.32/28")
	write([]string{"replace"}, "198.51.100.48/28")
	has("198.51.100.48/28")
	s.kubectl("apply", "--server-side", "--force-conflicts", "-f", defaultManifest())
	write(append(apply, "--force-conflicts"), "198.51.100.64/28")
	has("198.51.100.64/28")
}
