package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/registrytest"
	"heraldlb.io/herald/e2etest/wait"
)

// exampleRegistry is the host of the registry in the documentation.
const exampleRegistry = "registry.example.com"

// user is a person with a fresh clone of the checkout, a kubeconfig, and a login for a registry.
type user struct {
	*transcript
	dir      string
	registry *registrytest.Registry
	env      []string
}

// newUser starts a registry that this machine and each node have on their loopback interfaces.
func newUser(t *testing.T, public bool) *user {
	t.Helper()
	u := &user{transcript: begin(t), dir: t.TempDir(), registry: registrytest.Start(t, public)}
	for _, node := range cluster.Nodes() {
		err := cluster.InNet(node, func() error {
			listener, err := net.Listen("tcp", u.registry.Host)
			if err == nil {
				u.registry.Serve(listener)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	helm := t.TempDir()
	u.env = append(os.Environ(), "PATH="+newReader(t).path, "KUBECONFIG="+cluster.LocalKubeconfig(), "KUBECACHEDIR="+t.TempDir(),
		"DOCKER_CONFIG="+u.registry.LogIn(t, registrytest.Password), "REGISTRY_USER=", "PULL_SECRET=", "MAKEFLAGS=", "MAKELEVEL=",
		"HELM_CONFIG_HOME="+helm, "HELM_CACHE_HOME="+helm, "HELM_DATA_HOME="+helm, "GIT_CONFIG_GLOBAL="+os.DevNull)
	u.types("git -c safe.directory='*' clone --quiet " + root + " . && git config user.name user && git config user.email user@example.com")
	return u
}

// tries runs a script on this machine, with the user's registry in place of the example.
func (u *user) tries(script string) (string, error) {
	u.t.Helper()
	script = strings.ReplaceAll(script, exampleRegistry, u.registry.Host)
	u.say("$ %s", script)
	cmd := exec.CommandContext(u.t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = u.dir, u.env
	out, err := cmd.CombinedOutput()
	u.say("%s", out)
	return string(out), err
}

// types runs a script that must succeed.
func (u *user) types(script string) string {
	u.t.Helper()
	out, err := u.tries(script)
	if err != nil {
		u.t.Fatal(err)
	}
	return strings.TrimSpace(out)
}

// isRefused runs a script that must fail within a minute, and print a text.
func (u *user) isRefused(script, want string) {
	u.t.Helper()
	start := time.Now()
	out, err := u.tries(script)
	if took := time.Since(start); err == nil || !strings.Contains(out, want) || took > time.Minute {
		u.t.Errorf("%s ended after %v with %v, want an error with %q within a minute", script, took, err, want)
	}
}

// runs waits until a heraldctl, the leading controller and all speakers report a version.
func (u *user) runs(heraldctl, version string) {
	u.t.Helper()
	wait.Within(u.t, patience, func(ctx context.Context) error {
		out, err := exec.CommandContext(ctx, filepath.Join(u.dir, heraldctl), "--kubeconfig", cluster.LocalKubeconfig(), "version", "-o", "json").Output()
		var got struct {
			Heraldctl, Controller string
			Speakers              map[string][]string
		}
		if err == nil {
			err = json.Unmarshal(out, &got)
		}
		if err == nil && (got.Heraldctl != version || got.Controller != version || len(got.Speakers[version]) != nodes) {
			err = fmt.Errorf("the versions are %+v, want %s", got, version)
		}
		return err
	})
	u.types(heraldctl + " version")
}

// removeHeraldAtTheEnd waits for a cluster without Herald, and removes Herald and the application web after the test.
func removeHeraldAtTheEnd(t *testing.T) {
	without(t)
	t.Cleanup(func() {
		s := begin(t)
		s.kubectl("delete", "--ignore-not-found", "--wait", "service/web", "deployment/web")
		s.kubectl("delete", "--ignore-not-found", "-f", defaultManifest())
		without(t)
	})
}

func TestMakeInstallServesWithTheCommandsOfTheREADMEAndUpgrades(t *testing.T) {
	removeHeraldAtTheEnd(t)
	testapp, err := suite.Program(t.Context(), "./e2etest/app/testapp")
	if err == nil {
		err = cluster.LoadImages(t.Context(), install.WebImage(t, testapp))
	}
	if err != nil {
		t.Fatal(err)
	}
	u := newUser(t, false)
	commands := strings.Split(strings.TrimSpace(block(t, "../README.md", "make install").Text), "\n")
	if len(commands) > 4 {
		t.Fatalf("the README has %d commands, want at most four", len(commands))
	}
	makeInstall := commands[0]
	for _, command := range commands {
		u.types(command)
	}
	u.answers(u.addresses("web")[0])
	u.runs("bin/heraldctl", u.types("git describe --tags --always"))
	u.speakersMayNotRead("registry-login")

	addrs := u.serve("streams", "lan")
	u.waitUntilSteering()
	owners := func() (all []string) {
		for _, a := range addrs {
			all = append(all, u.owner(a))
		}
		return all
	}
	before, clients, control := owners(), u.use("client", addrs, held), u.past("client", "streams")

	u.types("git commit --quiet --allow-empty --message 'A new build'")
	u.types(makeInstall)
	u.runs("bin/heraldctl", u.types("git describe --tags --always"))

	// Nodes cannot pull the next build, which must leave the running one alone.
	generations := "kubectl -n herald-system get deployments,daemonsets -o jsonpath='{..generation}'"
	unchanged := u.types(generations)
	u.types("git commit --quiet --allow-empty --message 'Another build' && kubectl -n herald-system create secret docker-registry expired " +
		"--docker-server " + exampleRegistry + " --docker-username alice --docker-password old")
	if out, err := u.tries(makeInstall + " PULL_SECRET=expired"); err == nil || !strings.Contains(out, "The Secret expired must have a password") {
		t.Errorf("with a wrong password in the pull secret, make install ended with %v", err)
	}
	if now := u.types(generations); now != unchanged {
		t.Errorf("the generations of the workloads changed from %s to %s", unchanged, now)
	}

	clients.goOn(t, 200)
	clients.unharmed(u.transcript, control.Stop())
	if now := owners(); !slices.Equal(now, before) {
		t.Errorf("%v moved from %v to %v", addrs, before, now)
	}
}

// speakersMayNotRead fails the test if speakers can read a Secret of their namespace.
func (u *user) speakersMayNotRead(secret string) {
	u.t.Helper()
	for _, args := range []string{"", secret, "--field-selector metadata.name=" + secret} {
		u.isRefused("kubectl -n herald-system --as system:serviceaccount:herald-system:herald-speaker get secrets "+args, "Forbidden")
	}
}

func TestMakeInstallNamesMistakesWithinAMinute(t *testing.T) {
	removeHeraldAtTheEnd(t)
	u := newUser(t, false)
	const makeInstall = "make install REGISTRY=" + exampleRegistry + "/herald"
	other := "arm64"
	if runtime.GOARCH == other {
		other = "amd64"
	}
	u.isRefused("make install", "name a registry")
	u.isRefused("make install REGISTRY=127.0.0.1:1/herald", "registry 127.0.0.1:1 does not answer")
	u.isRefused("DOCKER_CONFIG="+u.registry.LogIn(t, "wrong")+" "+makeInstall, "refuses your user name and password")
	u.isRefused(makeInstall+" ARCHS="+other, "node n1 has the architecture "+runtime.GOARCH)
	u.isRefused(makeInstall+" CONTEXT=production", `"production" does not exist`)

	t.Cleanup(func() { begin(t).kubectl("delete", "--ignore-not-found", "deployment", "metallb") })
	u.types("kubectl create deployment metallb --image localhost/metallb/controller:v0.16.1 --replicas 0")
	u.isRefused(makeInstall, "MetalLB runs in this cluster")
	u.types("kubectl delete deployment metallb")
	u.isRefused("kubectl get namespace "+install.Namespace, "NotFound")

	u.isRefused(makeInstall, "add PULL_SECRET=")
	if pods := u.types("kubectl -n herald-system get pods -o name"); pods != "" {
		t.Errorf("make install has left %s", pods)
	}
}

func TestMakeInstallKeepsTheManifestAndThePullSecret(t *testing.T) {
	without(t)
	t.Cleanup(func() {
		begin(t).kubectl("delete", "--ignore-not-found", "-f", filepath.Join(root, "manifests", "herald-configmap.yaml"))
		without(t)
	})
	u := newUser(t, false)
	const makeInstall = "make install REGISTRY=" + exampleRegistry + "/herald"
	u.types(makeInstall + " MANIFEST=manifests/herald-configmap.yaml PULL_SECRET=login")
	u.types("kubectl apply -f dist/pool.yaml")
	addrs := u.serve("web", "lan")
	u.answers(addrs[0])
	if out := u.types(makeInstall); !strings.Contains(out, "applying manifests/herald-configmap.yaml") || strings.Contains(out, "pool.yaml") {
		t.Error("the second run applied another manifest, or suggested a pool again")
	}
	u.speakersMayNotRead("login")
}

func TestWithoutARegistryANewBuildReplacesThePods(t *testing.T) {
	removeHeraldAtTheEnd(t)
	u := newUser(t, false)
	commands := strings.Split(block(t, "install.md", "make images").Text, "\n")
	for _, change := range []string{"true", "echo >>README.md"} { // which is not even committed
		u.types(change)
		u.types("export ARCHS=" + runtime.GOARCH + " && make heraldctl && " + commands[0])
		archives, err := filepath.Glob(filepath.Join(u.dir, "dist", "offline", "*.tar"))
		if err == nil {
			err = cluster.LoadImages(t.Context(), archives...)
		}
		if err != nil {
			t.Fatal(err)
		}
		u.types(commands[1])
		version := strings.Fields(u.types("bin/heraldctl --version"))
		u.runs("bin/heraldctl", version[len(version)-1])
	}
}

// What the workflow of a release does, and then what users of another cluster do with it.
func TestAnotherClusterInstallsWhatATagHasPublished(t *testing.T) {
	shared, sharedKube := cluster, kube
	t.Cleanup(func() { cluster, kube = shared, sharedKube })
	second := install.Own(t, root, "second", lab.Options{Kubernetes: options.Kubernetes})
	cluster, kube = second.Lab, second.Kube
	if err := serveIn(t.Context(), "default"); err != nil {
		t.Fatal(err)
	}
	u := newUser(t, true)
	publish := strings.TrimSpace(block(t, "releasing.md", "make publish").Text) + " ARCHS=" + runtime.GOARCH + " PLATFORMS=linux/" + runtime.GOARCH
	u.isRefused(publish+" VERSION=v99.0.0", "does not have the tag v99.0.0")
	u.types("git tag v99.0.0")
	u.types(publish)

	downloads := t.TempDir()
	u.types("cp dist/v99.0.0/* " + downloads) // fails for a directory, as the upload would
	u.dir, u.env = downloads, append(u.env, "DOCKER_CONFIG="+u.registry.LogIn(t, ""))
	u.types("sha256sum -c SHA256SUMS && tar -xzf heraldctl-*.tar.gz")
	u.types(block(t, "install.md", "sha256sum -c").Text)
	serves := func() {
		u.runs("./heraldctl", "v99.0.0")
		u.kubectl("apply", "-f", filepath.Join(root, "config", "samples", "pool.yaml"))
		u.apply(app.Service{Name: "web", Selects: "testapp", Type: "LoadBalancer"}.Manifest())
		u.answers(u.addresses("web")[0])
	}
	serves()

	u.kubectl("delete", "--wait", "service", "web")
	u.types("kubectl delete -f herald.yaml")
	without(t)
	u.types("helm install herald oci://" + exampleRegistry + "/herald/charts/herald --plain-http --namespace herald-system --create-namespace")
	serves()
}
