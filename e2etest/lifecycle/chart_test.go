package lifecycle

import (
	"context"
	"net/netip"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

// The chart alone, packed, puts Herald into a cluster. An upgrade changes what its values change: not the gossip key, nor the
// addresses. An uninstall leaves the kinds, and with them the pools, to be deleted by who means it.
func TestTheChartServesWithinAMinuteAndIsUpgraded(t *testing.T) {
	helm, packed := releases(t), pack(t, root)
	s := begin(t)
	helm(s, "install", "herald", packed, "--create-namespace")
	s.firstService()

	before, addrs := gossipKey(t), s.addresses("web")
	helm(s, "upgrade", "herald", packed, "--set", "log.format=json")
	wait.Within(s.t, patience, func(ctx context.Context) error { return install.Ready(ctx, kube, nodes) })
	s.still(before, addrs)

	helm(s, "uninstall", "herald")
	s.kubectl("get", "ipaddresspool", "lan")
}

func TestTheChartIsUpgradedWithTheValuesOfEarlierBuilds(t *testing.T) {
	packed := pack(t, root)
	for _, commit := range parts.EarlierBuilds {
		t.Run(commit[:7], func(t *testing.T) {
			earlier := packEarlier(t, commit)
			helm := releases(t)
			s := begin(t)
			helm(s, "install", "herald", earlier, "--create-namespace", "--set", "log.format=json,image.tag="+parts.ImageTag)
			s.firstService()
			key, addrs := gossipKey(t), s.addresses("web")
			for _, step := range []struct {
				tag  string
				args []string
			}{
				{"dev", []string{"upgrade", "herald", packed, "--reuse-values", "--set", "image.tag=dev"}},
				{parts.ImageTag, []string{"rollback", "herald", "1"}},
				{"dev", []string{"upgrade", "herald", packed, "--reuse-values", "--set", "image.tag=dev"}},
			} {
				helm(s, step.args...)
				s.running(step.tag)
				s.still(key, addrs)
			}
		})
	}
}

func TestTheChartOfAnEarlierBuildGetsNewProgramsFromACloneAndFromArchives(t *testing.T) {
	earlier := packEarlier(t, firstWithMakeInstall)
	releases(t)
	u := newUser(t, false)
	u.types("helm install herald " + earlier + " --namespace herald-system --create-namespace --set image.tag=" + parts.ImageTag)
	begin(t).firstService()
	upgrade := block(t, "upgrade.md", "make push").Text
	u.keepsServing(func() {
		u.types(upgrade)
		u.runsTheClone()
	})

	clone := u.dir
	for _, commands := range []func(){
		func() { u.types(upgrade) },
		func() {
			u.types("make heraldctl images ARCHS=" + runtime.GOARCH)
			u.loadsImages()
			u.types(strings.NewReplacer("make push", "", "dist/", "dist/offline/").Replace(upgrade))
		},
	} {
		u.dir = t.TempDir()
		commit := u.types("cd " + clone + " && " + newCommit + " && git archive HEAD | tar -x -C " + u.dir + " && git rev-parse --short HEAD")
		commands()
		if version := u.runsTheLastBuild(); !strings.HasPrefix(version, commit) {
			t.Errorf("the archive of %s has the version %s", commit, version)
		}
	}
}

// still sees that an upgrade has changed neither the gossip key nor the addresses of the Service.
func (s *transcript) still(key string, addrs []netip.Addr) {
	s.t.Helper()
	s.say("upgraded")
	if gossipKey(s.t) != key {
		s.t.Error("the upgrade changed the gossip key")
	}
	if now := s.addresses("web"); !slices.Equal(now, addrs) {
		s.t.Errorf("the upgrade changed %v to %v", addrs, now)
	}
	for _, a := range addrs {
		s.answers(a)
	}
}

// packEarlier packs the chart of an earlier build, whose images are on the nodes from then on.
func packEarlier(t *testing.T, commit string) string {
	t.Helper()
	build(t, commit)
	checkout := t.TempDir()
	if err := parts.CheckOut(t.Context(), root, commit, checkout); err != nil {
		t.Fatal(err)
	}
	return pack(t, checkout)
}

// pack packs the chart of a checkout.
func pack(t *testing.T, checkout string) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.Command(helm(t), "package", "--destination", dir, filepath.Join(checkout, "charts", "herald"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", cmd, err, out)
	}
	packed, err := filepath.Glob(filepath.Join(dir, "herald-*.tgz"))
	if err != nil || len(packed) != 1 {
		t.Fatalf("packed %v, %v", packed, err)
	}
	return packed[0]
}

// releases returns a function that runs helm in the cluster. Nothing of the release is left when the test is over.
func releases(t *testing.T) func(s *transcript, args ...string) {
	t.Helper()
	without(t)
	program, dir := helm(t), t.TempDir()
	run := func(s *transcript, args ...string) {
		s.t.Helper()
		s.run(func(ctx context.Context) *exec.Cmd {
			cmd := cluster.Command(ctx, lab.CP, program, append([]string{"--kubeconfig=" + cluster.Kubeconfig()}, append(args, "--namespace", install.Namespace)...)...)
			cmd.Env = append(cmd.Env, "HELM_CONFIG_HOME="+dir, "HELM_CACHE_HOME="+dir, "HELM_DATA_HOME="+dir)
			return cmd
		})
	}
	t.Cleanup(func() {
		s := begin(t)
		run(s, "uninstall", "herald", "--ignore-not-found")
		s.kubectl("delete", "--ignore-not-found", "--wait", "crd", "--selector", "app.kubernetes.io/part-of=herald")
		s.kubectl("delete", "--ignore-not-found", "--wait", "namespace", install.Namespace)
		without(t)
	})
	return run
}

// helm returns the program, which is built when it is first needed.
func helm(t *testing.T) string {
	t.Helper()
	program, err := parts.Program(t.Context(), parts.Helm(), "helm", func(line string) { t.Log(line) })
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// gossipKey is the secret that the speakers share.
func gossipKey(t *testing.T) string {
	t.Helper()
	secret, err := kube.CoreV1().Secrets(install.Namespace).Get(t.Context(), "herald-gossip", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return string(secret.Data["key"])
}
