package histories

import (
	"fmt"
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/histories/plan"
)

// followTime limits the time until an address has followed its pods. Their node may have just started.
const followTime = 15 * time.Second

// judgePlacement finds new connections that would end with a node without a pod. The judge of connections would excuse that.
func (p *player) judgePlacement(step plan.Step) {
	deadline := time.Now().Add(followTime)
	for _, t := range p.clients.targets {
		if !step.FollowsPods(t.service) || p.hasFound(farFromPod, notServed) {
			continue
		}
		err := p.tryPlacement(step, t)
		if err != nil && p.excusePlacement(step, t) {
			continue
		}
		for ; err != nil && time.Now().Before(deadline); err = p.tryPlacement(step, t) {
			time.Sleep(busyInterval)
		}
		if err != nil {
			p.report(violation{symptom: farFromPod, service: t.service, details: fmt.Sprintf("%s: %v", t.service.Name, err)})
		}
	}
}

// excusePlacement reports whether an address has an excuse to be away from its pods.
func (p *player) excusePlacement(step plan.Step, t target) bool {
	p.clients.updateEntries()
	limits := step.Stays(plan.Connection{Service: t.service, Use: plan.Fresh, Entries: p.clients.entries[t.addr]})
	if len(limits) > 0 {
		p.excuse(limits[0], t.addr, 0)
	}
	return len(limits) > 0
}

func (p *player) tryPlacement(step plan.Step, t target) error {
	var connections group
	// With AllNodes, all UDP sessions of a client have the same node.
	for _, k := range t.among(append(slices.Repeat([]kind{tcp(plan.Fresh)}, 2*attempts), udp(plan.Fresh))...) {
		connections.run(func() error {
			c, err := p.clients.openTo(t, k, p.clients.nextPort())
			if err != nil {
				return err
			}
			if c.abort(); !step.IsNear(c.Connection) {
				return fmt.Errorf("%s: %s serves it, and its pod is on %s", c.name, c.Node, c.PodNode)
			}
			return nil
		})
	}
	return connections.wait()
}
