package agent

import (
	"errors"
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/steering"
)

var (
	shop, mail = netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("192.0.2.101")
	rewritten  = steering.Finding{Stays: v1beta1.StaysPacketsRewritten}
)

// expectFindings checks what the speaker knows after some time.
func (p *pod) expectFindings(t *testing.T, story string, wait time.Duration, want steering.Preflight) {
	t.Helper()
	if got := p.after(wait).Preflight; !maps.EqualFunc(got, want, steering.Finding.Equal) {
		t.Errorf("%s: the findings are %v, want %v", story, got, want)
	}
}

func TestAddressIsTestedEachTimeThatItWouldLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{inherits: true, findings: steering.Preflight{mail: rewritten}}
		p := newPod(t, k)
		p.Steer(tableWith("n2"))
		p.expectFindings(t, "no address would leave", time.Minute, nil)
		p.Preflight(steering.Leaving{shop: 0, mail: 0})
		p.expectFindings(t, "two would", 0, steering.Preflight{shop: {}, mail: rewritten})

		k.change(func() { k.findings = steering.Preflight{shop: rewritten} })
		p.expectFindings(t, "the tests are repeated", time.Minute, steering.Preflight{shop: rewritten, mail: {}})
		p.Preflight(nil)
		p.expectFindings(t, "both are to stay", 0, nil)
		k.change(func() { k.findings = steering.Preflight{mail: rewritten} })
		p.Preflight(steering.Leaving{mail: 0})
		p.expectFindings(t, "one would leave later", time.Second, steering.Preflight{mail: rewritten})

		flows := []netip.Addr{netip.MustParseAddr("10.0.0.1")}
		k.change(func() { k.findings = steering.Preflight{mail: {Flows: flows}} })
		p.Preflight(steering.Leaving{mail: 1})
		p.expectFindings(t, "its pods change", time.Second, steering.Preflight{mail: {Revision: 1, Flows: flows}})

		k.change(func() { k.outcome.Fault = steering.Fault{Reason: "LoopbackBlocked"} })
		p.expectFindings(t, "the node no longer steers", time.Minute, nil)
	})
}

// Connections that open before the move depend on the old owner.
func TestAddressesOfADrainWaitOnlyForTheirTests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{inherits: true}
		p := newPod(t, k)
		go p.server.updateLingering(t.Context())
		p.Steer(tableWith("n2"))
		p.after(renewInterval / 2)
		k.change(func() { k.renewed = 0 })
		for revision := range 10 {
			p.Preflight(steering.Leaving{shop: revision})
			p.expectFindings(t, "another pod is replaced", 0, steering.Preflight{shop: {Revision: revision}})
		}
		p.after(renewInterval)
		k.change(func() {
			if k.renewed != 1 {
				t.Errorf("the rules were renewed %d times in one interval", k.renewed)
			}
		})
	})
}

func TestEndlessTestsUseAQuarterOfACore(t *testing.T) {
	for _, took := range []time.Duration{20 * time.Millisecond, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var budget cpuBudget
			var used time.Duration
			for began := time.Now(); time.Since(began) < time.Hour; used += took {
				time.Sleep(took)
				time.Sleep(budget.spend(took))
			}
			if used.Round(time.Minute) != 15*time.Minute {
				t.Errorf("tests of %v have used %v in an hour", took, used)
			}
		})
	}
}

func TestNoAddressPassesATestThatCannotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{inherits: true, findings: steering.Preflight{mail: rewritten}, untestable: errors.New("no socket")}
		p := newPod(t, k)
		p.Steer(tableWith("n2"))
		p.Preflight(steering.Leaving{shop: 0, mail: 0})
		p.expectFindings(t, "the test fails midway", time.Minute, steering.Preflight{shop: {Stays: v1beta1.StaysUntested}, mail: rewritten})
		k.change(func() { k.untestable = nil })
		p.expectFindings(t, "it works again", time.Minute, steering.Preflight{shop: {}, mail: rewritten})
	})
}
