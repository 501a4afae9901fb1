// Package simulation runs whole speakers in virtual time: the real loop, planner, gossip and layer 2, with the timers that
// Herald ships. It replaces only their edges, and judges by what arrives on the wire. It must never read a speaker's
// decisions to reach a verdict. docs/simulation.md says how to use it.
//
//	world.go      plays a script
//	network.go    switches, and the hosts that answer ARP
//	node.go       a node and its speaker's process
//	sockets.go    the edge of layer 2
//	gossip.go     the edge of gossip
//	api.go        the API server
//	service.go    a Service and its pods
//	steering.go   the steering container
//	reach.go      the edge of the checks for reachability
//	judge.go      the rules
//	moves.go      the causes for which an address may move
//	excuses.go    the documented limits of these rules
package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/config"
)

// calm is how long a history goes on after its last step. It is longer than an owner waits to probe for a stranger again.
const calm = 12 * time.Second

// Result is the verdict on a history, which ends when a rule is broken.
type Result struct {
	Broken  Rule // empty if none is
	Message string
	Moves   int               // of addresses from one node to another
	Owners  map[string]string // the last node of each Service
}

// Play plays a script, and counts its excuses. If trace is not nil, it gets the steps, the answers and the speakers' logs.
func Play(t *testing.T, s script.Script, tally *excuse.Tally, trace *strings.Builder) (result Result) {
	virtual.Test(t, func(t *testing.T) {
		w := &world{script: s, start: time.Now(), config: configOf(t, s.Option), tally: tally, trace: trace}
		w.locked(w.build)
		for over := false; !over; {
			time.Sleep(lookInterval)
			synctest.Wait()
			w.locked(w.ask)
			synctest.Wait()
			w.locked(func() { over = w.judge() })
		}
		w.locked(func() { result = w.finish() })
	})
	return result
}

// world is everything around the speakers.
type world struct {
	script script.Script
	start  time.Time
	config *config.Config
	tally  *excuse.Tally
	trace  *strings.Builder

	// mu guards all that the simulation changes. The methods that speakers call lock it, and all others expect it locked.
	// Nobody may wait with it: virtual time would stand still.
	mu       sync.Mutex
	nodes    []*node
	services []*service
	ports    []*port
	gateway  *port
	client   *port
	stranger *port // or nil
	inForce  []*script.Step
	result   Result
	over     bool

	undecidable bool // see lostProbes
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// after calls f later, unless the history is over by then.
func (w *world) after(d time.Duration, f func()) {
	time.AfterFunc(d, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.over {
			f()
		}
	})
}

func (w *world) now() time.Duration { return time.Since(w.start) }

func (w *world) log(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%8.3f %s\n", w.now().Seconds(), fmt.Sprintf(format, args...))
	}
}

func between(least, most time.Duration) time.Duration { return least + rand.N(most-least) }

func (w *world) build() {
	w.addHosts()
	for i, name := range w.script.NodeNames() {
		w.addNode(name, byte(11+i))
	}
	times := map[time.Duration]bool{0: true}
	for _, step := range w.script.Steps {
		times[step.At], times[step.End()] = true, true
	}
	for at := range times {
		w.after(at, w.advance)
	}
}

func (w *world) finish() Result {
	w.over, w.result.Owners = true, map[string]string{}
	for _, n := range w.nodes {
		n.kill()
	}
	for _, s := range w.services {
		if s.owner != nil {
			w.result.Owners[s.name] = s.owner.name
		}
	}
	return w.result
}

// advance begins and ends the steps that are due now.
func (w *world) advance() {
	for _, s := range w.services {
		s.updateCauses() // one may have begun since the last look, and end now
	}
	w.inForce = nil
	for i, step := range w.script.Steps {
		switch w.now() {
		case step.At:
			w.log("== %v", step)
			w.begin(step)
			w.noteChange(step)
		case step.End():
			w.log("== over: %v", step)
			w.noteChange(step)
		}
		if step.At <= w.now() && w.now() < step.End() {
			w.inForce = append(w.inForce, &w.script.Steps[i])
		}
	}
	w.reconcile()
}

// begin does what a step does once. All other effects follow from the steps in force.
func (w *world) begin(step script.Step) {
	switch step.Action {
	case script.Create, script.CreateLocal:
		w.addService(step)
	case script.Rollout:
		w.service(step.Service).replacePods(step)
	case script.Expect:
		w.service(step.Service).expect(step.Nodes)
	case script.PowerOff:
		w.after(deadPodsTime, w.reconcile)
	}
}

func (w *world) reconcile() {
	for _, n := range w.nodes {
		n.countCompanions()
		n.reconcile()
	}
}

// stepOn returns a step with one of these actions that is in force for a node, or nil. network is empty for the actions
// that have none.
func (w *world) stepOn(node string, network script.Network, actions ...script.Action) *script.Step {
	for _, step := range slices.Backward(w.inForce) {
		if step.Network == network && slices.Contains(actions, step.Action) && slices.Contains(step.Nodes, node) {
			return step
		}
	}
	return nil
}
