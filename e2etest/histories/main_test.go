// Package histories asks whether the steering container makes a cluster worse than it is without it.
//
// A seed chooses a cluster and a history of events (package plan). The test plays it on a light lab while clients use the
// Services, and after each event six judges look at the result: connections, affinity, placement, truth, quiet and neighbors.
// Each history is also played without the container. If it fails there, a judge asks too much, or the fault has nothing
// to do with the container.
//
// The judges must never know a fault of Herald. Only the table knownFaults does.
package histories

import (
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/long"
)

// fixedSeeds are played by default, and in CI.
var fixedSeeds = []uint64{77101, 900002, 900004, 900005, 900001, 900003, 900014}

// mendedSeeds once showed a fault. They are played before new seeds.
var mendedSeeds = []uint64{900006, 900007, 671588, 900009, 900012, 900013, 1410024, 1410030, 1410038, 1420023}

var (
	newSeeds     = flag.Duration("new-seeds", 0, "for how long to play new seeds, after those of the known faults")
	labs         = flag.Int("labs", 4, "how many histories are played at a time")
	manifestName = flag.String("manifest", "herald.yaml", "the manifest with the container, such as herald-with-return-path.yaml")
)

func init() {
	flag.Func("seeds", "seeds to play instead of the fixed ones, such as 7 or 1-40,52", func(list string) (err error) {
		fixedSeeds, err = parseSeeds(list)
		return err
	})
}

func parseSeeds(list string) (seeds []uint64, err error) {
	for part := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 32)
		last, lastErr := strconv.ParseUint(to, 10, 32)
		if firstErr != nil || lastErr != nil || last < first {
			return nil, fmt.Errorf("%q is no seed or range of seeds: write 7 or 1-40", part)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds, nil
}

func TestMain(m *testing.M) { install.OwnMain(m) }

// seeds returns the seeds that the flags select.
func seeds() iter.Seq[uint64] {
	if *newSeeds == 0 {
		return slices.Values(fixedSeeds)
	}
	return func(yield func(uint64) bool) {
		end := time.Now().Add(*newSeeds)
		for _, seed := range append(seedsOfKnownFaults(), mendedSeeds...) {
			if !yield(seed) {
				return
			}
		}
		for time.Now().Before(end) {
			if !yield(uint64(rand.Uint32())) {
				return
			}
		}
	}
}

func TestHistories(t *testing.T) {
	root, err := install.Root()
	if err != nil {
		t.Fatal(err)
	}
	var tally excuse.Tally
	// Not t.Parallel, which would start no test before the last seed is chosen.
	var running sync.WaitGroup
	free := make(chan struct{}, max(*labs, 1))
	start := func(name string, test func(*testing.T)) {
		free <- struct{}{}
		running.Go(func() {
			defer func() { <-free }()
			t.Run(name, test)
		})
	}
	for seed := range seeds() {
		h := plan.Generate(seed)
		start(fmt.Sprint("steering-", seed), func(t *testing.T) {
			checkKnown(t, knownFaults, h, play(t, root, h, &tally))
		})
		start(fmt.Sprint("plain-", seed), func(t *testing.T) {
			long.Only(t) // it shows that the judges ask no more than the plain installation gives
			plain := h.WithoutContainer()
			checkKnown(t, plainFaults(), plain, play(t, root, plain, &tally))
		})
	}
	running.Wait()
	t.Log(&tally)
}
