package owner

import (
	"container/heap"
	"fmt"
	"maps"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/long"
)

// run runs all events. It returns the owner of each address at the end, as the first node sees it.
func (w *simWorld) run() (places map[string]string) {
	for w.broken == "" && len(w.queue) > 0 {
		e := heap.Pop(&w.queue).(*simEvent)
		w.now = e.at
		e.do()
		w.check()
	}
	places = map[string]string{}
	for _, s := range w.services {
		places[s.name] = w.nodes[0].planner.Decision(s.addr).Owner
	}
	return places
}

// addresses replaces all Services by n that each node can serve.
func (w *simWorld) addresses(n int) {
	w.stranger, w.services = w.services[0].addr.Prev(), nil
	addr := w.stranger
	for i := range n {
		addr = addr.Next()
		w.services = append(w.services, &simService{name: fmt.Sprintf("s%d", i), addr: addr, on: map[string]bool{"n1": true}})
	}
}

// When all speakers are deleted at once, none of them remembers the claims. The connections continue through the same nodes.
func TestRestartedSpeakersResumeTheirAddresses(t *testing.T) {
	for seed := range long.Choose[uint64](30, 100) {
		w := newSimWorld(seed+1, true)
		if w.config().L2Advertisements[0].AllNodes {
			continue // it gets its share all the same
		}
		w.addresses(20 + w.rng.IntN(40))
		const deleted = 10 * time.Second
		for i, n := range w.nodes {
			began := w.between(0, time.Second)
			if i == 0 {
				began += deleted / 2 // it has nothing, and would get its share if all began anew
			}
			w.after(began, n.start)
			w.after(deleted+w.between(0, 200*time.Millisecond), n.stop)
			w.after(deleted+w.between(time.Second, 3*time.Second), n.start)
		}
		var before map[string]string
		w.after(deleted, func() {
			before = map[string]string{}
			for _, s := range w.services {
				before[s.name] = w.nodes[0].planner.Decision(s.addr).Owner
			}
		})
		w.after(2*deleted, w.end)
		if after := w.run(); !maps.Equal(before, after) || w.broken != "" {
			t.Log(w.story())
			t.Fatalf("seed %d: addresses are at %v, and were at %v. %s", seed+1, after, before, w.broken)
		}
	}
}

// All speakers of a cluster start at about the same time, as after a power cut, or many join a few that have been there, and find new
// Services: whoever is ready first must not have all addresses, which nobody would take from it again.
func TestSpeakersThatStartTogetherShareTheAddresses(t *testing.T) {
	histories := long.Choose(30, 100)
	worst := 0.0
	for seed := range uint64(histories) {
		w := newSimWorld(seed+1, true)
		w.addresses(20 + w.rng.IntN(40))
		before := 0 // nodes that are there already
		if w.chance(0.5) {
			before = 1 + w.rng.IntN(len(w.nodes)-1)
		}
		fresh := w.services[len(w.services)*before/len(w.nodes):]
		if before > 0 {
			for _, s := range fresh {
				s.gone = true
			}
		}
		for _, n := range w.nodes[:before] {
			w.after(w.between(0, time.Second), n.start)
		}
		const batch = 6 * time.Second
		for _, n := range w.nodes[before:] {
			w.after(batch+w.between(0, time.Second), n.start)
		}
		w.after(batch+1500*time.Millisecond, func() { // all are in the ring, and some do not say yet what they can announce
			for _, s := range fresh {
				s.gone = false
				w.tell(s)
			}
		})
		w.after(2*batch, w.end)
		counts := map[string]int{}
		most := 0
		for _, owner := range w.run() {
			counts[owner]++
			most = max(most, counts[owner])
		}
		total, n := len(w.services), len(w.nodes)
		bound := max((total+n-1)/n, 5*total/(4*n))
		worst = max(worst, float64(most*n)/float64(total))
		if w.broken != "" || most > bound || counts[""] > 0 {
			t.Log(w.story())
			t.Fatalf("seed %d: %d of %d nodes were there before: of %d addresses they have %v, want at most %d each. %s", seed+1, before, n, total, counts, bound, w.broken)
		}
	}
	t.Logf("%d starts; the fullest node had %.2f times the mean", histories, worst)
}
