package scale

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// The events, in the order in which they happen.
const (
	podMoves       = "a pod moves"
	newService     = "a new Service"
	manyPodsMove   = "100 pods move in five seconds"
	routerRestarts = "the router restarts"
	nodeDies       = "a node dies"
	cordon         = "a cordon"
)

var events = []string{podMoves, newService, manyPodsMove, routerRestarts, nodeDies, cordon}

// result is what was measured in one cluster.
type result struct {
	setting
	idle           cost            // in a second
	costs          map[string]cost // beyond idle, by event
	memory, limits [programs]int64
}

func (c *cluster) measureEvents() result {
	r := result{setting: c.setting, costs: map[string]cost{}, limits: c.limits}
	seconds := c.idleSeconds()
	r.idle = mean(seconds)

	repeat := func(event string, happen func(int)) {
		defer c.profile(event)()
		var kinds [2][]cost // in turn, the real node is concerned and it is not
		for i := range *repeats {
			before := c.used()
			happen(i)
			time.Sleep(before.took + 700*time.Millisecond - c.used().took) // a speaker's next report would have to wait
			c.awaitQuiet(600*time.Millisecond, *patience)
			kinds[i%2] = append(kinds[i%2], c.used().since(before).beyond(least(seconds)))
		}
		r.costs[event] = mean([]cost{least(kinds[0]), least(kinds[1])})
	}
	once := func(event string, happen func()) {
		defer c.profile(event)()
		before := c.used()
		happen()
		c.awaitQuiet(2*time.Second, 8*time.Second) // checks of addresses can go on for a minute
		r.costs[event] = c.used().since(before).beyond(r.idle)
	}
	repeat(podMoves, c.movePod)
	repeat(newService, c.createService)
	c.awaitAnnouncements() // by now, the controller would have missed a report
	once(manyPodsMove, c.moveManyPods)
	if c.hasBGP() {
		once(routerRestarts, c.restartRouter)
	}
	c.stopCopies() // from here on, the nodes differ
	once(nodeDies, c.killNode)
	once(cordon, c.cordon)

	c.await("the real node still steers", c.reportsSteering)
	c.checkLosses(1)
	for i, p := range c.programs {
		var err error
		r.memory[i], err = p.peakMemory()
		check(c.B, err)
	}
	return r
}

// idleSeconds returns the costs of some seconds in a row in which nothing has happened. Busier ones would hide the cost of events.
func (c *cluster) idleSeconds() (seconds []cost) {
	defer c.profile("idle")()
	c.await("the programs are idle", func() error {
		// The node checks ten addresses per second, and reports each first result. It can wait eight seconds between two writes.
		c.awaitQuiet(10*time.Second, *patience)
		seconds = nil
		for range 5 {
			seconds = append(seconds, c.during(time.Second))
		}
		idle := mean(seconds)
		return expect(idle.written == [programs]int64{} && slices.Max(idle.cpu[:]) < idle.took/20, "a second costs %+v", idle)
	})
	return seconds
}

// movePod moves the only pod of a Service to the real node if i is even. With ARP, the address follows it. Otherwise, it moves one
// of three pods between played nodes. With BGP and EntryNode, a move has no effect, but the next new Service shows that the speaker
// has read it.
func (c *cluster) movePod(i int) {
	pods, to := 1, realNode
	if i%2 == 1 {
		pods, to = 3, c.otherNode(i)
	}
	a := c.lastApp(func(a app) bool { return len(a.pods) == pods && !a.runsOn(realNode) && !a.runsOn(to) })
	a = a.withFirstPodOn(to)
	check(c.B, c.update(a))
	c.await("the pod has moved", func() error { return c.hasApplied(a) })
}

// createService creates a Service with one pod on the real node if i is even, and else with three on played nodes.
func (c *cluster) createService(i int) {
	a := app{number: len(c.apps), pods: []node{realNode}}
	if i%2 == 1 {
		a.pods = []node{c.otherNode(i), c.otherNode(i + 1), c.otherNode(i + 3)}
	}
	c.create(a)
	c.await("the Service has an address", func() (err error) {
		ingress := c.api.Service(a.namespace(), a.name()).Status.LoadBalancer.Ingress
		if len(ingress) == 0 {
			return errors.New("it has none")
		}
		a.addr, err = netip.ParseAddr(ingress[0].IP)
		return err
	})
	c.apps = append(c.apps, a)
	c.played.set(a)
	c.await("the Service is announced", func() error { return c.isAnnounced(a) })
	c.await("the real node has applied the Service", func() error { return c.hasApplied(a) })
}

// moveManyPods takes long enough to include the collection of garbage. It leaves the last apps alone, which other events use.
func (c *cluster) moveManyPods() {
	moving, stop := context.WithTimeout(c.Context(), 100*movePause)
	defer stop()
	check(c.B, c.movePods(moving, c.apps[:len(c.apps)/2], c.victim(), 0))
}

// otherNode returns one played node after the other.
func (c *cluster) otherNode(i int) node { return observer + node(i%(c.nodes-1)) }

func (c *cluster) restartRouter() {
	c.router.stop(syscall.SIGKILL)
	c.await("the speaker reports the loss of its session", func() error {
		sessions := c.api.Speaker(realNode.String()).Status.Sessions
		return expect(len(sessions) == 1 && sessions[0].State != "Established", "it reports %v", sessions)
	})
	c.startRouter()
	c.await("the router has all routes", func() error { return c.routerHas(len(c.apps), "true") })
}

// victim returns the node that dies.
func (c *cluster) victim() node { return node(c.nodes - 1) }

func (c *cluster) killNode() {
	victim := c.victim()
	c.played.kill(c.B, victim)
	c.await("gossip has lost the node", func() error { return expect(c.played.hasLost(victim), "it is a member") })
	c.await("its addresses have moved", func() error {
		left := c.played.owned(victim)
		return expect(len(left) == 0, "it owns %v", left)
	})
	if c.allNodes() {
		a := c.lastApp(func(a app) bool { return a.runsOn(victim) && len(a.pods) > 1 && !a.runsOn(realNode) })
		a.pods = slices.DeleteFunc(slices.Clone(a.pods), func(n node) bool { return n == victim })
		c.await("it gets no connections", func() error { return c.hasApplied(a) })
	}
}

// cordon cordons the real node.
func (c *cluster) cordon() {
	ref := apiserver.Ref{Resource: "nodes", Name: realNode.String()}
	check(c.B, c.api.Edit(ref, func(node apiserver.Object) (apiserver.Object, error) {
		node["spec"] = apiserver.Object{"unschedulable": true}
		return node, nil
	}))
	hasBetterNode := func(a app) bool { return len(a.pods) > 1 && !a.runsOn(c.victim()) }
	if !c.hasBGP() {
		c.await("its addresses have moved", func() error {
			owned := c.played.owned(realNode)
			for _, a := range c.apps {
				if hasBetterNode(a) && slices.Contains(owned, a.addr) {
					return fmt.Errorf("it owns %s", a.addr)
				}
			}
			return nil
		})
		return
	}
	c.await("the router avoids the node", func() error { return c.routerHas(len(c.apps), "(65535, 0) ~ bgp_community") })
	a := c.lastApp(hasBetterNode)
	c.await("the node passes new connections on", func() error {
		return expect(len(c.wire.passesOn(a.addr, syn)) > 0, "it serves those to %s", a.addr)
	})
}
