package page

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/internal/problem"
)

const root = "../../../"

// read returns the files that match patterns, by path.
func read(t *testing.T, patterns ...string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, pattern := range patterns {
		files, _ := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			all[file] = string(text)
		}
	}
	return all
}

var allScripts = []string{filepath.Join(scripts, "*.txtar"), filepath.Join(scripts, Rare)}

// A solution reads the advice, makes its changes, and then only checks the result.
func TestEverySolutionFollowsTheAdviceAndEndsTheReport(t *testing.T) {
	form := regexp.MustCompile(`^\n(follow .*\n)+((apply|kubectl|on|lab|dhcp|older) .*\n)*` +
		`((whole|condition|event|metric|says|answers|pings|requests)\b.*\n)*gone\n*$`)
	for file, text := range read(t, allScripts...) {
		script, _, _ := strings.Cut(text, "\n-- ")
		solutions := strings.Split(script, fixed)[1:]
		if len(solutions) == 0 && !strings.Contains(script, "No problems found.") {
			t.Errorf("%s has no solution", file)
		}
		for _, solution := range solutions {
			if solution, _, _ = strings.Cut(solution, broken); !form.MatchString(solution) {
				t.Errorf("%s: want follow, changes, checks and gone in this order:%s", file, solution)
			}
		}
	}
}

// carriedOutBy has the files of tests that follow advice, and a pattern that finds the names of their problems.
var carriedOutBy = []struct {
	files []string
	name  string
}{
	{allScripts, `(?m)^follow '[^']*' (?:'(?:[^']|'')*'|[^' ]+) (?:# )?(\w+)`},
	{[]string{root + "internal/cli/report/remedies*_test.go"}, `(?m)^\t\t"(\w+)[^"]*": +\{`},
	{[]string{root + "e2etest/lifecycle/remedies_test.go"}, `followsDoctor\("(\w+)"\)`},
	{[]string{root + "e2etest/dhcp/*_test.go"}, `(?:explains\("\w+", |statusSays\()"(\w+)"`},
}

// notCarriedOut has all other problems, by the reason.
var notCarriedOut = map[string]string{
	"the remedy shows the cause, which can be anything": "PodNotReady SpeakersNotReady NoControllerReady ControllerNotReady " +
		"NoLeader SpeakerAbsent ServicePathDown ReturnPathLost RequestRefused NotReported Unknown",
	"the remedy is to wait": "WaitingForDHCP NamespaceUnknown VersionSkew",
	"labs cannot do it: the limit is that of the whole machine, and they run no Cilium 1.19": "ConntrackFull CiliumOnNodes",
	"it needs a lab of its own, with several networks, load or another installation": "LinkSilent ReversePathFiltered " +
		"GossipTruncated DetectionTooFast PrefixLimitNear EgressPortsFull CannotSend ConfigMapNotFound",
}

func TestEachRemedyIsCarriedOutOrHasAReasonWhyNot(t *testing.T) {
	tested, excused, names := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, tests := range carriedOutBy {
		for _, text := range read(t, tests.files...) {
			for _, m := range regexp.MustCompile(tests.name).FindAllStringSubmatch(text, -1) {
				tested[m[1]] = true
			}
		}
	}
	for why, list := range notCarriedOut {
		for name := range strings.FieldsSeq(list) {
			excused[name] = true
		}
		t.Logf("%d are not: %s", len(strings.Fields(list)), why)
	}
	for _, p := range problem.All() {
		names[p.ID] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if tested[name] == excused[name] {
			t.Errorf("%s needs either a test that follows its remedy, or an entry in notCarriedOut", name)
		}
	}
	if len(tested)+len(excused) != len(names) {
		t.Errorf("there are %d problems, but %d names here", len(names), len(tested)+len(excused))
	}
	t.Logf("the remedies of %d of %d problems are carried out", len(tested), len(names))
}
