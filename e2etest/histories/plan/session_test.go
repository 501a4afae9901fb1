package plan

import "testing"

func TestOnlyAMoveThatSomebodyAskedForMayCostASession(t *testing.T) {
	on := func(kind Kind, node string) Event { return Event{Kind: kind, Nodes: []string{node}} }
	for _, tc := range []struct {
		name     string
		event    Event
		arp, bgp bool // whether it is kept
	}{
		{"its node is cordoned", on(Cordon, "n1"), true, true},
		{"its node loses another pod", on(MovePod, "n1"), true, true},
		{"another node dies", on(PowerFailure, "n3"), true, false},
		{"its node is drained", on(Drain, "n1"), false, false},
		{"its pod moves", on(MovePod, "n2"), false, false},
		{"all pods are replaced", Event{Kind: Rollout}, false, false},
		{"the address is moved by hand", Event{Kind: Move, To: "n2"}, false, false},
	} {
		for bgp, want := range map[bool]bool{false: tc.arp, true: tc.bgp} {
			step := Step{Event: tc.event, cluster: Cluster{BGP: bgp}}
			if got := step.Keeps(Session{Node: "n1", PodNode: "n2"}) && !step.Rehashes(Service{}); got != want {
				t.Errorf("%s, BGP %v: it is kept: %v, want %v", tc.name, bgp, got, want)
			}
		}
	}
}
