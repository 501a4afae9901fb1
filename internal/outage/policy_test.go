package outage

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"heraldlb.io/herald/e2etest/long"
)

func TestPolicy(t *testing.T) {
	for _, tc := range []struct {
		name   string
		marked bool
		is     nodeState // of n0, whose boot was "a"
		want   decision
	}{
		{"the node is up", false, nodeState{member: true, boot: "a"}, 0},
		{"its speaker has stopped", false, nodeState{boot: "a"}, 0},
		{"it does not answer", false, nodeState{unreachable: true, boot: "a"}, notReady},
		{"it still does not answer", true, nodeState{unreachable: true, boot: "a"}, notReady},
		{"it does not answer, but sends heartbeats", false, nodeState{unreachable: true, alive: true, boot: "a"}, 0},
		{"it sends heartbeats after its pods were marked", true, nodeState{unreachable: true, alive: true, boot: "a"}, ready},
		{"it answers, but has no speaker yet", true, nodeState{boot: "a"}, 0},
		{"it has returned", true, nodeState{member: true, boot: "a"}, ready},
		{"it has rebooted", true, nodeState{member: true, boot: "b"}, 0},
	} {
		p := policy{percent: 34, marked: map[string]string{}}
		if tc.marked {
			p.marked["n0"] = "a"
		}
		if got := p.decide(map[string]nodeState{"n0": tc.is, "n1": {member: true}, "n2": {member: true}})["n0"]; got != tc.want {
			t.Errorf("%s: %d, want %d", tc.name, got, tc.want)
		}
	}
}

func TestMaximumShareOfDeadNodes(t *testing.T) {
	for _, tc := range []struct{ nodes, percent, most int }{{3, 34, 1}, {4, 34, 1}, {5, 34, 1}, {6, 34, 2}, {9, 34, 3}, {100, 34, 34}, {100, 1, 1}, {20, 1, 1}, {10, 50, 5}} {
		for dead := range tc.nodes {
			nodes := map[string]nodeState{}
			for i := range tc.nodes {
				nodes[fmt.Sprint(i)] = nodeState{unreachable: i < dead}
			}
			p := policy{percent: tc.percent, marked: map[string]string{}}
			want := dead
			if dead > tc.most {
				want = 0
			}
			if got := len(p.decide(nodes)); got != want {
				t.Errorf("%d nodes, %d unreachable: the pods of %d are marked, want %d", tc.nodes, dead, got, want)
			}
		}
	}
}

// machine is a node in a model, with its real and its known state.
type machine struct {
	power, network, api bool // it is on, reaches other nodes, and reaches the API server
	boots               int
	nodeState
	marked bool // its pods are marked as not ready
}

func (m *machine) start() {
	if !m.power {
		m.power = true
		m.boots++
	}
}

// Nodes and their networks fail at random. Pods are marked only on nodes that are unreachable without a sign of life,
// never on many at the same time, and no pod remains marked when all nodes work again.
func TestRandomHistoriesOfFailures(t *testing.T) {
	long.Computes(t)
	marks := 0
	for seed := range uint64(3000) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := 3 + random.IntN(8)
		nodes := map[string]*machine{}
		for i := range n {
			nodes[fmt.Sprint("n", i)] = &machine{power: true, network: true, api: true}
		}
		p := policy{percent: 34, marked: map[string]string{}}
		step := func() {
			joined := 0
			for _, m := range nodes {
				if m.power && m.network {
					joined++
				}
			}
			now, silent := map[string]nodeState{}, 0
			for name, m := range nodes {
				if boot := fmt.Sprint(m.boots); m.power && m.api && m.boot != boot {
					m.boot, m.marked = boot, false // the kubelet reports the pods' state
				}
				answers, was := m.power && m.network, m.unreachable
				m.unreachable = 2*joined > n && !answers
				m.member = answers && m.boot == fmt.Sprint(m.boots)                                    // without the kubelet there is no speaker
				m.alive = m.unreachable && (m.alive || was && m.power && m.api && random.IntN(3) == 0) // a heartbeat
				now[name] = m.nodeState
				if m.unreachable && !m.alive {
					silent++
				}
			}
			for name, v := range p.decide(now) {
				m := nodes[name]
				if v == ready {
					if !m.marked {
						t.Fatalf("seed %d: the pods of %s are restored, but were not marked", seed, name)
					}
					m.marked = false
					continue
				}
				if !m.unreachable || m.alive || !m.marked && silent > max(1, n*34/100) {
					t.Fatalf("seed %d: the pods of %s are marked: %+v, %d of %d nodes do not answer", seed, name, m.nodeState, silent, n)
				}
				m.marked = true
				marks++
			}
		}
		for range 60 {
			m := nodes[fmt.Sprint("n", random.IntN(n))]
			switch random.IntN(8) {
			case 0:
				m.power = false
			case 1, 2:
				m.start()
			case 3:
				m.network = false
			case 4, 5:
				m.network = true
			case 6:
				m.api = !m.api
			}
			if random.IntN(5) > 0 { // otherwise the API server is down
				step()
			}
		}
		for _, m := range nodes {
			m.start()
			m.network, m.api = true, true
		}
		step()
		for name, m := range nodes {
			if m.marked || len(p.marked) > 0 {
				t.Fatalf("seed %d: all nodes work, but the pods of %s are marked; the policy has %v", seed, name, p.marked)
			}
		}
	}
	if marks < 1000 {
		t.Errorf("pods were marked only %d times", marks)
	}
}
