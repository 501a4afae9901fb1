package cli

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/planner/owner"
)

const (
	// testBatch is the number of addresses in one request. Its size and its lifetime are limited, and nodes need up to
	// a second for an address that does not answer.
	testBatch = 250
	// testLifetime is how long a request is valid. It outlasts the wait for it, because speakers drop their answers
	// when it expires.
	testLifetime = maxMove + time.Minute
	// testPatience is how long to wait for the next answer, without --timeout. A node needs up to ten seconds to find
	// a fault, and as long to report it to a slow API server.
	testPatience = 30 * time.Second
	// testPoll is the interval at which answers are read. Speakers write them once per second.
	testPoll = 500 * time.Millisecond
	// manyAddresses is how many addresses fit on a screen, and are tried before users wonder what takes so long.
	manyAddresses = 20
	// progressEvery is the interval between two lines about the progress.
	progressEvery = 5 * time.Second
)

// testRun asks the nodes to try addresses, and collects their answers.
type testRun struct {
	request  func(context.Context, owner.Move) error // replaces the previous request
	read     func(context.Context) (*report.Snapshot, error)
	now      func() time.Time
	progress io.Writer
	timeout  time.Duration // for all addresses; 0 to wait while answers arrive

	total, tried int       // addresses; tried counts those of earlier requests
	until        time.Time // the end of the last request, which identifies it
	shown        time.Time // when the progress was printed
}

// try returns the results for all addresses. If the time is up or ctx ends, it returns those that have arrived.
func (r *testRun) try(ctx context.Context, addrs []netip.Addr) (all []report.Trial, err error) {
	if r.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.timeout)
		defer cancel()
	}
	r.total = len(addrs)
	for batch := range slices.Chunk(addrs, testBatch) {
		until := r.now().Add(testLifetime).Truncate(time.Second)
		if !until.After(r.until) {
			until = r.until.Add(time.Second)
		}
		r.until = until
		if ctx.Err() == nil {
			if err := r.request(ctx, owner.Move{Addrs: batch, Until: until}); err != nil {
				return nil, err
			}
		}
		results, err := r.collect(ctx, batch)
		if err != nil {
			return nil, err
		}
		all = append(all, results...)
	}
	report.SortTrials(all)
	return all, nil
}

// collect waits for the answers to the last request.
func (r *testRun) collect(ctx context.Context, batch []netip.Addr) (results []report.Trial, err error) {
	var pending, missing int // addresses and answers
	arrived := time.Now()
	_, err = poll(ctx, testPoll, maxMove, func(ctx context.Context) (done bool, err error) {
		s, err := r.read(ctx)
		if err != nil {
			return false, err
		}
		results = report.Trials(s, r.until, batch)
		before := missing
		if pending, missing = report.Pending(results); missing < before {
			arrived = time.Now()
		}
		r.printProgress(r.tried + len(batch) - pending)
		return missing == 0 || r.timeout == 0 && time.Since(arrived) >= testPatience, nil
	})
	r.tried += len(batch) - pending
	return results, err
}

func (r *testRun) printProgress(tried int) {
	if r.total > manyAddresses && time.Since(r.shown) >= progressEvery {
		r.shown = time.Now()
		fmt.Fprintf(r.progress, "%d of %d addresses checked\n", tried, r.total)
	}
}
