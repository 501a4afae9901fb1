package gossip

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// The node n0 loses all packets for a moment, again and again.
func TestFalseAlarms(t *testing.T) {
	for _, tc := range []struct {
		name           string
		gaps           int
		restarts, isUp bool // the speaker restarts in each gap; the node itself answers
		want           []string
	}{
		{"two can be chance", 2, false, false, nil},
		{"three are too many", 3, false, false, []string{"n0"}},
		{"a speaker that restarts was away", 3, true, false, nil},
		{"a node that answers keeps its addresses", 3, false, true, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSimulation(3)
				report := func(instance uint32) {
					m := meta{Health: Health{Interfaces: eth0}, instance: instance, revision: 9}
					for _, r := range c.rings {
						defer r.absences.endAll()
						r.membership.NotifyUpdate(&memberlist.Node{Name: "n0", Addr: []byte{192, 0, 2, 1}, Port: 7947, DMax: speaksHeartbeats, Meta: m.encode(512)})
					}
				}
				n0, n1 := c.rings["n0"], c.rings["n1"]
				if tc.isUp {
					n1.cfg.Answers = always
				}
				report(n0.own.instance)
				open := c.cut
				for range tc.gaps {
					c.run(time.Second)
					c.cut = func(from, to string) bool { return from == "n0" || to == "n0" }
					c.run(400 * time.Millisecond)
					if n1.joined("n0") {
						t.Fatal("the gap was not noticed")
					}
					if tc.restarts {
						n0.membership.detector.instance++
						report(n0.membership.detector.instance)
					}
					c.cut = open
				}
				c.run(time.Second)
				if got := n1.FalselyLost(); !n1.joined("n0") || !slices.Equal(got, tc.want) {
					t.Errorf("n1 reports %q, want %q", got, tc.want)
				}
				time.Sleep(alarmTime)
				if got := n1.FalselyLost(); len(got) > 0 {
					t.Errorf("an hour later, n1 reports %q", got)
				}
			})
		})
	}
}
