package simulation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing/fstest"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/reach"
	"heraldlb.io/herald/internal/speaker"
	"heraldlb.io/herald/internal/steering"
)

// node is a machine of the cluster.
type node struct {
	w        *world
	name     string
	ports    []*port      // the index of each interface is its position here
	lan      *port        // the first one
	internal *port        // the last one
	process  *process     // nil while no speaker runs
	reported []netip.Addr // what the API server has as its addresses since it booted

	companions int     // how many other nodes it reaches on the cluster's network
	warned     []*node // those that its last speaker could tell that it shuts down

	past
}

func (w *world) addNode(name string, host byte) {
	n := &node{w: w, name: name, past: past{apartFrom: map[*node]period{}}}
	for _, network := range w.script.NetworkNames() {
		n.internal = w.addPort(name, network, addressOn(network, host))
		n.internal.node = n
		n.ports = append(n.ports, n.internal)
	}
	n.lan = n.ports[0]
	w.nodes = append(w.nodes, n)
}

func (n *node) String() string { return n.name }

func (n *node) has(actions ...script.Action) bool { return n.w.stepOn(n.name, "", actions...) != nil }

func (n *node) reachesAPI() bool { return n.internal.reachesCore() && !n.has(script.NoAPI) }

func (n *node) hasMajority() bool { return 2*(n.companions+1) > len(n.w.nodes) }

func (n *node) countCompanions() {
	before := n.companions
	n.companions = 0
	for _, o := range n.w.nodes {
		if o != n && n.internal.reaches(o.internal) {
			n.companions++
		}
	}
	if n.companions > before {
		n.returned = time.Now()
	}
}

func (n *node) listens() bool { return n.process != nil && n.process.gossip != nil }

// speaks reports whether the node's speaker runs, and is neither paused nor about to stop.
func (n *node) speaks() bool { return n.answers() && !n.process.stopping }

// answers reports whether the speaker reads requests. One that stops does so until other nodes have taken its place.
func (n *node) answers() bool { return n.process != nil && !n.process.paused }

// takesPart reports whether it has also finished its start.
func (n *node) takesPart() bool { return n.speaks() && n.process.isReady() }

// seemsDrained reports whether a speaker last read that the node is cordoned or drained.
func (n *node) seemsDrained() bool {
	return n.seems(func(read cluster.Node) bool { return read.Cordoned || read.Draining })
}

func (n *node) seemsPreferred() bool {
	return n.seems(func(read cluster.Node) bool { return read.Labels["preferred"] == "true" })
}

// seems reports whether something is true of the Node as any speaker has last read it.
func (n *node) seems(is func(cluster.Node) bool) bool {
	return slices.ContainsFunc(n.w.nodes, func(o *node) bool { return o.process != nil && is(o.process.api.nodes[n.name]) })
}

// reconcile starts, stops, pauses and informs the speaker, as the steps in force demand.
func (n *node) reconcile() {
	if n.has(script.PowerOff, script.Halt) {
		n.reported = nil
	}
	if n.has(script.PowerOff, script.Crash) {
		n.kill()
		return
	}
	paused, stopped := n.has(script.Hang, script.Pause), n.has(script.Restart, script.Halt)
	if n.process == nil && !paused && !stopped && n.reachesAPI() { // a speaker does nothing until it has read the cluster
		n.start()
	}
	p := n.process
	if p == nil {
		return
	}
	p.stopping = p.stopping || stopped
	if p.paused = paused; paused {
		return
	}
	p.resume()
	p.linksChanged()
	p.api.updateSoon()
	if p.stopping {
		p.terminate()
	}
}

// kill ends the speaker for the world. Its goroutines end later, but nothing that they send arrives.
func (n *node) kill() {
	if p := n.process; p != nil {
		n.process, p.paused = nil, false
		p.end()
		p.resume()
	}
}

// process is one run of a speaker.
type process struct {
	*node
	started   time.Duration
	alive     context.Context
	end       func() // cancels alive
	terminate func() // is SIGTERM
	stopping  bool

	paused  bool
	resumed *sync.Cond
	unsent  []func() // see send

	api          *apiClient
	sockets      []*packetSocket
	gossip       *gossipPort // nil while it is closed
	linksChanged func()
	isReady      func() bool // is its readiness probe
}

func (n *node) start() {
	p := &process{node: n, started: n.w.now(), resumed: sync.NewCond(&n.w.mu), linksChanged: func() {}}
	n.process, p.api = p, newAPIClient(p)
	n.warned, n.joined, p.isReady = nil, time.Now(), func() bool { return false }
	p.alive, p.end = context.WithCancel(context.Background())
	ctx, terminate := context.WithCancel(p.alive)
	p.terminate = terminate
	last := kube.LastReport{Owned: n.reported}
	go func() {
		p.run(ctx, last)
		n.w.after(0, func() {
			if n.process == p {
				n.kill()
				n.reconcile()
			}
		})
	}()
}

// run connects the parts as the speaker's main function does, and runs them until ctx is done. The lock is not held.
func (p *process) run(ctx context.Context, last kube.LastReport) {
	var running sync.WaitGroup
	defer running.Wait()
	parts, stop := context.WithCancel(p.alive)
	defer stop()
	logger, reg := p.logger(), prometheus.NewRegistry()

	announcer := layer2.New(layer2.Config{System: kernel{p}, Gate: p.awaitResume}, logger, reg)
	running.Go(func() { announcer.Run(parts) })
	time.Sleep(watchDelay()) // it reads the cluster
	p.awaitResume()

	addr := netip.AddrPortFrom(p.internal.addr, speaker.GossipPort)
	ring := gossip.New(gossip.Config{
		Node: p.name, Bind: addr, Label: "herald", Listen: p.listen, Answers: p.probe, Gate: p.awaitResume,
		Secret: func() ([]byte, error) { return []byte(strings.Repeat("secret", 8)), nil },
	}, logger, reg)
	running.Go(func() { ring.Run(parts) })

	loop := speaker.New(speaker.Config{
		Node: p.name, Cluster: p.api, Ring: ring, Layer2: unfiltered{announcer}, Gossip: addr, Answers: p.probe,
		Events: p.api, Logger: logger, Registerer: reg, System: &healthySystem, Gate: p.awaitResume,
	})
	if p.w.script.Option != script.NoSteering {
		loop.SteerBy(newContainer())
	}
	prober := reach.NewProber(checker{p}, logger)
	running.Go(func() { prober.Run(parts) })
	loop.TryAddresses(prober)
	loop.EndsBy(sync.OnceValue(p.ending))
	loop.Resume(last)
	loop.ReportTo(p.api, "simulation")
	p.w.locked(func() { p.isReady = func() bool { return loop.Ready() == nil } })
	loop.Run(ctx)
}

// ending is what speaker.Cluster.Ending finds out. It needs the API server, and fails while the speaker hangs. It takes the lock.
func (p *process) ending() (why steering.Ending) {
	time.Sleep(watchDelay())
	p.w.locked(func() {
		if p.has(script.Halt) && p.reachesAPI() && !p.paused {
			missesIt := func(o *node) bool { return p.alive.Err() != nil || !o.takesPart() || !o.internal.reaches(p.internal) }
			why, p.warned = steering.Shutdown, slices.DeleteFunc(slices.Clone(p.w.nodes), missesIt)
		}
	})
	return why
}

var healthySystem = speaker.System{
	Files:     fstest.MapFS{},
	Uplinks:   func(bool) []string { return []string{string(script.LAN)} },
	TableFull: func() (int, bool) { return 0, false },
}

// unfiltered keeps an Announcer from reading the sysctls of the machine that runs the test.
type unfiltered struct{ *layer2.Announcer }

func (unfiltered) FilteredInterfaces(func(layer2.Interface) bool) ([]layer2.Filtered, error) {
	return nil, nil
}

func (p *process) logger() log.Logger {
	return level.NewFilter(log.LoggerFunc(func(pairs ...any) error {
		if p.w.trace != nil && p.alive.Err() == nil {
			const message = 3 // after the level, and the key "msg"
			p.w.locked(func() { p.w.log("   %s: %s", p.name, strings.TrimSpace(fmt.Sprintln(pairs[message:]...))) })
		}
		return nil
	}), level.AllowInfo())
}

// awaitResume blocks while the speaker is paused. It takes the lock.
func (p *process) awaitResume() {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	for p.paused {
		p.resumed.Wait()
	}
}

// send sends a packet of the speaker. Memberlist's timers fire during a pause too, so its packets wait for the end.
func (p *process) send(packet func()) {
	switch {
	case p.alive.Err() != nil:
	case p.paused:
		p.unsent = append(p.unsent, packet)
	default:
		packet()
	}
}

func (p *process) resume() {
	for _, packet := range p.unsent {
		p.send(packet)
	}
	p.unsent = nil
	p.resumed.Broadcast()
}
