package histories

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/histories/plan"
)

const (
	// rounds is in how many rounds in a row all new connections must work. A node that fails with a seventh of the connections to
	// one address then goes unnoticed once in 20,000 times.
	rounds = 4
	// takeover limits the time until other nodes serve a Service with policy Local. With the lab's slow detection, it takes 3 s.
	takeover = 20 * time.Second
	// endpointsFollow is that limit for policy Cluster, which also needs the pods of a lost node out of the Service. If Herald
	// does not remove them, a light lab does after 20 s.
	endpointsFollow = 40 * time.Second
	// answerTime is how long a connection has to show that it is alive or reset.
	answerTime = 5 * time.Second
)

// judgeConnections finds TCP connections and UDP sessions that end worse than they would without the steering container, or
// than it promises. It first waits for the cluster to settle, which new connections show.
func (p *player) judgeConnections(step plan.Step) {
	began := time.Now()
	if step.Kind == plan.LosePods && !step.Ends {
		p.waitUntilAlone(step.Nodes[0]) // until then it passes new connections to other nodes, so their outage is still to come
	}
	var served map[plan.Service]time.Time
	if step.After.Serves() {
		served = p.waitUntilServed(step)
	}
	p.clients.release((*connection).hasExpired)
	outcomes := p.outcomes(step, served, began)
	p.clients.updateEntries()

	worse := map[violation][]*connection{}
	for c, got := range outcomes {
		_, isServed := served[c.Service] // otherwise its connections suffer from what is reported or excused already
		if got != plan.Corrupted && (!isServed || got >= step.Promised(c.Connection)) {
			continue
		}
		if limits := step.Excuses(c.Connection, got); len(limits) > 0 {
			p.excuse(limits[0], c.addr, 0)
			continue
		}
		v := violation{symptom: symptomOf[got], service: c.Service}
		p.Logf("%v: %s (%s), entries %v, node %s, pod on %s, last line at %s", got, c.name, c.Use, c.Entries, c.Node, c.PodNode,
			c.lastLine.Load().UTC().Format(time.StampMilli))
		worse[v] = append(worse[v], c)
	}
	for v, all := range worse {
		c := all[0]
		v.details = fmt.Sprintf("%d of %s, such as %s (%s): it entered at %v, was served by %s and the pod on %s, and must be at least %v",
			len(all), c.Service.Name, c.name, c.Use, c.Entries, c.Node, c.PodNode, step.Least(c.Connection))
		p.report(v)
	}
	// Streams would disturb the judge of quiet, and connections that were opened during events would become too many.
	p.clients.release(func(c *connection) bool {
		return outcomes[c] != plan.Alive || c.Use.Streams() || c.Use == plan.Fresh
	})
}

var symptomOf = map[plan.Outcome]symptom{plan.Corrupted: corrupted, plan.Hangs: hangs, plan.Reset: reset}

// waitUntilServed waits until all new connections work, also those of pods, and returns since when they do for each Service. It
// reports or excuses the other Services.
func (p *player) waitUntilServed(step plan.Step) map[plan.Service]time.Time {
	began := time.Now()
	served, goodRounds := map[plan.Service]time.Time{}, map[plan.Service]int{}
	for open := slices.Clone(p.services); len(open) > 0; time.Sleep(busyInterval) {
		waited := time.Since(began)
		failed := p.clients.try(p.Context())
		open = slices.DeleteFunc(open, func(lb loadBalancer) (decided bool) {
			s, err := lb.Service, failed.of(lb.addrs)
			if s.Egress && err == nil {
				err = p.clients.tryFromPods(step.After)
			}
			if err == nil {
				if goodRounds[s]++; goodRounds[s] == 1 {
					served[s] = time.Now()
				}
				return goodRounds[s] == rounds
			}
			delete(goodRounds, s)
			delete(served, s)
			late := waited - endpointsFollow
			if s.Local {
				late = waited - takeover
			}
			if late <= 0 {
				return false
			}
			excused, mustEnd := p.excuseOutage(step, lb, failed, late)
			if !excused {
				p.report(violation{symptom: notServed, service: s, details: fmt.Sprintf("%s: %v", s.Name, err)})
			}
			return !mustEnd
		})
	}
	return served
}

// excuseOutage reports whether each address of a Service that fails some time too long has an excuse, and whether one of
// these runs out. If no address has failed, the connections of its pods have.
func (p *player) excuseOutage(step plan.Step, lb loadBalancer, failed failures, late time.Duration) (excused, mustEnd bool) {
	p.clients.updateEntries()
	use, addrs := plan.Fresh, slices.DeleteFunc(slices.Clone(lb.addrs), func(a netip.Addr) bool { return failed[a] == nil })
	if len(addrs) == 0 {
		use, addrs = plan.Outgoing, lb.addrs
	}
	for _, addr := range addrs {
		limits := step.Outages(plan.Connection{Service: lb.Service, Use: use, Entries: p.clients.entries[addr]})
		limits = slices.DeleteFunc(limits, func(l excuse.Limit) bool { return l.Most > 0 && late > l.Most })
		if len(limits) == 0 {
			p.Logf("not served: %v, entries %v", addr, p.clients.entries[addr])
			return false, false
		}
		p.excuse(limits[0], addr, late)
		mustEnd = mustEnd || limits[0].Most > 0
	}
	return true, mustEnd
}

// outcomes finds out at the same time what has become of all held connections. Those that may hang get less time.
func (p *player) outcomes(step plan.Step, served map[plan.Service]time.Time, began time.Time) map[*connection]plan.Outcome {
	var mu sync.Mutex
	var checks sync.WaitGroup
	outcomes := map[*connection]plan.Outcome{}
	p.clients.updateEntries()
	for _, c := range p.clients.all() {
		due := time.Now().Add(connectTimeout)
		var delays []excuse.Limit
		if since, ok := served[c.Service]; ok && step.Least(c.Connection) > plan.Hangs {
			due = time.Now().Add(answerTime + max(0, time.Until(c.nextRetransmission(since))))
			c.ServedAfter = since.Sub(began)
			delays = step.Delays(c.Connection)
		}
		deadline := due
		for _, l := range delays {
			deadline = deadline.Add(l.Most)
		}
		observe := c.outcome
		if step.Tells(c.Connection) {
			observe = c.waitForEnd
		}
		checks.Go(func() {
			ctx, cancel := context.WithDeadline(p.Context(), deadline)
			defer cancel()
			got := observe(ctx)
			mu.Lock()
			defer mu.Unlock()
			outcomes[c] = got
			for _, l := range delays {
				if late := time.Since(due); late > 0 && got > plan.Hangs {
					p.excuse(l, c.addr, min(late, l.Most))
				}
				due = due.Add(l.Most)
			}
		})
	}
	checks.Wait()
	return outcomes
}
