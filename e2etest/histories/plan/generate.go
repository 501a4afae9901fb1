package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	minNodes, maxNodes = 3, 7
	// length is the number of events before the remaining faults end. A history then takes about two minutes.
	length = 6
	// maxFaults is how many faults can be in force at a time. With more, Services are down most of the time.
	maxFaults = 2
	// briefSeconds is how long a brief fault lasts at most.
	briefSeconds = 10
)

// Generate returns the history of a seed. A change of this file gives other histories to all seeds that are not
// recorded.
func Generate(seed uint64) History {
	if h, isRecorded := recorded[seed]; isRecorded {
		h.Seed = seed
		return h
	}
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.chooseCluster()
	h := History{Seed: seed, Cluster: g.cluster, Start: g.state}
	for len(h.Events) < length || len(g.state.Faults) > 0 {
		e := g.next(len(h.Events) >= length)
		h.Events = append(h.Events, e)
		if e.Kind == Rollout {
			h.Events = append(h.Events, Event{Kind: OldPodsEnd})
		}
		g.state = g.state.after(e)
		g.waited = g.waited || e.Kind == Wait
		g.killed = g.state.Frozen(APIServer) && (g.killed || e.Kind == Kill)
	}
	return h
}

type generator struct {
	*rand.Rand
	cluster Cluster
	state   State
	waited  bool
	killed  bool // a process was killed while the API server is frozen. A light lab starts it again only afterwards
}

func (g *generator) chooseCluster() {
	c := &g.cluster
	for i := range minNodes + g.IntN(maxNodes-minNodes+1) {
		c.Nodes = append(c.Nodes, fmt.Sprint("n", i+1))
	}
	c.TwoNetworks, c.BGP = g.oneIn(2), g.oneIn(3)
	g.state.Container = !g.oneIn(8)
	g.state.Pods = g.some(c.Nodes, 2+g.IntN(len(c.Nodes)-2)) // one node at least has none
	if g.oneIn(8) {
		g.state.Pods = g.some(c.Nodes, pick(g, []int{1, len(c.Nodes)}))
	}
	services := []Service{
		{Name: "cluster-entrynode"},
		{Name: "cluster-allnodes", AllNodes: true},
		{Name: "local-entrynode", Local: true},
		{Name: "local-allnodes", Local: true, AllNodes: true},
	}
	omitted := g.IntN(len(services)) // heraldctl status names three Services for each cause
	c.Services = slices.Delete(services, omitted, omitted+1)
	for i := range c.Services {
		s := &c.Services[i]
		g.chooseTraffic(s)
		if !c.BGP {
			s.Owner = pick(g, g.state.Pods)
		}
	}
	switch {
	case !c.TwoNetworks && c.BGP && g.oneIn(2):
		c.SecondRack = c.Nodes[(len(c.Nodes)+1)/2:]
		c.useOnlyIPv4()
	case !c.TwoNetworks && !c.BGP && g.oneIn(3):
		// With distribution AllNodes, the nodes would step back before the first event.
		c.Forwards, c.Services = true, slices.DeleteFunc(c.Services, func(s Service) bool { return s.AllNodes })
		c.useOnlyIPv4()
	case g.oneIn(3):
		c.Services[g.IntN(len(c.Services))].Egress = true
	case g.oneIn(3):
		// With policy Cluster, connections come from the addresses of nodes.
		c.Filters, c.Services = true, slices.DeleteFunc(c.Services, func(s Service) bool { return !s.Local })
	}
	if c.Filters || !g.oneIn(3) {
		c.Caller = pick(g, c.Nodes)
	}
}

// chooseTraffic chooses the IP families, protocols and sessions of a Service.
func (g *generator) chooseTraffic(s *Service) {
	families := g.IntN(3)
	s.IPv4, s.IPv6 = families != 0, families != 1
	s.TCPOnly, s.Affinity = g.oneIn(2), g.oneIn(4)
	s.NoFlow = !s.TCPOnly && g.oneIn(2)
	s.SameNode = s.AllNodes && !s.Local && !s.Affinity && !g.oneIn(4)
}

func (c *Cluster) useOnlyIPv4() {
	for i := range c.Services {
		c.Services[i].IPv4, c.Services[i].IPv6 = true, false
	}
}

// next returns an event that can happen now. If the history is ending, it ends a fault.
func (g *generator) next(ending bool) Event {
	if !g.state.Container && !ending && !g.state.Disturbed() && !g.oneIn(4) { // the history without it is played anyway
		return Event{Kind: AddContainer}
	}
	var events []Event // each as often as it is likely
	add := func(weight int, e Event) {
		if g.possible(e) && (e.Ends || !ending) {
			events = append(events, slices.Repeat([]Event{e}, weight)...)
		}
	}
	for _, f := range g.state.Faults {
		f.Ends = true
		add(5, f)
	}
	add(6, Event{Kind: Move, To: g.oneOf(g.state.Pods, g.state.Sound), Missed: g.routerMisses()})
	add(4, Event{Kind: Drain, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(6, g.podMove())
	add(6, g.rollout())
	add(4, g.forSeconds(Cordon))
	add(8, g.forSeconds(Pause))
	add(8, g.forSeconds(BlockPort))
	add(10, g.forSeconds(BlockManagement))
	add(2, Event{Kind: RollingUpdate})
	add(2, Event{Kind: RemoveContainer})
	add(3, Event{Kind: NetworkFirst, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(4, Event{Kind: Shutdown, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(4, Event{Kind: Halt, Nodes: g.victims(g.withoutPod(), 1)})
	add(6, Event{Kind: LosePods, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(7, Event{Kind: PowerFailure, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(3, Event{Kind: PullCable, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(2, Event{Kind: Isolate, Nodes: g.victims(g.cluster.Nodes, 1+g.IntN(2))})
	add(1, Event{Kind: Split, Nodes: g.victims(g.cluster.Nodes, 1+g.IntN(2))})
	add(5, g.processFault(Kill, Speaker, Speaker, Steering, Steering, Controller, KubeProxy, App, APIServer))
	add(5, g.processFault(Freeze, Speaker, Speaker, Speaker, Controller, KubeProxy, Kubelet, App, APIServer))
	add(4, g.processFault(Freeze, Steering))
	add(3, Event{Kind: FlushConntrack, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(2, Event{Kind: FlushRuleset, Nodes: g.victims(g.cluster.Nodes, 1)})
	add(4, Event{Kind: Wait})
	return pick(g, events)
}

// forSeconds returns an event on one node that ends by itself.
func (g *generator) forSeconds(kind Kind) Event {
	return Event{Kind: kind, Nodes: g.victims(g.cluster.Nodes, 1), For: time.Duration(1+g.IntN(briefSeconds)) * time.Second}
}

func (g *generator) podMove() Event {
	return Event{
		Kind: MovePod, Nodes: g.victims(g.state.Pods, 1), To: g.oneOf(g.cluster.Nodes, g.freeForPod),
		For: pick(g, []time.Duration{0, 3 * time.Second}), Missed: g.routerMisses(),
	}
}

// rollout returns an event that replaces all pods. One of them may change its node.
func (g *generator) rollout() Event {
	if to := g.oneOf(g.cluster.Nodes, g.freeForPod); to != "" && !g.oneIn(3) {
		return Event{Kind: Rollout, Nodes: g.victims(g.state.Pods, 1), To: to}
	}
	return Event{Kind: Rollout}
}

func (g *generator) routerMisses() bool { return !g.cluster.BGP && !g.state.Disturbed() && g.oneIn(2) }

// processFault returns an event that kills or freezes one of some processes, on one node or two. The kubelet of a light lab
// cannot be killed without its pods. A frozen one is what Herald sees of a real one that was killed.
func (g *generator) processFault(kind Kind, processes ...Process) Event {
	e := Event{Kind: kind, Process: pick(g, processes)}
	switch e.Process {
	case APIServer:
	case Controller:
		e.Nodes = g.victims(controllerNodes, 1+g.IntN(2))
	case App:
		e.Nodes = g.victims(g.state.Pods, 1+g.IntN(2))
	default:
		e.Nodes = g.victims(g.cluster.Nodes, 1+g.IntN(2))
	}
	return e
}

// possible reports whether an event can happen in the current state.
func (g *generator) possible(e Event) bool {
	s := g.state
	needsAPI := e.is(Move, Drain, MovePod, Shutdown, NetworkFirst, Halt) || e.Process == APIServer || e.Process == KubeProxy ||
		g.killed && e.is(Kill, Freeze)
	if e.Ends {
		needsAPI = e.Process != APIServer
	}
	switch {
	case s.Frozen(APIServer) && (needsAPI || g.endsAllRoutes(e)):
		return false
	case e.Ends:
		return true
	case e.lasts() && len(s.Faults) == maxFaults, e.Process == Steering && !s.Container:
		return false
	}
	switch e.Kind {
	case Move:
		return !g.cluster.BGP && e.To != "" && !s.Has(Drain, Split)
	case MovePod:
		return len(e.Nodes) > 0 && e.To != ""
	case Drain:
		return len(e.Nodes) > 0 && !s.Has(Drain)
	case Cordon, Pause, BlockPort: // another fault would excuse what they break
		return !s.Disturbed()
	case BlockManagement:
		return g.cluster.TwoNetworks && !s.Disturbed()
	case RollingUpdate, Rollout: // it would wait for nodes with a fault
		return !s.Disturbed()
	case RemoveContainer:
		return s.Container && !s.Disturbed()
	case Wait: // for the time limits of what is frozen
		return s.Has(Freeze) && !g.waited
	case Isolate, Split: // a lab has one partition at a time
		return !s.Has(Isolate, Split) && g.keepsMajority(e)
	case LosePods:
		return g.cluster.TwoNetworks && g.keepsMajority(e)
	case PowerFailure, PullCable, Shutdown, NetworkFirst, Halt:
		return g.keepsMajority(e)
	}
	return len(e.Nodes) > 0 || e.Process == APIServer
}

// endsAllRoutes reports whether an event kills all speakers that can announce a Service with policy Local by BGP. They need the
// API server to start again.
func (g *generator) endsAllRoutes(e Event) bool {
	goesOn := func(node string) bool { return g.state.Sound(node) && !e.on(node) }
	return g.cluster.BGP && e.Kind == Kill && e.Process == Speaker && !slices.ContainsFunc(g.state.Pods, goesOn)
}

// keepsMajority reports whether an event disconnects some nodes, and more than half of all nodes stay connected.
func (g *generator) keepsMajority(e Event) bool {
	connected := slices.DeleteFunc(slices.Clone(g.cluster.Nodes), g.state.after(e).disconnected)
	return len(e.Nodes) > 0 && 2*len(connected) > len(g.cluster.Nodes)
}

func (g *generator) withoutPod() []string {
	return slices.DeleteFunc(slices.Clone(g.cluster.Nodes), func(node string) bool { return slices.Contains(g.state.Pods, node) })
}

func (g *generator) freeForPod(node string) bool {
	return g.state.Sound(node) && !slices.Contains(g.state.Pods, node)
}

// victims returns up to n of some nodes that have no fault yet. It prefers nodes with a pod, which have most connections.
func (g *generator) victims(nodes []string, n int) []string {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !g.state.faultless(node) })
	withPod := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !slices.Contains(g.state.Pods, node) })
	if len(withPod) >= n && !g.oneIn(3) {
		nodes = withPod
	}
	return g.some(nodes, min(n, len(nodes)))
}

// oneOf returns one of the nodes that fit, or an empty name if none does.
func (g *generator) oneOf(nodes []string, fits func(string) bool) string {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !fits(node) })
	if len(nodes) == 0 {
		return ""
	}
	return pick(g, nodes)
}

// some returns n of some nodes, sorted.
func (g *generator) some(nodes []string, n int) []string {
	var out []string
	for _, i := range g.Perm(len(nodes))[:n] {
		out = append(out, nodes[i])
	}
	slices.Sort(out)
	return out
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, from []T) T { return from[g.IntN(len(from))] }
