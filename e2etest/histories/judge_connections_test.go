package histories

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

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
	// holderSkipped limits the time until searches skip a node that has stopped: see docs/steering-internals.md.
	holderSkipped = 3 * time.Second
	// stillAsked is how long searches ask a node with pods that has lost the pods' network: see docs/steering.md.
	stillAsked = 15 * time.Second
	// containerRestart limits the time until the liveness probe restarts a frozen steering container. Until then, a
	// further fault can make connections hang: see docs/steering.md.
	containerRestart = 20 * time.Second
)

// judgeConnections finds connections that end worse than they would without the steering container, or than it promises. It
// first waits for the cluster to settle, which new connections show.
func (p *player) judgeConnections(step plan.Step) {
	searchesWork := time.Now().Add(holderSkipped)
	var served map[plan.Service]time.Time
	if step.After.Serves() {
		served = p.waitUntilServed(step.After)
	}
	outcomes := p.outcomes(step, served, searchesWork)
	p.clients.updateEntries()

	worse := map[violation][]*connection{}
	for c, got := range outcomes {
		_, isServed := served[c.Service] // otherwise its connections suffer from what is reported already
		if got < step.Least(c.Connection) && isServed || got == plan.Corrupted {
			v := violation{symptom: symptomOf[got], service: c.Service}
			p.Logf("%v: %s (%s), entries %v, node %s, pod on %s, last line at %s", got, c.name, c.Use, c.Entries, c.Node, c.PodNode,
				c.lastLine.Load().UTC().Format(time.StampMilli))
			worse[v] = append(worse[v], c)
		}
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
// reports the other Services.
func (p *player) waitUntilServed(state plan.State) map[plan.Service]time.Time {
	began := time.Now()
	served, goodRounds := map[plan.Service]time.Time{}, map[plan.Service]int{}
	for open := slices.Clone(p.services); len(open) > 0; time.Sleep(busyInterval) {
		waited := time.Since(began)
		failed := p.clients.try(p.Context())
		open = slices.DeleteFunc(open, func(lb loadBalancer) (decided bool) {
			s, err := lb.Service, failed.of(lb.addrs)
			if s.Egress && err == nil {
				err = p.clients.tryFromPods(state)
			}
			if err == nil {
				if goodRounds[s]++; goodRounds[s] == 1 {
					served[s] = time.Now()
				}
				return goodRounds[s] == rounds
			}
			delete(goodRounds, s)
			delete(served, s)
			tooLate := s.Local && waited > takeover || waited > endpointsFollow
			if tooLate {
				p.report(violation{symptom: notServed, service: s, details: fmt.Sprintf("%s: %v", s.Name, err)})
			}
			return tooLate
		})
	}
	return served
}

// outcomes finds out at the same time what has become of all held connections. Those that may hang get less time.
func (p *player) outcomes(
	step plan.Step, served map[plan.Service]time.Time, searchesWork time.Time,
) map[*connection]plan.Outcome {
	var mu sync.Mutex
	var checks sync.WaitGroup
	outcomes := map[*connection]plan.Outcome{}
	p.clients.updateEntries()
	for _, c := range p.clients.all() {
		wait := connectTimeout
		if since, ok := served[c.Service]; ok && step.Least(c.Connection) > plan.Hangs {
			if step.StallsSearch(c.Connection) && since.Before(searchesWork) {
				since = searchesWork
			}
			wait = answerTime + max(0, time.Until(c.nextRetransmission(since)))
			if step.DelaysReset(c.Connection) {
				wait += 2 * stillAsked // TCP doubles its pauses
			}
			if step.After.Frozen(plan.Steering) && step.Least(c.Connection) == plan.Reset {
				wait += 2 * containerRestart // TCP doubles its pauses
			}
		}
		observe := c.outcome
		if step.Tells(c.Connection) {
			observe = c.waitForEnd
		}
		checks.Go(func() {
			ctx, cancel := context.WithTimeout(p.Context(), wait)
			defer cancel()
			got := observe(ctx)
			mu.Lock()
			defer mu.Unlock()
			outcomes[c] = got
		})
	}
	checks.Wait()
	return outcomes
}
