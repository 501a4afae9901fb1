package script

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// randomActions has the actions of random steps. Some are there twice, to be more likely.
var randomActions = []Action{
	Block, Block, Unplug, Isolate, Isolate, Lose, Delay, Restart, Restart, Crash, Hang, Pause, PowerOff, Halt, NoAPI,
	Cordon, Drain, Unready, Prefer, Create, Rollout, Rollout, Delete, Move,
}

// shortest is how long the actions take at least for which a process has to start.
var shortest = map[Action]time.Duration{
	Restart: time.Second, Crash: 500 * time.Millisecond, PowerOff: 5 * time.Second, Halt: 5 * time.Second,
}

// longest is how long a step lasts at most. It is more than the restart grace.
const longest = 45 * time.Second

type generator struct {
	*rand.Rand
	script   Script
	services []string
}

// Generate returns the history of a seed: up to three Services at the start, and up to twelve steps, which often overlap.
func Generate(seed uint64) Script {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.script = Script{Nodes: 2 + g.IntN(MaxNodes-1), Networks: 1 + g.IntN(2)}
	if g.oneIn(2) {
		g.script.Option = pick(g.Rand, options)
	}
	for range pick(g.Rand, []int{1, 1, 1, 2, 3}) { // a history ends with the first address that breaks a rule
		g.add(0, Create, nil, 0)
	}
	at := g.between(time.Second, 10*time.Second)
	for range 1 + g.IntN(4) {
		first := g.add(at, pick(g.Rand, randomActions), nil, longest)
		for range g.IntN(3) { // most faults of Herald need a second event during the first
			span := max(first.For, time.Second)
			g.add(at+g.between(span/100, span), pick(g.Rand, randomActions), first.Nodes, span)
		}
		at = g.script.Steps[len(g.script.Steps)-1].At + g.between(time.Second, 20*time.Second)
	}
	if g.oneIn(3) {
		g.script.Stranger = pick(g.Rand, g.services)
	}
	return g.script
}

// add adds a step that lasts for some time at most, and is likely to hit one of the nodes near.
// It does not begin before the last step.
func (g *generator) add(at time.Duration, action Action, near []string, most time.Duration) Step {
	if steps := g.script.Steps; len(steps) > 0 {
		at = max(at, steps[len(steps)-1].At)
	}
	step, f := Step{At: at, Action: action}, forms[action]
	switch {
	case action == Create:
		step.Action, step.Service = pick(g.Rand, []Action{Create, CreateLocal}), string(rune('a'+len(g.services)))
		g.services = append(g.services, step.Service)
	case f.service:
		step.Service = pick(g.Rand, g.services)
	}
	if f.nodes {
		step.Nodes = g.nodes(action, near)
	}
	if f.network {
		step.Network = pick(g.Rand, g.script.NetworkNames())
	}
	if f.lasts {
		least := cmp.Or(shortest[action], pick(g.Rand, []time.Duration{100 * time.Millisecond, 2 * time.Second}))
		step.For = g.between(least, max(least, most))
	}
	g.script.Steps = append(g.script.Steps, step)
	return step
}

// nodes returns the nodes of a step. Most faults hit one node.
func (g *generator) nodes(action Action, near []string) []string {
	all := g.script.NodeNames()
	if action == Create || action == Rollout || action == Isolate || action != Move && g.oneIn(6) {
		g.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return slices.Sorted(slices.Values(all[:1+g.IntN(len(all))]))
	}
	if len(near) > 0 && !g.oneIn(3) {
		all = near
	}
	return []string{pick(g.Rand, all)}
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// between returns a duration, with the same chance for each order of magnitude.
func (g *generator) between(least, most time.Duration) time.Duration {
	factor := math.Pow(float64(most)/float64(least), g.Float64())
	return time.Duration(float64(least) * factor).Round(10 * time.Millisecond)
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }
