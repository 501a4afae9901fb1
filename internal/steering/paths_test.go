package steering

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func always(Path) bool { return true }

func TestPathsOfALargeClusterAreProbedInTurns(t *testing.T) {
	const turns = 3
	var all []Path
	for i := range turns * pathsPerRound {
		all = append(all, Path{Node: fmt.Sprint("n", i)})
	}
	paths, now := Paths{}.Of(Table{Paths: all}, always), time.Unix(0, 0)
	if due := paths.Due(now); len(due) != len(all) {
		t.Errorf("%d of %d new paths are probed", len(due), len(all))
	}
	paths.Add(all, nil, now)
	probed := map[Path]bool{}
	for turn := 1; turn <= turns; turn++ {
		now = now.Add(provenFor)
		due := paths.Due(now)
		paths.Add(due, nil, now)
		for _, path := range due {
			probed[path] = true
		}
		if len(probed) != turn*pathsPerRound {
			t.Errorf("after %d rounds, %d paths were probed again", turn, len(probed))
		}
	}
}

// The speaker of n3 only restarts, which must cost neither connections nor further probes.
func TestOnlyAnUnattendedNodeGetsNoPatience(t *testing.T) {
	all := []Path{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}}
	paths, now := Paths{}.Of(Table{Paths: all, Unattended: []string{"n1"}, Away: []string{"n3"}}, always), time.Unix(0, 0)
	if paths.Add(all, nil, now); !slices.Equal(paths.Due(now), all[:1]) || !paths.Undecided() {
		t.Errorf("all have answered, and %v are probed again", paths.Due(now))
	}
	if paths.Add(all, all, now); !slices.Equal(paths.Silent(), all[:1]) {
		t.Errorf("one round is lost, and %v are silent", paths.Silent())
	}
}

// The present rules ask only n1. n3 has a speaker, which has reported its rules.
func TestSearchesBeginToAskANodeWithoutASpeakerOnlyAfterAProbe(t *testing.T) {
	all := []Path{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}, {Node: "n4"}}
	table := Table{Paths: all, Unattended: []string{"n1", "n2"}, Away: []string{"n4"}}
	paths := Paths{}.Of(table, func(p Path) bool { return p.Node == "n1" }).Of(table, always)
	if !slices.Equal(paths.Skipped(), []Path{all[1], all[3]}) || len(paths.Silent()) > 0 {
		t.Errorf("before the first probe, %v are skipped, and %v reported as silent", paths.Skipped(), paths.Silent())
	}
	if skipped := paths.Of(Table{Paths: all}, always).Skipped(); len(skipped) > 0 {
		t.Errorf("all speakers are back, and %v are skipped", skipped)
	}
	if paths.Add(all, nil, time.Unix(0, 0)); len(paths.Skipped()) > 0 {
		t.Errorf("all have answered, and %v are skipped", paths.Skipped())
	}
}

func TestNodeWithoutASpeakerNeedsAWitnessOnlyAgainstNodesWithOne(t *testing.T) {
	all := []Path{{Node: "n1"}, {Node: "n2"}}
	for _, c := range []struct {
		story        string
		unattended   []string
		lost, silent []Path
	}{
		{"n1 dies", nil, all[:1], all[:1]},
		{"this node may be cut off", nil, all, nil},
		{"n1 may also have lost its rules", []string{"n1"}, all, all[:1]},
	} {
		paths := Paths{}.Of(Table{Paths: all, Unattended: c.unattended}, always)
		if paths.AddAlone(all, c.lost, time.Unix(0, 0)); !slices.Equal(paths.Silent(), c.silent) {
			t.Errorf("%s: %v are silent, want %v", c.story, paths.Silent(), c.silent)
		}
	}
}
