package lifecycle

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/parts"
)

// firstWithMakeInstall is the earliest build that has make install.
var firstWithMakeInstall = parts.EarlierBuilds[4]

func TestMakeInstallUpgradesAnEarlierBuildThroughTheUsersRegistry(t *testing.T) {
	removeHeraldAtTheEnd(t)
	u := newUser(t, false)
	makeInstall := strings.TrimSpace(block(t, "install.md", "make install REGISTRY=").Text)
	u.types("git checkout --quiet " + firstWithMakeInstall)
	u.types(makeInstall)
	u.types("kubectl apply -f dist/pool.yaml")
	u.runsTheClone()

	u.types("git checkout --quiet -")
	u.keepsServing(func() {
		u.types(makeInstall)
		u.runsTheClone()

		// Nodes cannot pull the next build, which must leave the running one alone.
		generations := "kubectl -n herald-system get deployments,daemonsets -o jsonpath='{..generation}'"
		unchanged := u.types(generations)
		u.types(newCommit + " && kubectl -n herald-system create secret docker-registry expired " +
			"--docker-server " + exampleRegistry + " --docker-username alice --docker-password old")
		if out, err := u.tries(makeInstall + " PULL_SECRET=expired"); err == nil || !strings.Contains(out, "The Secret expired must have a password") {
			t.Errorf("with a wrong password in the pull secret, make install ended with %v", err)
		}
		u.isRefused("make install", "add REGISTRY="+u.registry.Host+"/herald to keep it")
		if now := u.types(generations); now != unchanged {
			t.Errorf("the generations of the workloads changed from %s to %s", unchanged, now)
		}
	})
	u.speakersMayNotRead("registry-login")

	u.types("make install REGISTRY=none")
	u.runsTheClone()
	u.speakersMayNotRead("registry-login")
	u.types("kubectl get namespace herald-images")
	u.types(makeInstall)
	u.types("kubectl wait --for delete --timeout 2m namespace/herald-images")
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
	u.isRefused("make install PULL_SECRET=login", "add REGISTRY=")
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
		u.loadsImages()
		u.types(commands[1])
		u.runsTheLastBuild()
	}
}

// What the workflow of a release does, and then what users of another cluster do with it.
func TestAnotherClusterInstallsWhatATagHasPublished(t *testing.T) {
	useOwnCluster(t, 3)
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

	// The values of a release can name other images, which the next upgrade must not keep.
	u.types("helm upgrade herald herald-99.0.0.tgz --namespace herald-system --set controller.image=localhost/herald-controller:dev," +
		"speaker.image=localhost/herald-speaker:dev,image.tag=dev")
	u.running("dev")
	u.types(strings.TrimSpace(block(t, "upgrade.md", "oci://").Text) + " --plain-http")
	u.runs("./heraldctl", "v99.0.0")
}
