package simulation

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/simulation/script"
)

var (
	searchTime = flag.Duration("search", 0, "play random histories for this long")
	firstSeed  = flag.Uint64("seed", 0, "play this history, or begin -search with it; 0: a new one")
)

func TestRandomHistories(t *testing.T) {
	if *searchTime == 0 && *firstSeed == 0 {
		t.Skip("needs -search or -seed, as in make simulation")
	}
	first, began := cmp.Or(*firstSeed, rand.Uint64N(1e12)), time.Now()
	s := search{kinds: map[string][]uint64{}}
	var played atomic.Uint64
	next := func() (number uint64, ok bool) {
		if time.Since(began) < *searchTime {
			return played.Add(1), true
		}
		return 1, played.CompareAndSwap(0, 1)
	}
	t.Cleanup(func() {
		took := time.Since(began).Round(time.Second)
		t.Logf("%d histories from seed %d in %v, %d moves\n%v", played.Load(), first, took, s.moves.Load(), &s)
		if len(s.kinds) > 0 {
			t.Fail() // not earlier: synctest.Test ends a test that has failed
		}
	})
	for range runtime.GOMAXPROCS(0) {
		t.Run("worker", func(t *testing.T) {
			t.Parallel()
			for number, ok := next(); ok; number, ok = next() {
				seed := first + number - 1
				if found := s.play(t, seed, script.Generate(seed)); found != "" {
					t.Logf("history %d (-seed %d):\n%s", number, seed, found)
				}
			}
		})
	}
}

func TestFailureShrinksToItsCause(t *testing.T) {
	t.Parallel()
	s := search{kinds: map[string][]uint64{}}
	found := parse(t, s.play(t, 0, parse(t, `
		nodes 3
		networks 2
		0s create-local a n1
		1s cordon n3 for 1s
		2.5s expect a n2
		3s delay n1 mgmt for 1s`)))
	const want = "nodes 2\nnetworks 1\nfails unexpected\n0s create-local a n1\n5s expect a n2\n"
	if found.String() != want {
		t.Errorf("got\n%vwant\n%v", found, want)
	}
}

// search plays histories, and sorts their failures into kinds.
type search struct {
	tally excuse.Tally
	moves atomic.Int64

	mu    sync.Mutex
	kinds map[string][]uint64 // the seeds of each
}

// play plays a history. For the first failure of each kind, it returns a short script to keep.
func (s *search) play(t *testing.T, seed uint64, history script.Script) (found string) {
	var trace strings.Builder
	result := Play(t, history, &s.tally, &trace)
	s.moves.Add(int64(result.Moves))
	if result.Broken == "" {
		return ""
	}
	if *showTrace { // a race may not happen again
		t.Logf("-seed %d: %s\n%vwhat happened:\n%v", seed, result.Message, history, &trace)
	}
	history.Fails = string(result.Broken)
	fails := func(simpler script.Script) bool {
		again := replay(t, simpler, new(excuse.Tally), nil)
		if again.Broken == result.Broken {
			result = again
		}
		return again.Broken == result.Broken
	}
	if isRace := !fails(history); isRace {
		history.Plays = 4
	}
	history = script.Shorten(history, fails)
	if isFirst := s.add(kindOf(history), seed); !isFirst {
		return ""
	}
	history = script.Shrink(history, fails)
	return fmt.Sprintf("# %s\n%v", result.Message, history)
}

// kindOf names the broken rule and the actions after the start, in their order.
func kindOf(history script.Script) string {
	var actions []string
	for _, step := range history.Steps {
		if step.At > 0 {
			actions = append(actions, strings.TrimSpace(fmt.Sprint(step.Action, " ", step.Network)))
		}
	}
	return fmt.Sprintf("%s, networks %d: %s", history.Fails, history.Networks, strings.Join(slices.Compact(actions), ", "))
}

func (s *search) add(kind string, seed uint64) (isFirst bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kinds[kind] = append(s.kinds[kind], seed)
	return len(s.kinds[kind]) == 1
}

func (s *search) String() string {
	list, total := "", 0
	for _, kind := range slices.Sorted(maps.Keys(s.kinds)) {
		seeds := s.kinds[kind]
		list += fmt.Sprintf("%7d x %s %v\n", len(seeds), kind, seeds[:min(3, len(seeds))])
		total += len(seeds)
	}
	return fmt.Sprintf("%d failures\n%s%v", total, list, &s.tally)
}
