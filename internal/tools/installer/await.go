package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/tools/compile"
)

const (
	lookEvery = time.Second
	// reportAfter is how long a wait lasts before the user learns of it. Each pod is not ready for some seconds.
	reportAfter = 8 * time.Second
	// failurePatience is how long a failure may last. The kubelet repeats a pull and a start after 10 s.
	failurePatience = 25 * time.Second
	// stallPatience is how long nothing may progress, for example while a node pulls over a slow link.
	stallPatience = 5 * time.Minute
	// mostWaits is the number of waits in an error. In a large cluster, the others have the same causes.
	mostWaits = 3
)

// progress is the state of something for which the installer waits.
type progress struct {
	done, total int
	finished    bool
	waits       []string // what has not happened yet, and why
	failures    []string // the waits that will probably not end by themselves
	remedy      string
}

// await calls look until it is finished, and shows the progress. It gives up if nothing progresses, and soon if there
// are failures. Errors of look count as waits, because the API server may be away for a moment. A missing permission does not.
func await(ctx context.Context, what string, out io.Writer, look func() (progress, error)) error {
	show := compile.Print(out)
	var (
		done       = -1
		progressed = time.Now()
		healthy    = time.Now() // the last progress, or the last look without failures
		shown      = time.Now()
		reported   string // the last wait that was shown
	)
	for {
		p, err := look()
		if apierrors.IsForbidden(err) {
			return err
		}
		if err != nil {
			p = progress{done: done, waits: []string{err.Error()}}
		}
		count := fmt.Sprintf("%s: %d of %d", what, p.done, p.total)
		if p.finished {
			show(count)
			return nil
		}
		if p.done > done {
			done, progressed, healthy, shown = p.done, time.Now(), time.Now(), time.Time{}
		}
		if len(p.failures) == 0 {
			healthy = time.Now()
		}
		waits := slices.Concat(p.failures, p.waits)
		waits = waits[:min(len(waits), mostWaits)]
		if time.Since(healthy) >= failurePatience || time.Since(progressed) >= stallPatience {
			return fmt.Errorf("%s, and no progress for %v:\n  %s\n%s", count, time.Since(progressed).Round(time.Second), strings.Join(waits, "\n  "), p.remedy)
		}
		if time.Since(shown) >= reportAfter {
			if len(waits) > 0 && waits[0] != reported && time.Since(progressed) >= reportAfter {
				reported = waits[0]
				show("  " + reported)
			}
			if err == nil {
				show(count + "\r")
			}
			shown = time.Now()
		}
		if !idle.Sleep(ctx, lookEvery) {
			return ctx.Err()
		}
	}
}
