package scale

import (
	"fmt"
	"io"
	"time"
)

const (
	// mostGrowth limits how much more a new Service or a moving pod costs among ten times the Services.
	mostGrowth = 2
	// leastCPU and leastBytes are what a smaller figure counts as. Idle programs vary by that much CPU time, and the smallest write
	// is about that long.
	leastCPU   = 3 * time.Millisecond
	leastBytes = 1 << 10
	// mostDelay limits how much longer a failover takes while pods move.
	mostDelay = 1.2
)

// excesses returns each figure that is beyond its limit.
func excesses(results []result, failovers []failover) (all []string) {
	for _, r := range results {
		for i, name := range programNames {
			if r.memory[i] > r.limits[i] {
				all = append(all, fmt.Sprintf("%s: %s needs %d MiB, and its limit is %d MiB", r.setting, name, r.memory[i]>>20, r.limits[i]>>20))
			}
		}
		tenfold := r.setting
		tenfold.services *= 10
		for _, large := range results {
			if large.setting == tenfold {
				all = append(all, excessiveGrowth(r, large)...)
			}
		}
	}
	for _, f := range failovers {
		if f.ratio() > mostDelay {
			all = append(all, fmt.Sprintf("%s: a failover takes %v while pods move, and %v otherwise", f.setting, f.busy, f.idle))
		}
	}
	return all
}

func excessiveGrowth(small, large result) (all []string) {
	for _, event := range []string{podMoves, newService, manyPodsMove} {
		few, many := small.costs[event], large.costs[event]
		add := func(whom string, is, was any) {
			const format = "%s: %s costs %s %v, and %v among %d Services"
			all = append(all, fmt.Sprintf(format, large.setting, event, whom, is, was, small.services))
		}
		compareCPU := func(whom string, is, was time.Duration) {
			if is > mostGrowth*max(was, leastCPU) {
				add(whom, is.Round(100*time.Microsecond), was.Round(100*time.Microsecond))
			}
		}
		compareCPU("the node", many.cpu[speaker]+many.cpu[steering], few.cpu[speaker]+few.cpu[steering])
		compareCPU("the controller", many.cpu[controller], few.cpu[controller])
		for i, name := range programNames {
			if is, was := many.written[i], few.written[i]; is > mostGrowth*max(was, leastBytes) {
				add("the "+name, fmt.Sprint(is, " bytes"), was)
			}
		}
	}
	return all
}

func (f failover) ratio() float64 { return f.busy.Seconds() / f.idle.Seconds() }

func printCosts(w io.Writer, results []result) {
	if len(results) == 0 {
		return
	}
	const cluster = "| announced by | Services | nodes "
	row := func(r result) string {
		services := fmt.Sprint(r.services)
		if r.greedy > 0 {
			services += fmt.Sprintf(", %d with affinity", r.greedy)
		}
		return fmt.Sprintf("| %s, `%s` | %s | %d ", r.protocolName(), r.distribution, services, r.nodes)
	}
	table := func(title string, costOf func(result) (cost, bool)) {
		fmt.Fprintf(w, "\n%s:\n\n%s| speaker, ms | steering, ms | controller, ms | speaker, KiB | controller, KiB |\n", title, cluster)
		fmt.Fprintln(w, "|---|--:|--:|--:|--:|--:|--:|--:|")
		for _, r := range results {
			if c, has := costOf(r); has {
				fmt.Fprint(w, row(r))
				for _, cpu := range c.cpu {
					fmt.Fprintf(w, "| %.1f ", cpu.Seconds()*1000)
				}
				fmt.Fprintf(w, "| %.1f | %.1f |\n", float64(c.written[speaker])/1024, float64(c.written[controller])/1024)
			}
		}
	}
	table("CPU time and writes in an idle second", func(r result) (cost, bool) { return r.idle, true })
	for _, event := range events {
		table("Beyond that, "+event, func(r result) (cost, bool) {
			c, has := r.costs[event]
			return c, has
		})
	}
	fmt.Fprintf(w, "\nPeak memory and its limit, in MiB:\n\n%s| speaker | steering | controller |\n|---|--:|--:|--:|--:|--:|\n", cluster)
	for _, r := range results {
		fmt.Fprint(w, row(r))
		for i := range programs {
			fmt.Fprintf(w, "| %d of %d ", r.memory[i]>>20, r.limits[i]>>20)
		}
		fmt.Fprintln(w, "|")
	}
	fmt.Fprintln(w)
}

func printFailovers(w io.Writer, failovers []failover) {
	if len(failovers) == 0 {
		return
	}
	fmt.Fprint(w, "\nUntil the first address of a dead node has moved:\n\n")
	fmt.Fprintln(w, "| distribution | Services | idle, ms | while pods move, ms | ratio |\n|---|--:|--:|--:|--:|")
	for _, f := range failovers {
		fmt.Fprintf(w, "| `%s` | %d | %d | %d | %.2f |\n", f.distribution, f.services, f.idle.Milliseconds(), f.busy.Milliseconds(), f.ratio())
	}
	fmt.Fprintln(w)
}
