package histories

import (
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/histories/plan"
)

// knownFault is a fault of Herald that histories are expected to find.
type knownFault struct {
	letter string
	what   string
	// seed is a recorded history that always shows the fault. It is 0 if the fault depends on a race.
	seed uint64
	// plain is set if the fault also occurs without the steering container.
	plain bool
	// explains reports whether a violation after a step looks like the fault. It also hides other faults that look alike.
	explains func(v violation, step plan.Step, c plan.Cluster) bool
}

// knownFaults is the table of expected failures. When you have fixed a fault, its seed fails until you delete its row. A violation
// counts for the first row that explains it.
var knownFaults = []knownFault{{
	letter: "C", seed: 900008, plain: true,
	what: "heraldctl status calls a Service reachable when only frozen speakers are left to announce it",
	explains: func(v violation, step plan.Step, _ plan.Cluster) bool {
		return v.is(unreported) && v.service.Local && step.After.Frozen(plan.Speaker) && !step.After.Serves()
	},
}, {
	letter: "E", seed: 900010, plain: true,
	what: "heraldctl status calls a Service reachable while all speakers are frozen",
	explains: func(v violation, step plan.Step, c plan.Cluster) bool {
		return v.is(unreported) && step.After.Running(plan.Speaker, c.Nodes) == 0
	},
}, {
	letter: "F", seed: 900011, plain: true,
	what: "reports ignore what clients get from a node that only they can reach",
	explains: func(v violation, step plan.Step, _ plan.Cluster) bool {
		return v.is(unreported, falseAlarm) && step.After.Has(plan.Split)
	},
}, {
	letter: "G",
	what:   "after a flush, a node counts as healthy when kube-proxy has written the rules of one IP version again",
	explains: func(v violation, step plan.Step, c plan.Cluster) bool {
		hasOtherVersion := func(s plan.Service) bool { return s.IPv4 && v.service.IPv6 || s.IPv6 && v.service.IPv4 }
		staysFlushed := step.Before.Has(plan.FlushRuleset) && step.After.Has(plan.FlushRuleset)
		return v.is(notServed, farFromPod) && staysFlushed && slices.ContainsFunc(c.Services, hasOtherVersion)
	},
}, {
	letter: "H", plain: true,
	what: "after a flush, kube-proxy can keep a UDP flow to a pod that is gone, and Herald neither deletes nor reports it",
	explains: func(v violation, step plan.Step, _ plan.Cluster) bool {
		return v.is(unreported) && strings.Contains(v.details, oldFlow) && step.Before.Has(plan.FlushRuleset)
	},
}}

// plainFaults returns the known faults of an installation without the steering container.
func plainFaults() []knownFault {
	return slices.DeleteFunc(slices.Clone(knownFaults), func(f knownFault) bool { return !f.plain })
}

// seedsOfKnownFaults returns the seeds of the table, each once.
func seedsOfKnownFaults() (seeds []uint64) {
	for _, f := range knownFaults {
		if f.seed != 0 && !slices.Contains(seeds, f.seed) {
			seeds = append(seeds, f.seed)
		}
	}
	return seeds
}

// checkKnown fails the test for each violation that no known fault explains, and for each known fault that its seed does not show.
func checkKnown(t *testing.T, known []knownFault, h plan.History, found []violation) {
	steps, shown := h.Steps(), map[string]bool{}
	for _, v := range found {
		i := slices.IndexFunc(known, func(f knownFault) bool { return f.explains(v, steps[v.event-1], h.Cluster) })
		if i < 0 {
			t.Error(v)
			continue
		}
		shown[known[i].letter] = true
		t.Logf("known fault %s: %v", known[i].letter, v)
	}
	for _, f := range known {
		if f.seed == h.Seed && f.seed != 0 && !shown[f.letter] {
			t.Errorf("seed %d no longer shows fault %s (%s): if it is fixed, delete its row from knownFaults", h.Seed, f.letter, f.what)
		}
	}
}
