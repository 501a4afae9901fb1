package simulation

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/simulation/script"
)

// quickPlays is how often CI plays one script at most.
const quickPlays = 100

var showTrace = flag.Bool("story", false, "print what happens in each script, and in each random history that fails")

func parse(t *testing.T, text string) script.Script {
	t.Helper()
	s, err := script.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// newTally returns a Tally that is logged after all subtests.
func newTally(t *testing.T) *excuse.Tally {
	tally := new(excuse.Tally)
	t.Cleanup(func() { t.Log(tally) })
	return tally
}

// replay plays a script until it breaks a rule, as often as its line "plays" says. trace gets the last play.
func replay(t *testing.T, s script.Script, tally *excuse.Tally, trace *strings.Builder) (result Result) {
	for played := 0; played < max(1, s.Plays) && result.Broken == ""; played++ {
		if trace != nil {
			trace.Reset()
		}
		result = Play(t, s, tally, trace)
	}
	return result
}

// check plays a script, and compares the verdict with its line "fails".
func check(t *testing.T, text string, tally *excuse.Tally) Result {
	t.Helper()
	s := parse(t, text)
	if s.Plays > quickPlays {
		long.Only(t)
	}
	var trace strings.Builder
	result := replay(t, s, tally, &trace)
	switch {
	case result.Broken == "" && s.Fails != "":
		t.Errorf(`the script no longer breaks the rule %q: delete its line "fails"`, s.Fails)
	case !slices.Contains(strings.Split(s.Fails, ","), string(result.Broken)):
		t.Errorf("%s\n%v", result.Message, s)
	case s.Fails != "":
		t.Log("expected to fail:", result.Message)
	}
	if t.Failed() || *showTrace {
		t.Logf("what happened:\n%v", &trace)
	}
	return result
}

func TestScripts(t *testing.T) {
	t.Parallel()
	tally := newTally(t)
	files := must(filepath.Glob("testdata/*.txt"))
	if len(files) == 0 {
		t.Fatal("testdata has no scripts")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			check(t, string(must(os.ReadFile(file))), tally)
		})
	}
}

func TestOneEventAtATime(t *testing.T) {
	long.Computes(t)
	t.Parallel()
	tally := newTally(t)
	for event, movesAddresses := range map[string]bool{
		"block n1 lan": true, "unplug n1 lan": true, "block n1 mgmt": true, "unplug n1 mgmt": true,
		"power-off n1": true, "pause n1": true, "drain n1": true, "cordon n1": true,
		"restart n1": false, "crash n1": false, "hang n1": false, "no-api n1": false, "unready n1": false, "delay n1 lan": false,
	} {
		for _, c := range []struct {
			nodes, networks int
			owner           string
		}{{2, 1, "n1"}, {3, 1, "n1"}, {5, 2, "n1"}, {3, 1, "n2"}, {3, 2, "n2"}} {
			if strings.HasSuffix(event, "mgmt") && c.networks == 1 {
				continue
			}
			next := c.owner
			if movesAddresses {
				next = "n2"
			}
			t.Run(fmt.Sprintf("%s, nodes %d, networks %d, owner %s", event, c.nodes, c.networks, c.owner), func(t *testing.T) {
				t.Parallel()
				check(t, fmt.Sprintf(`
					nodes %d
					networks %d
					0s create a %s
					2s rollout a n1,n2 for 1s
					4s expect a %[3]s
					4s %s for 5s
					7s expect a %s`, c.nodes, c.networks, c.owner, event, next), tally)
			})
		}
	}
}

// The first speaker that is ready must not take all addresses. Without steering, nobody would take them from it again.
func TestSpeakersThatStartTogetherShareTheAddresses(t *testing.T) {
	t.Parallel()
	const services, most = 16, 5
	text := "nodes 4\nnetworks 1\noption no-steering\n0s crash n2 for 500ms\n0s crash n3 for 1s\n0s crash n4 for 2s\n"
	for i := range services {
		text += fmt.Sprintf("0s create %c n1,n2,n3,n4\n", 'a'+i)
	}
	owners, shares := check(t, text, newTally(t)).Owners, map[string]int{}
	for _, node := range owners {
		if shares[node]++; shares[node] > most {
			t.Fatalf("%s has more than %d addresses: %v", node, most, owners)
		}
	}
}
