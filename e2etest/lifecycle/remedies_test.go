package lifecycle

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

// doctorSays waits until heraldctl doctor reports a problem, or no longer does, and returns its output.
func (u *user) doctorSays(problem string, want bool) (out string) {
	u.t.Helper()
	wait.Within(u.t, patience, func(context.Context) error {
		out, _ = u.tries("bin/heraldctl doctor") // problems have an exit code
		if !strings.Contains(out, "Kubernetes is new enough") || strings.Contains(out, problem) != want {
			return fmt.Errorf("want that it is %t that doctor reports %s:\n%s", want, problem, out)
		}
		return nil
	})
	return out
}

// followsDoctor types the command that heraldctl doctor prints for a problem, and waits for the end of the problem.
func (u *user) followsDoctor(problem string) {
	u.t.Helper()
	remedy := regexp.MustCompile(`\(` + problem + `\)\n(?:.*\n)??.*-> .*: ((make|helm) .*)`)
	command := remedy.FindStringSubmatch(u.doctorSays("("+problem+")", true))
	if command == nil {
		u.t.Fatalf("doctor prints no command for %s", problem)
	}
	u.types(strings.Replace(command[1], "CHART", "charts/herald", 1))
	u.doctorSays("("+problem+")", false)
	u.doctorSays("ok       Herald's pods are running", true)
}

// followsDoctorAfterMishaps activates a Herald that only observes, and repairs it. It ends with a peer whose password
// speakers may not read.
func (u *user) followsDoctorAfterMishaps() {
	u.followsDoctor("Observing")
	u.types("kubectl delete clusterrolebinding herald-controller")
	u.followsDoctor("NotAllowed")
	u.types("kubectl delete crd communities.heraldlb.io")
	u.followsDoctor("NotInstalled")

	u.types("kubectl -n herald-system create secret generic router --from-literal password=secret")
	u.apply([]byte("---\n{apiVersion: heraldlb.io/v1beta1, kind: BGPPeer, metadata: {name: router}, " +
		"spec: {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, passwordSecret: {name: router}}}"))
	u.doctorSays(cannotReadSecret, true)
}

const cannotReadSecret = "speakers cannot read Secret router"

func TestDoctorsCommandsRepairWhatMakeInstallHasInstalled(t *testing.T) {
	removeHeraldAtTheEnd(t)
	u := newUser(t, false)
	u.types("make install REGISTRY=" + exampleRegistry + "/herald PULL_SECRET=login MANIFEST=manifests/herald-observe.yaml")
	u.followsDoctorAfterMishaps()
	u.followsDoctor("NotAllowed")
	u.doctorSays(cannotReadSecret, false)
	u.speakersMayNotRead("login")
}

func TestDoctorsCommandsRepairWhatHelmHasInstalled(t *testing.T) {
	releases(t)
	u := newUser(t, false)
	const release = "herald charts/herald --namespace herald-system"
	u.types("make heraldctl && helm install " + release + " --create-namespace --set observe=true --set 'bgp.passwordSecrets={old}'")
	u.followsDoctorAfterMishaps()
	u.doctorSays("add the Secret to the chart value bgp.passwordSecrets, and upgrade the release", true)
	u.types("helm upgrade " + release + " --reset-then-reuse-values --set 'bgp.passwordSecrets={old,router}'")
	u.doctorSays(cannotReadSecret, false)
}

func TestDoctorNamesThePodsThatAnUpgradeHasLeftWithOldPrograms(t *testing.T) {
	earlier := packEarlier(t, parts.EarlierBuilds[3]) // its steering container does not answer today's liveness probe
	releases(t)
	u := newUser(t, false)
	u.types("helm install herald " + earlier + " --namespace herald-system --create-namespace --set image.tag=" + parts.ImageTag)
	u.running(parts.ImageTag)
	u.types("make heraldctl")
	u.doctorSays("OutdatedProgram", false)

	u.types("helm upgrade herald charts/herald --namespace herald-system --reset-then-reuse-values --force-conflicts")
	u.doctorSays("herald-controller:"+parts.ImageTag+" is older than its manifest", true)
	u.doctorSays(fmt.Sprint(nodes+1, " Pods: "), true) // and all speakers
	u.followsDoctor("OutdatedProgram")
	u.runsTheClone()
}
