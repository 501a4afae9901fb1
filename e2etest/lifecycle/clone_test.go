package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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
	host     string // of the lab, on which the user types; empty: this machine
}

// newUser starts a registry that this machine and each node have on their loopback interfaces.
func newUser(t *testing.T, public bool) *user {
	t.Helper()
	u := &user{transcript: begin(t), dir: t.TempDir(), registry: registrytest.Start(t, public)}
	for _, node := range cluster.Nodes() {
		u.registry.Serve(listenOn(t, node, u.registry.Host))
	}
	if err := cluster.LoadImages(t.Context(), install.RegistryImage(t)); err != nil {
		t.Fatal(err)
	}
	if cluster == suite.Lab {
		t.Cleanup(func() { begin(t).kubectl("delete", "--ignore-not-found", "namespace", "herald-images") })
	}
	helm := t.TempDir()
	u.env = append(os.Environ(), "PATH="+newReader(t).path, "KUBECONFIG="+cluster.LocalKubeconfig(), "KUBECACHEDIR="+t.TempDir(),
		"DOCKER_CONFIG="+u.registry.LogIn(t, registrytest.Password), "REGISTRY_USER=", "PULL_SECRET=", "MAKEFLAGS=", "MAKELEVEL=",
		"HELM_CONFIG_HOME="+helm, "HELM_CACHE_HOME="+helm, "HELM_DATA_HOME="+helm, "GIT_CONFIG_GLOBAL="+os.DevNull)
	u.types("git -c safe.directory='*' clone --quiet " + root + " . && git config user.name user && git config user.email user@example.com")
	return u
}

// tries runs a script, with the user's registry in place of the example.
func (u *user) tries(script string) (string, error) {
	u.t.Helper()
	script = strings.ReplaceAll(script, exampleRegistry, u.registry.Host)
	u.say("$ %s", script)
	cmd := exec.CommandContext(u.t.Context(), "bash", "-euo", "pipefail", "-c", script)
	if u.host != "" {
		cmd = cluster.Command(u.t.Context(), u.host, cmd.Args[0], cmd.Args[1:]...)
	}
	cmd.Dir, cmd.Env = u.dir, append(cmd.Env, u.env...)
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

// runsTheClone waits until all programs report the commit that is checked out.
func (u *user) runsTheClone() {
	u.t.Helper()
	u.runs("bin/heraldctl", u.types("git describe --tags --always"))
}

// runsTheLastBuild waits until all programs report the version of bin/heraldctl, and returns it.
func (u *user) runsTheLastBuild() string {
	u.t.Helper()
	words := strings.Fields(u.types("bin/heraldctl --version"))
	version := words[len(words)-1]
	u.runs("bin/heraldctl", version)
	return version
}

// loadsImages loads what make images has built into all nodes.
func (u *user) loadsImages() {
	u.t.Helper()
	archives, err := filepath.Glob(filepath.Join(u.dir, "dist", "offline", "*.tar"))
	if err == nil {
		err = cluster.LoadImages(u.t.Context(), archives...)
	}
	if err != nil {
		u.t.Fatal(err)
	}
}

const newCommit = "git commit --quiet --allow-empty --message 'A new build'"

// keepsServing takes some steps while clients use a Service of the pool lan. No connection may fail, and no address move.
func (u *user) keepsServing(steps func()) {
	u.t.Helper()
	addrs := u.serve("streams", "lan")
	u.waitUntilSteering()
	owners := func() (all []string) {
		for _, a := range addrs {
			all = append(all, u.owner(a))
		}
		return all
	}
	before, clients, control := owners(), u.use("client", addrs, held), u.past("client", "streams")
	steps()
	clients.goOn(u.t, 200)
	clients.unharmed(u.transcript, control.Stop())
	if now := owners(); !slices.Equal(now, before) {
		u.t.Errorf("%v moved from %v to %v", addrs, before, now)
	}
}

// useOwnCluster replaces the shared cluster with a new one for the rest of a test.
func useOwnCluster(t *testing.T, nodes int) {
	shared, sharedKube := cluster, kube
	t.Cleanup(func() { cluster, kube = shared, sharedKube })
	second := install.Own(t, root, "second", lab.Options{Nodes: nodes, Kubernetes: options.Kubernetes})
	cluster, kube = second.Lab, second.Kube
	if err := serveIn(t.Context(), "default"); err != nil {
		t.Fatal(err)
	}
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
