package gossip

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A member that was cut off has lost all others, and says so when it returns.
func TestOnlyOwnRequestsDecideThatAMemberIsLost(t *testing.T) {
	for name, tell := range map[string]func(r *Ring){
		"memberlist calls it dead": func(r *Ring) { memberLeaves(r, "n1") },
		"a full state calls it lost while this member looks for absent peers": func(r *Ring) {
			r.setReady(errors.New("looking for absent peers"))
			r.handleMessage(message(lostSection(r.members["n1"])))
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, isTrue := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					c := newSimulation(5)
					r := c.rings["n0"]
					c.run(time.Second)
					c.dead["n1"] = isTrue
					tell(r)
					if !r.joined("n1") {
						t.Error("the member is lost before it was asked")
					}
					c.schedule(0, r, nil)
					c.run(maxUnanswered * r.tuning.answer)
					if isLost := !r.joined("n1"); isLost != isTrue {
						t.Errorf("the report is true: %t. The member is lost: %t", isTrue, isLost)
					}
				})
			}
		})
	}
}

// Memberlist reports a death only once. Without its report, a lost member would be asked forever.
func TestLostMemberIsForgottenIfMemberlistHasCalledItDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulation(3)
		r := c.rings["n0"]
		memberLeaves(r, "n1")
		c.run(time.Second)
		c.dead["n1"], c.dead["n2"] = true, true
		c.run(time.Second)
		if got := r.Suspected(); !slices.Equal(got, []string{"n2"}) {
			t.Errorf("it still asks %q, want only n2", got)
		}
	})
}

func TestMemberThatSaysThatItStopsIsLostWhenItLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulation(3)
		r, leaving := c.rings["n0"], c.rings["n1"]
		leaving.SetHealth(Health{Draining: true})
		r.handleMessage(message(writeHealth(leaving.self, directSize)...))
		memberLeaves(r, "n1")
		if r.joined("n1") {
			t.Error("it is still a member")
		}
	})
}

// TCP repeats a lost segment after 0.2 s, also if the process that wrote it has ended.
func TestFullStateOfACrashedSpeakerDoesNotDelayItsLoss(t *testing.T) {
	for late := time.Duration(0); late <= 400*time.Millisecond; late += 20 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c := newSimulation(3)
			c.run(time.Second)
			c.schedule(late, c.rings["n0"], c.rings["n1"].fullState())
			c.dead["n1"] = true
			c.run(500 * time.Millisecond)
			if !c.detected() {
				t.Errorf("its state has arrived after %v, and it is still a member", late)
			}
		})
	}
}
