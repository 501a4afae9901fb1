package e2etest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

// heraldctlFunc runs heraldctl on the control plane's host, and returns its output and exit code.
type heraldctlFunc func(t *testing.T, args ...string) (out string, code int)

// buildHeraldctl builds heraldctl once for all tests, and returns its path.
var buildHeraldctl = sync.OnceValues(func() (string, error) { return suite.Program(context.Background(), "./heraldctl") })

// heraldctl returns a function that runs heraldctl.
func heraldctl(t *testing.T) heraldctlFunc {
	t.Helper()
	return heraldctlOn(t, cluster)
}

// heraldctlOn is like heraldctl, for a test with a lab of its own.
func heraldctlOn(t *testing.T, l *lab.Lab) heraldctlFunc {
	t.Helper()
	program, err := buildHeraldctl()
	if err != nil {
		t.Fatal(err)
	}
	return func(t *testing.T, args ...string) (out string, code int) {
		t.Helper()
		cmd := l.Command(t.Context(), lab.CP, program, append([]string{"--kubeconfig", l.Kubeconfig()}, args...)...)
		output, err := cmd.CombinedOutput()
		var failed *exec.ExitError
		if err != nil && !errors.As(err, &failed) {
			t.Fatalf("%v: %v", cmd, err)
		}
		return string(output), cmd.ProcessState.ExitCode()
	}
}

// expect runs a command until it ends with an exit code and its output contains all parts. It repeats the command because
// heraldctl reads reports that are up to a second old. Without parts, it runs the command once and ignores the exit code.
func (c heraldctlFunc) expect(t *testing.T, code int, args string, parts ...string) {
	t.Helper()
	within(t, 15*time.Second, func(context.Context) error {
		out, got := c(t, strings.Fields(args)...)
		for _, part := range parts {
			if got != code || !strings.Contains(out, part) {
				return fmt.Errorf("heraldctl %s: exit %d, want %d and %q:\n%s", args, got, code, part, out)
			}
		}
		return nil
	})
}

// heraldctl reports and changes what clients on the cluster's network see.
func TestHeraldctl(t *testing.T) {
	needsContainers(t, "permissions")
	ctl := heraldctl(t)
	addrs := serviceOn(t, "web", 90, "n1")

	t.Run("a healthy cluster", func(t *testing.T) {
		ctl.expect(t, 0, "announcements --service web --node n1", addrs[0].String(), addrs[1].String(), "Owner")
		ctl.expect(t, 0, "explain service web", "n1: is the selected owner", "node n1 has announced it by ARP or NDP on eth0", "n1: its service proxy is healthy", "No problems found.")
		ctl.expect(t, 0, "speakers", "n1", "n2", "n3", "Ready")
		ctl.expect(t, 0, "pools", "web", "100%")
		ctl.expect(t, 0, "events --for service/default/web", "AddressAnnounced")
		ctl.expect(t, 0, "doctor", "ok       Herald has the permissions that it needs", "ok       speakers reach each other and are ready")
	})
	t.Run("a simulated drain matches the real one", func(t *testing.T) {
		t.Cleanup(func() { patchNode(t, "n1", `{"metadata":{"annotations":{"heraldlb.io/drain":null}}}`) })
		out, code := ctl(t, "simulate", "--drain", "n1", "-o", "json")
		var sim struct {
			Moves []struct{ Address, From, To string }
		}
		if err := json.Unmarshal([]byte(out), &sim); err != nil || code != 0 {
			t.Fatalf("exit %d, %v: %s", code, err, out)
		}
		ctl.expect(t, 0, "drain n1 --wait", "no longer announces any address")
		// The new owner depends on which node claims an address first, so only the move itself is compared.
		for i, node := range owners(t, addrs) {
			simulated := slices.ContainsFunc(sim.Moves, func(m struct{ Address, From, To string }) bool {
				return m.Address == addrs[i].String() && m.From == "n1" && m.To != "n1"
			})
			if !simulated || node == "n1" {
				t.Errorf("%s announces %s, and the simulated moves are %+v", node, addrs[i], sim.Moves)
			}
		}
		ctl.expect(t, 0, "drain n1 --undo", "can announce addresses again")
	})
	t.Run("move changes the owner of addresses without failed connections", func(t *testing.T) {
		moved := serviceOn(t, "moved", 94, "n1")
		tr := startTraffic(t, moved, 0)
		ctl.expect(t, 0, fmt.Sprintf("move %s %s --to n2", moved[0], moved[1]), moved[0].String()+" moved from node n1 to n2", moved[1].String()+" moved from node n1 to n2")
		tr.waitForConnections(t, 50)
		to := checkMoved(t, tr.stopAndCheck(t), "n1")
		if !slices.Equal(to, []string{"n2", "n2"}) {
			t.Errorf("the new owners are %v, want n2", to)
		}
		checkMoveEvents(t, "moved", moved, "n1", to, "Requested")
		n, err := kube.CoreV1().Nodes().Get(t.Context(), "n2", metav1.GetOptions{})
		if err != nil || n.Annotations["heraldlb.io/move"] != "" {
			t.Errorf("node n2 still has the annotation heraldlb.io/move: %v, %v", n.Annotations, err)
		}
		ctl.expect(t, 1, "move 192.0.2.3 --to n2", "no Service has 192.0.2.3")
	})
	t.Run("a Service that requests an unknown pool", func(t *testing.T) {
		svc := loadBalancer("pending", withAnnotation("heraldlb.io/address-pool", "nowhere"))
		createService(t, svc)
		ctl.expect(t, 3, "explain service pending", "PoolNotFound", "-> create the pool, or request another one")
		ctl.expect(t, 3, "status", "Service/default/pending  PoolNotFound")
	})
	t.Run("a Service without pods", func(t *testing.T) {
		svc := loadBalancer("idle", func(s *corev1.Service) { s.Spec.Selector = map[string]string{"app": "nobody"} })
		createService(t, svc)
		waitForAddresses(t, "idle")
		ctl.expect(t, 3, "explain service idle", "failed   Endpoints", "NoEndpoint", "-> check spec.selector")
		ctl.expect(t, 3, "status", "Service/default/idle  NoEndpoints")
	})
	t.Run("a user without permissions", func(t *testing.T) {
		ctl.expect(t, 1, "pools --as nobody", "permission denied", "request a ClusterRole that grants it")
	})
	t.Run("a support bundle contains logs and no secrets", func(t *testing.T) {
		secret, err := kube.CoreV1().Secrets(install.Namespace).Get(t.Context(), "herald-gossip", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "bundle.tar.gz")
		ctl.expect(t, 0, "support-bundle -f "+path, "files")
		files := readArchive(t, path)
		for name, data := range files {
			if bytes.Contains(data, secret.Data["key"]) {
				t.Errorf("%s contains the gossip key", name)
			}
		}
		for _, want := range []string{"controller", "speaker"} {
			if !slices.ContainsFunc(slices.Collect(maps.Keys(files)), func(n string) bool { return strings.HasSuffix(n, "."+want+".log") }) {
				t.Errorf("the bundle has no log of a %s: %v", want, slices.Collect(maps.Keys(files)))
			}
		}
	})
}

// readArchive returns the files in a .tar.gz.
func readArchive(t *testing.T, path string) map[string][]byte {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][]byte{}
	for archive := tar.NewReader(zip); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err == nil {
			out[h.Name], err = io.ReadAll(archive)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
