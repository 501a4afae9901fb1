package histories

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// symptom is a kind of violation.
type symptom string

const (
	hangs        symptom = "connections hang"
	reset        symptom = "connections are reset"
	corrupted    symptom = "connections deliver wrong data"
	affinityLost symptom = "clients lose their affinity"
	notServed    symptom = "new connections fail"
	farFromPod   symptom = "connections depend on a further node"
	falseAlarm   symptom = "false alarm"
	unreported   symptom = "a failure is not reported"
	noisy        symptom = "the idle cluster is not quiet"
	notListed    symptom = "nft cannot list the rules"
	notLoaded    symptom = "nft cannot load its own listing"
)

// violation is what a judge has found.
type violation struct {
	symptom symptom
	service plan.Service // the zero Service if it is about none
	details string
	event   int // after which it was found, counted from 1
}

func (v violation) Error() string {
	return fmt.Sprintf("after event %d: %s: %s", v.event, v.symptom, v.details)
}

func (v violation) is(symptoms ...symptom) bool { return slices.Contains(symptoms, v.symptom) }

// player plays one history.
type player struct {
	*cluster
	clients    *clients
	quiet      float64 // frames per second before the history
	event      int     // the number of the current one
	violations []violation
	excused    map[excused]time.Duration // for how long
	frozenAt   time.Time                 // of the last steering container
}

// excused is an address that would have had a violation after an event, but for a limit.
type excused struct {
	limit excuse.Limit
	addr  netip.Addr
	event int
}

// play plays a history on a lab of its own, and returns what the judges have found. It counts their excuses.
func play(t *testing.T, root string, h plan.History, tally *excuse.Tally) []violation {
	t.Logf("%vTo repeat it, as root: make histories HISTORIES='-seeds %d -run %s'", h, h.Seed, t.Name())
	c := startCluster(t, root, h)
	p := &player{cluster: c, clients: startClients(c), excused: map[excused]time.Duration{}}
	p.quiet = p.frameRate(h.Start, 2*glance) // before any client has sent, which is enough to cause some faults
	if p.waitUntilServed(plan.Step{After: h.Start}); len(p.violations) > 0 {
		t.Fatalf("the history cannot begin: %v", p.violations)
	}
	wait.Within(p, patience, func(context.Context) error { return p.clients.connect(h.Start) })
	for i, step := range h.Steps() {
		p.event = i + 1
		p.playStep(step, p.event == len(h.Events))
	}
	for e, lasted := range p.excused {
		tally.Add(e.limit, lasted)
	}
	return p.violations
}

// playStep makes an event happen while the clients are busy, asks the judges, and opens the connections for the next event.
func (p *player) playStep(step plan.Step, last bool) {
	p.Logf("%s event %d, with %d connections: %s", time.Now().UTC().Format(time.TimeOnly), p.event, len(p.clients.all()), step.Event)
	if step.Kind == plan.Freeze && step.Process == plan.Steering && !step.Ends {
		p.frozenAt = time.Now()
	}
	step.SinceFreeze = time.Since(p.frozenAt)
	affinities := p.clients.beginAffinities(step)
	if step.Missed {
		p.performMissed(step)
	}
	stop := p.clients.keepBusy()
	if !step.Missed {
		p.perform(step)
	}
	time.Sleep(step.Settle)
	p.judgeConnections(step)
	p.judgePlacement(step)
	stop()
	p.judgeAffinity(step, affinities)
	idle := glance
	if last { // no later event would show what the speakers' next attempts cause
		idle = round
	}
	p.judgeQuiet(step.After, idle)
	p.judgeTruth(step.After)
	p.judgeNeighbors(step.After)
	if !last {
		_ = p.clients.connect(step.After) // the judges have found out whether new connections work
	}
}

// performMissed makes an event happen that the router misses: see plan.Event.Missed.
func (p *player) performMissed(step plan.Step) {
	const (
		unused   = 4 * time.Second // the former owner finds that it has no connections
		outdated = 8 * time.Second // the others have had that report for long enough to trust it
	)
	p.clients.release(func(*connection) bool { return true })
	for _, a := range p.addresses() {
		p.run(lab.Router, "ip", "neighbor", "change", a.String(), "dev", "eth0", "nud", "permanent")
	}
	p.perform(step)
	time.Sleep(unused)
	_ = p.clients.connect(step.After) // with policy Local, a former owner without a pod drops them
	time.Sleep(outdated)
	p.run(lab.Router, "ip", "neighbor", "flush", "dev", "eth0", "nud", "permanent")
}

func (p *player) report(v violation) {
	v.event = p.event
	p.violations = append(p.violations, v)
}

// excuse records that a limit has spared an address a violation. It counts once for each event.
func (p *player) excuse(l excuse.Limit, addr netip.Addr, lasted time.Duration) {
	e := excused{l, addr, p.event}
	if _, known := p.excused[e]; !known {
		p.Logf("excuse for %v: %s", addr, l.Name)
	}
	p.excused[e] = max(p.excused[e], lasted)
}

// hasFound reports whether a judge has found one of some symptoms. Those that last are reported once in a history, because to
// find them again would cost the judge's whole patience after each event.
func (p *player) hasFound(symptoms ...symptom) bool {
	return slices.ContainsFunc(p.violations, func(v violation) bool { return v.is(symptoms...) })
}
