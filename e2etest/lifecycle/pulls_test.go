package lifecycle

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/client-go/util/cert"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/registrytest"
)

// writeOn writes a file on some nodes, and returns a function that removes it. It is also removed after the test.
func (s *transcript) writeOn(nodes []string, file, text string) (remove func()) {
	s.t.Helper()
	script := func(script string) func(context.Context, string) error {
		return func(ctx context.Context, node string) error {
			return cluster.Command(context.WithoutCancel(ctx), node, "sh", "-c", script, "sh", file, text).Run()
		}
	}
	remove = func() { s.onEach(nodes, script(`rm -f "$1"`)) }
	s.t.Cleanup(remove)
	s.onEach(nodes, script(`mkdir -p "$(dirname "$1")" && echo "$2" >"$1"`))
	return remove
}

// listenOn listens on a host of the lab, at most until the test ends.
func listenOn(t *testing.T, host, address string) (l net.Listener) {
	t.Helper()
	err := cluster.InNet(host, func() (err error) {
		l, err = net.Listen("tcp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// configuresContainerd runs a command that nodes refuse, writes the file that it prints, and runs it again.
func (u *user) configuresContainerd(makeInstall, reason string) (refusal string) {
	u.t.Helper()
	refusal, err := u.tries(makeInstall)
	_, failure, _ := strings.Cut(refusal, "error:")
	setting := regexp.MustCompile(`containerd: write (\S+).*\n(.*\n.*)`).FindStringSubmatch(failure)
	if err == nil || !strings.Contains(failure, reason) || setting == nil {
		u.t.Fatalf("it ended with %v, want %q and a setting of containerd", err, reason)
	}
	u.writeOn(cluster.Nodes(), setting[1], setting[2])
	u.types(makeInstall)
	return refusal
}

// The registry is not on the loopback interface, where containerd would accept it as it is.
func TestNodesPullFromARegistryWithTheSettingsThatMakeInstallPrints(t *testing.T) {
	removeHeraldAtTheEnd(t)
	u := newUser(t, true)
	u.types("make heraldctl installer") // the hosts of a lab cannot download modules
	address := cluster.Host(lab.CP).IPv4.String()
	certificates, key, err := cert.GenerateSelfSignedCertKey(address, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(certificates, key)
	if err != nil {
		t.Fatal(err)
	}
	trusted := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(trusted, certificates, 0o644); err != nil {
		t.Fatal(err)
	}
	u.registry.Serve(listenOn(t, lab.CP, address+":5000"))
	u.registry.Serve(tls.NewListener(listenOn(t, lab.CP, address+":5001"), &tls.Config{Certificates: []tls.Certificate{pair}}))
	u.host = lab.CP
	u.env = append(u.env, "KUBECONFIG="+cluster.Kubeconfig(), "SSL_CERT_FILE="+trusted,
		"REGISTRY_USER="+registrytest.User, "REGISTRY_PASSWORD="+registrytest.Password)

	out := u.configuresContainerd("make install PLAIN_HTTP=1 REGISTRY="+address+":5000/herald", "refuses a registry without TLS")
	if early, _, _ := strings.Cut(out, "building the images"); !strings.Contains(early, "hosts.toml") {
		t.Error("it did not say before the build what nodes need")
	}
	u.writeOn(cluster.Nodes(), "/etc/ssl/registry-ca.crt", string(certificates))
	u.configuresContainerd("make install REGISTRY="+address+":5001/herald", "does not trust the registry's certificate")
}

func TestMakeInstallNamesWhatStopsTheRegistryOfANodeBeforeItBuilds(t *testing.T) {
	removeHeraldAtTheEnd(t)
	u := newUser(t, false)
	stopsEarly := func(script, want string) {
		t.Helper()
		if out, err := u.tries(script); err == nil || !regexp.MustCompile(want).MatchString(out) || strings.Contains(out, "building the images") {
			t.Errorf("%s ended with %v, want an error with %q before the build", script, err, want)
		}
	}
	stranger := listenOn(t, "n3", "127.0.0.1:7486")
	stopsEarly("make install", "(?s)node n3: .*Its ports must be free")
	stranger.Close()

	remove := u.writeOn([]string{"n2"}, "/etc/containerd/certs.d/localhost:7485/hosts.toml", `server = "https://localhost:7485"`) // as CRI-O
	stopsEarly("make install", `node n2 \(containerd .*\): it refuses a registry without TLS`)
	remove()

	stopsEarly("make install REGISTRY_IMAGE=localhost/missing:1", "a copy that they reach in REGISTRY_IMAGE=")

	// A terminal sends Ctrl-C to the whole group of processes.
	out := u.types(`set -m; : >log; make install REGISTRY_IMAGE=docker.io/library/registry:3 >log 2>&1 &
		until grep -q ^pushing log; do kill -0 $!; sleep 0.02; done
		kill -INT -- -$!; wait $! || cat log`)
	if !strings.Contains(out, "interrupted: run the same command again") || strings.Contains(out, "error:") {
		t.Error("it did not report Ctrl-C as such")
	}
	u.types("make install")
	u.runsTheClone()
}
