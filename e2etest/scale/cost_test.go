package scale

import (
	"slices"
	"time"
)

// cost is what the real programs have used in some time.
type cost struct {
	took    time.Duration
	cpu     [programs]time.Duration
	written [programs]int64 // bytes of objects in the API server
}

var epoch = time.Now()

// used returns the cost so far.
func (c *cluster) used() (total cost) {
	total.took = time.Since(epoch)
	for i, p := range c.programs {
		if p != nil {
			var err error
			total.cpu[i], err = cpuTime(p.Process.Pid)
			check(c.B, err)
		}
		total.written[i] = c.written[i].Load()
	}
	return total
}

func (x cost) since(before cost) cost {
	x.took -= before.took
	for i := range programs {
		x.cpu[i] -= before.cpu[i]
		x.written[i] -= before.written[i]
	}
	return x
}

// beyond returns a cost without the CPU time that idle programs use in the same time.
func (x cost) beyond(idle cost) cost {
	for i := range programs {
		x.cpu[i] = max(0, x.cpu[i]-time.Duration(float64(idle.cpu[i])*x.took.Seconds()/idle.took.Seconds()))
	}
	return x
}

// least returns the least CPU time of each program, and the mean of the other figures. Timers, the collection of garbage and other
// processes only add CPU time, and not to each event.
func least(costs []cost) cost {
	out := mean(costs)
	for _, c := range costs {
		for i := range programs {
			out.cpu[i] = min(out.cpu[i], c.cpu[i])
		}
	}
	return out
}

func mean(costs []cost) (out cost) {
	n := int64(len(costs))
	for _, c := range costs {
		out.took += c.took / time.Duration(n)
		for i := range programs {
			out.cpu[i] += c.cpu[i] / time.Duration(n)
			out.written[i] += c.written[i] / n
		}
	}
	return out
}

// during returns the cost of waiting.
func (c *cluster) during(d time.Duration) cost {
	before := c.used()
	time.Sleep(d)
	return c.used().since(before)
}

// awaitQuiet returns after the programs have used little CPU time for some time, and have written nothing. After writesFor, their writes
// no longer count.
func (c *cluster) awaitQuiet(d, writesFor time.Duration) {
	const steps = 4
	c.progress("waiting until the programs are quiet")
	began := time.Now()
	for quiet := 0; quiet < steps; {
		last := c.during(d / steps)
		writes := last.written != [programs]int64{} && time.Since(began) < writesFor
		if quiet++; writes || slices.Max(last.cpu[:]) > d/10 {
			quiet = 0
		}
		if time.Since(began) > *patience {
			c.Fatalf("the programs do not come to rest: %+v", last)
		}
	}
}
