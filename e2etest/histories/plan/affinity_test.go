package plan

import "testing"

func TestOnlyAMoveThatSomebodyAskedForMayCostAnAffinity(t *testing.T) {
	on := func(kind Kind, node string) Event { return Event{Kind: kind, Nodes: []string{node}} }
	for _, tc := range []struct {
		name                string
		event               Event
		entryNode, allNodes bool // whether it is kept
	}{
		{"its node is cordoned", on(Cordon, "n1"), true, true},
		{"its node loses another pod", on(MovePod, "n1"), true, false},
		{"a node without pods dies", on(PowerFailure, "n4"), true, true},
		{"another node with a pod dies", on(PowerFailure, "n3"), true, false},
		{"its node is drained", on(Drain, "n1"), false, false},
		{"its pod moves", on(MovePod, "n2"), false, false},
		{"all pods are replaced", Event{Kind: Rollout}, false, false},
		{"the address is moved by hand", Event{Kind: Move, To: "n2"}, false, false},
	} {
		step := History{Start: State{Container: true, Pods: []string{"n1", "n2", "n3"}}, Events: []Event{tc.event}}.Steps()[0]
		for allNodes, want := range map[bool]bool{false: tc.entryNode, true: tc.allNodes} {
			got := step.KeepsAffinity(Connection{Node: "n1", PodNode: "n2"}) && !step.Rehashes(Service{AllNodes: allNodes})
			if got != want {
				t.Errorf("%s, AllNodes %v: it is kept: %v, want %v", tc.name, allNodes, got, want)
			}
		}
	}
}
