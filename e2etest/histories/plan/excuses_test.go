package plan

import (
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
)

func TestManualStatesEachLimit(t *testing.T) {
	limits := []excuse.Limit{Rehashed, NoRouter, ChecksReturn, LoneSpeaker, noWitness, noController}
	for _, e := range excuses {
		limits = append(limits, e.limit)
	}
	for _, l := range limits {
		if err := l.Check("../../../docs"); err != nil {
			t.Error(err)
		}
	}
}

// lastStep returns the last step of a history with the container, and with pods on n1 and n2.
func lastStep(events ...Event) Step {
	return History{Start: State{Container: true, Pods: []string{"n1", "n2"}}, Events: events}.Steps()[len(events)-1]
}

func TestOutageCoversOnlyTheAddressesConcerned(t *testing.T) {
	on := func(kind Kind, node string) Event { return Event{Kind: kind, Nodes: []string{node}} }
	frozen := func(p Process, nodes ...string) Event { return Event{Kind: Freeze, Process: p, Nodes: nodes} }
	for _, tc := range []struct {
		name           string
		step           Step
		cluster, local bool // whether an address of n1 may be down with this policy
	}{
		{"the owner loses its rules", lastStep(on(FlushRuleset, "n1")), false, false},
		{"it is split off", lastStep(on(Split, "n1")), true, false},
		{"another node is split off", lastStep(on(Split, "n2")), false, false},
		{"its kube-proxy misses a death", lastStep(frozen(KubeProxy, "n1"), on(PowerFailure, "n2")), true, false},
		{"another kube-proxy misses it", lastStep(frozen(KubeProxy, "n3"), on(PowerFailure, "n2")), false, false},
		{"the API server misses it", lastStep(frozen(APIServer), on(PowerFailure, "n2")), true, false},
		{"it misses that of a node without a pod", lastStep(frozen(APIServer), on(PowerFailure, "n3")), false, false},
		{"it misses that the owner's pod hangs", lastStep(frozen(APIServer), frozen(App, "n1")), true, true},
	} {
		for local, want := range map[bool]bool{false: tc.cluster, true: tc.local} {
			got := tc.step.Outages(Connection{Service: Service{Local: local}, Use: Fresh, Entries: []string{"n1"}})
			if len(got) > 0 != want {
				t.Errorf("%s, policy Local %v: the excuses are %v, want any: %v", tc.name, local, got, want)
			}
		}
	}
}

func TestFrozenContainerExcusesNothingAfterItsRestart(t *testing.T) {
	step := lastStep(Event{Kind: Freeze, Process: Steering, Nodes: []string{"n2"}}, Event{Kind: Move, To: "n2"})
	step.SinceFreeze = time.Minute
	c := Connection{Use: Idle, Node: "n1", PodNode: "n1", Entries: []string{"n1", "n2"}}
	if least, delays := step.Least(c), step.Delays(c); least != Alive || len(delays) > 0 {
		t.Errorf("the connection is at least %v, with the delays %v", least, delays)
	}
}

func TestIdleConnectionWaitsForAFrozenContainerOnlyIfItHasLostItsEntryNode(t *testing.T) {
	step := lastStep(Event{Kind: Freeze, Process: Steering, Nodes: []string{"n2"}}, Event{Kind: PowerFailure, Nodes: []string{"n1"}})
	for entry, want := range map[string]bool{"n1": true, "n3": false} {
		c := Connection{Use: Idle, Node: entry, PodNode: "n1", Entries: []string{entry}}
		if delays := step.Delays(c); len(delays) > 0 != want {
			t.Errorf("it entered at %s: the delays are %v, want any: %v", entry, delays, want)
		}
	}
}

func TestFlushedNodeExcusesAMoveBetweenRacksOnlyWithBGP(t *testing.T) {
	flush, move := Event{Kind: FlushRuleset, Nodes: []string{"n4"}}, Event{Kind: MovePod, Nodes: []string{"n2"}, To: "n3"}
	c := Connection{Use: Idle, Node: "n1", PodNode: "n1", Entries: []string{"n1", "n3"}}
	for _, tc := range []struct {
		name string
		step Step
		bgp  bool
		want Outcome
	}{
		{"its routes can return", lastStep(flush, move), true, Reset},
		{"it has no routes", lastStep(flush, move), false, Alive},
		{"no node is flushed", lastStep(move), true, Alive},
	} {
		tc.step.cluster = Cluster{BGP: tc.bgp, SecondRack: []string{"n3", "n4"}}
		if got := tc.step.Least(c); got != tc.want {
			t.Errorf("%s: the connection is at least %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestLateMarksExcuseOnlyTheSessionsOfAReconnectedNodeToItsOwnPod(t *testing.T) {
	cut := Event{Kind: Isolate, Nodes: []string{"n1"}}
	back, next := Event{Kind: Isolate, Nodes: cut.Nodes, Ends: true}, Event{Kind: Drain, Nodes: []string{"n3"}}
	for _, tc := range []struct {
		name    string
		step    Step
		udp     bool
		podNode string
		want    Outcome
	}{
		{"a session to its own pod", lastStep(cut, back, next), true, "n1", Reset},
		{"a session to another pod", lastStep(cut, back, next), true, "n2", Alive},
		{"a TCP connection", lastStep(cut, back, next), false, "n1", Alive},
		{"an event later", lastStep(cut, back, next, Event{Kind: Move, To: "n2"}), true, "n1", Alive},
	} {
		c := Connection{Use: Idle, UDP: tc.udp, Node: "n1", PodNode: tc.podNode, Entries: []string{"n1"}}
		if got := tc.step.Least(c); got != tc.want {
			t.Errorf("%s is at least %v, want %v", tc.name, got, tc.want)
		}
	}
}
