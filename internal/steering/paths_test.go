package steering

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestPathsOfALargeClusterAreProbedInTurns(t *testing.T) {
	const turns = 3
	var all []Path
	for i := range turns * pathsPerRound {
		all = append(all, Path{Node: fmt.Sprint("n", i)})
	}
	paths, now := Paths{}.Of(Table{Paths: all}), time.Unix(0, 0)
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

func TestUnattendedNodeGetsNoPatience(t *testing.T) {
	all := []Path{{Node: "n1"}, {Node: "n2"}}
	paths, now := Paths{}.Of(Table{Paths: all, Unattended: []string{"n1"}}), time.Unix(0, 0)
	if paths.Add(all, nil, now); !slices.Equal(paths.Due(now), all[:1]) || !paths.Undecided() {
		t.Errorf("both have answered, and %v are probed again", paths.Due(now))
	}
	if paths.Add(all, all, now); !slices.Equal(paths.Silent(), all[:1]) {
		t.Errorf("one round is lost, and %v are silent", paths.Silent())
	}
}
