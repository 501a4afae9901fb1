package plan

import "testing"

func TestWorstOutcomeThatAConnectionMayHave(t *testing.T) {
	on := func(kind Kind, nodes ...string) Event { return Event{Kind: kind, Nodes: nodes} }
	frozen := func(p Process, nodes ...string) Event { return Event{Kind: Freeze, Process: p, Nodes: nodes} }
	// The pods are on n1 and n2.
	missed := Event{Kind: MovePod, Nodes: []string{"n2"}, To: "n4", Missed: true}
	move := Event{Kind: Move, To: "n2"}
	local := func(use Use, entries ...string) Connection {
		return Connection{Service: Service{Local: true}, Use: use, Node: "n1", PodNode: "n1", Entries: entries}
	}
	cluster := func(use Use, node, podNode string, entries ...string) Connection {
		return Connection{Use: use, Node: node, PodNode: podNode, Entries: entries}
	}
	fromPod := Connection{Use: Outgoing, Node: "n1", PodNode: "n1"}
	inside := Connection{Use: Busy, Inside: true, Node: "n3", PodNode: "n1"}
	old, forwarded := local(Busy, "n1"), local(Busy, "n1", "n2")
	forwardedToOther := cluster(Busy, "n3", "n1", "n3", "n2")
	old.OldPod, forwarded.Forwarded, forwardedToOther.Forwarded = true, true, true
	udp := func(c Connection) Connection {
		c.UDP = true
		return c
	}
	for _, tc := range []struct {
		name          string
		events        []Event // the last one is judged
		c             Connection
		without, with Outcome // the container
	}{
		{"the address moves", []Event{{Kind: Move, To: "n2"}}, local(Idle, "n1", "n2"), Reset, Alive},
		{"it moves while another node is off", []Event{on(PowerFailure, "n3"), {Kind: Move, To: "n2"}}, local(Busy, "n1", "n2"), Reset, Alive},
		{"it moves while another speaker hangs", []Event{frozen(Speaker, "n3"), move}, local(Idle, "n1", "n2"), Reset, Alive},
		{"it moves to a frozen container", []Event{frozen(Steering, "n2"), move}, local(Idle, "n1", "n2"), Reset, Reset},
		{"it moves to a node that may know the port", []Event{{Kind: Move, To: "n2"}}, local(ReusedPort, "n1", "n2"), Hangs, Alive},
		{"its node is drained", []Event{on(Drain, "n1")}, local(HalfClosed, "n1", "n2"), Reset, Alive},
		{"the speakers are updated", []Event{{Kind: RollingUpdate}}, local(Idle, "n1"), Alive, Alive},
		{"its pod moves", []Event{{Kind: MovePod, Nodes: []string{"n1"}, To: "n3"}}, local(Idle, "n1"), Reset, Reset},
		{"another node dies", []Event{on(PowerFailure, "n2")}, local(Idle, "n1"), Alive, Alive},
		{"its entry node dies", []Event{on(PowerFailure, "n3")}, cluster(Idle, "n1", "n1", "n3", "n2"), Reset, Alive},
		{"its node dies", []Event{on(PowerFailure, "n1")}, local(Busy, "n1", "n2"), Reset, Reset},
		{"its node dies, and it never sends", []Event{on(PowerFailure, "n1")}, local(Silent, "n1"), Hangs, Hangs},
		{"its node shuts down, and it never sends", []Event{on(Shutdown, "n3")}, cluster(Silent, "n3", "n1", "n3"), Hangs, Reset},
		{"its node loses the pods' network", []Event{on(LosePods, "n3")}, cluster(Busy, "n3", "n1", "n3", "n2"), Reset, Reset},
		{"it moves while another node is halted", []Event{on(Halt, "n3"), {Kind: Move, To: "n2"}}, local(Silent, "n1", "n2"), Reset, Alive},
		{"all nodes with pods die", []Event{on(PowerFailure, "n1"), on(PowerFailure, "n2")}, local(Idle, "n1"), Hangs, Hangs},
		{"only the node of its pod dies", []Event{on(PowerFailure, "n2")}, cluster(Idle, "n3", "n2", "n3"), Hangs, Hangs},
		{"its node dies, and the next may choose the dead pod", []Event{on(PowerFailure, "n1")}, cluster(Busy, "n1", "n2", "n1", "n3"), Hangs, Hangs},
		{"its node dies, and it sends later", []Event{on(PowerFailure, "n1")}, cluster(Idle, "n1", "n1", "n1", "n3"), Reset, Reset},
		{"its node forgets it, and has one pod", []Event{on(FlushConntrack, "n1")}, local(Idle, "n1"), Alive, Alive},
		{"its node forgets it, and has a choice", []Event{on(FlushConntrack, "n3")}, cluster(Idle, "n3", "n1", "n3"), Hangs, Hangs},
		{"another node has lost its rules", []Event{on(FlushRuleset, "n3")}, local(Idle, "n1"), Alive, Alive},
		{"its node has lost its rules", []Event{on(FlushRuleset, "n1")}, local(Idle, "n1"), Hangs, Reset},
		{"another node is split off", []Event{on(Split, "n3")}, cluster(Idle, "n1", "n1", "n1"), Alive, Alive},
		{"a frozen kube-proxy misses a death", []Event{frozen(KubeProxy, "n3"), on(PowerFailure, "n2")}, cluster(Idle, "n3", "n1", "n3"), Hangs, Hangs},
		{"it comes from a pod, and another node dies", []Event{on(PowerFailure, "n2")}, fromPod, Alive, Alive},
		{"its node's network stops first, and it never sends", []Event{on(NetworkFirst, "n3")}, cluster(Silent, "n3", "n1", "n3"), Hangs, Hangs},
		{"the node of its pod pauses", []Event{on(Pause, "n1")}, cluster(Busy, "n3", "n1", "n3"), Alive, Alive},
		{"it opens while another pod's node pauses", []Event{on(Pause, "n2")}, cluster(Fresh, "n1", "n1", "n3", "n1"), Hangs, Alive},
		{"it opens while a node without pods pauses", []Event{on(Pause, "n4")}, cluster(Fresh, "n1", "n1", "n3", "n1"), Reset, Alive},
		{"its client is a pod, and the server's node pauses", []Event{on(Pause, "n1")}, inside, Alive, Alive},
		{"its node pauses, and keeps the address", []Event{on(Pause, "n1")}, local(Busy, "n1"), Alive, Alive},
		{"its node pauses, and loses the address", []Event{on(Pause, "n1")}, local(Busy, "n1", "n2"), Reset, Reset},
		{"its node loses a network that it does not need", []Event{on(BlockManagement, "n1")}, local(Busy, "n1", "n2"), Reset, Alive},
		{"its pod terminates, and still answers", []Event{{Kind: Rollout}}, old, Alive, Alive},
		{"its pod has terminated", []Event{{Kind: Rollout}, {Kind: OldPodsEnd}}, old, Reset, Reset},
		{"the address moves, and the switch rewrites it", []Event{{Kind: Move, To: "n2"}}, forwarded, Reset, Reset},
		{"it could stay, and the switch rewrites it", []Event{on(Cordon, "n3")}, forwardedToOther, Reset, Alive},
		{"it opens after a move that the router has missed", []Event{missed}, cluster(Busy, "n3", "n1", "n3", "n2"), Reset, Alive},
		{"it opens after such a move, and the switch rewrites it", []Event{missed}, forwardedToOther, Reset, Reset},
		{"it is UDP, and the address moves", []Event{move}, udp(local(Busy, "n1", "n2")), Reset, Alive},
		{"it is UDP, and its node dies", []Event{on(PowerFailure, "n1")}, udp(local(Busy, "n1", "n2")), Reset, Reset},
		{"it is UDP, and the node of its pod pauses", []Event{on(Pause, "n1")}, udp(cluster(Busy, "n3", "n1", "n3")), Reset, Reset},
		{"it is UDP, and that pause is over", []Event{on(Pause, "n1"), on(Cordon, "n2")}, udp(local(Idle, "n1")), Alive, Alive},
		{"it is UDP, and another node pauses", []Event{on(Pause, "n2")}, udp(cluster(Busy, "n3", "n1", "n3")), Alive, Alive},
		{"it is UDP, and its pod terminates", []Event{{Kind: Rollout}}, udp(old), Reset, Reset},
	} {
		for container, want := range map[bool]Outcome{false: tc.without, true: tc.with} {
			steps := History{Start: State{Container: container, Pods: []string{"n1", "n2"}}, Events: tc.events}.Steps()
			if got := steps[len(steps)-1].Least(tc.c); got != want {
				t.Errorf("%s, container %v: at least %v, want %v", tc.name, container, got, want)
			}
		}
	}
}

// Without the container, these events do not happen.
func TestFailureOfTheContainerExcusesNothing(t *testing.T) {
	freeze := Event{Kind: Freeze, Process: Steering, Nodes: []string{"n1", "n2"}}
	death := Event{Kind: PowerFailure, Nodes: []string{"n2"}}
	steps := History{Start: State{Container: true, Pods: []string{"n1", "n2"}}, Events: []Event{freeze, {Kind: Wait}, death}}.Steps()
	for _, s := range steps {
		c := Connection{Service: Service{Local: true}, Use: Idle, Node: "n1", PodNode: "n1", Entries: []string{"n1"}}
		if got := s.Least(c); got != Alive || !s.After.Serves() {
			t.Errorf("%v: a connection is at least %v, and new ones are served: %v", s.Event, got, s.After.Serves())
		}
	}
}

func TestOnlyALostNodeStallsSearches(t *testing.T) {
	halt := Event{Kind: Halt, Nodes: []string{"n1"}}
	restart := Event{Kind: Halt, Nodes: []string{"n1"}, Ends: true}
	moved := Connection{Node: "n2", Entries: []string{"n2", "n3"}}
	direct := Connection{Node: "n2", Entries: []string{"n2"}}
	for _, tc := range []struct {
		name      string
		event     Event
		container bool
		c         Connection
		want      bool
	}{
		{"another node halts", halt, true, moved, true},
		{"its packets enter at its own node", halt, true, direct, false},
		{"there is no container", halt, false, moved, false},
		{"the node returns", restart, true, moved, false},
		{"another node is drained", Event{Kind: Drain, Nodes: []string{"n1"}}, true, moved, false},
	} {
		step := Step{Event: tc.event, Before: State{Container: tc.container}}
		if got := len(step.Delays(tc.c)) > 0; got != tc.want {
			t.Errorf("%s: the search stalls: %v, want %v", tc.name, got, tc.want)
		}
	}
}
