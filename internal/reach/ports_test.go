package reach

import (
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// A Service has the TCP ports 1, 2, and so on. All but one refuse connections.
func TestOtherPortsAreTriedIfOneRefuses(t *testing.T) {
	unknown := Report{Verdict: v1beta1.ResultFound, Reason: v1beta1.AttemptPortsLeft, Port: 1}
	for _, c := range []struct {
		name     string
		tcp, udp int
		open     uint16
		want     Report
		most     int // connections in a minute, once the verdict is known
	}{
		{"the first port answers", 3, 1, 1, Report{Verdict: v1beta1.ResultReached, Port: 1}, 6 * usualFlows},
		{"the last port answers", 3, 1, 3, Report{Verdict: v1beta1.ResultReached, Port: 3}, 6 * usualFlows},
		{"all ports refuse", mostPorts, 0, 0, Report{Verdict: v1beta1.ResultRefused, Port: 1}, 500},
		{"a game on UDP, whose console on TCP is off", 1, 1, 0, unknown, 6 * doubtfulFlows},
		{"more ports than are tried", 100, 0, mostPorts + 1, unknown, 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, l, wish := newFake(1)
			flows := 0
			networkOf(p).connect = func(_ string, targets []Target) (out []Result, _ error) {
				l.mu.Lock()
				defer l.mu.Unlock()
				for _, target := range targets {
					if flows += target.Flows; target.Port == c.open {
						out = append(out, Result{Answered: target.Flows})
					} else {
						out = append(out, Result{Refused: target.Flows})
					}
				}
				return out, nil
			}
			var tcp []uint16
			for i := range c.tcp {
				tcp = append(tcp, uint16(i+1))
			}
			for key, a := range wish {
				a.Ports = PortsOf(tcp, c.tcp+c.udp)
				wish[key] = a
			}
			go p.Run(t.Context())
			p.Set(wish, time.Second)
			after := func(d time.Duration) int {
				time.Sleep(d)
				l.mu.Lock()
				defer l.mu.Unlock()
				return flows
			}
			before := after(30500 * time.Millisecond)
			if n := after(time.Minute) - before; n > c.most {
				t.Errorf("%s: %d connections in a minute, want at most %d", c.name, n, c.most)
			}
			for key := range wish {
				got := p.Reports()[key]
				if got.Began = (time.Time{}); got != c.want {
					t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
				}
			}
		})
	}
}
