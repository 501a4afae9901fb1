package speaker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/problem"
)

// othersPart reports on other nodes. It only reports those of which this node is a witness (see election.Witness).
type othersPart struct {
	basePart
	addr    netip.AddrPort  // at which this node listens for gossip
	members []gossip.Member // as last evaluated
	gossip  v1beta1.GossipStatus
	probes  nodeProbes
}

func newOthers(base basePart, c Config) *othersPart {
	return &othersPart{
		basePart: base, addr: c.Gossip,
		probes: nodeProbes{answers: c.Answers, changed: make(chan struct{}, 1), nodes: map[string]*nodeProbe{}},
	}
}

func (o *othersPart) wakeup() (<-chan struct{}, func()) { return o.probes.changed, nil }

func (o *othersPart) update(c *changes) time.Time {
	if c.joined && (c.ring || c.Nodes != nil) {
		c.presence = o.updateMissing(c.Nodes != nil)
	}
	return time.Time{}
}

func (o *othersPart) addStatus(s *v1beta1.SpeakerStatus) {
	s.Gossip, s.Unreachable = o.gossip, o.unreachable()
	addProblems(s,
		problem.UDPBlocked.Report(blockedUDP(o.node, o.addr.Port(), o.ring.UDPBlocked())),
		problem.DetectionTooFast.Report(falselyLost(o.ring.FalselyLost())),
	)
}

func (o *othersPart) stop() { o.probes.end() }

// updateMissing updates which speakers are missing, and probes their nodes. It reports whether other members are
// present than before.
func (o *othersPart) updateMissing(nodesChanged bool) bool {
	members := slices.SortedFunc(maps.Values(o.state.Members), func(x, y gossip.Member) int {
		return strings.Compare(x.Node, y.Node)
	})
	same := func(x, y gossip.Member) bool { return x.Node == y.Node && x.Away == y.Away }
	changed := !slices.EqualFunc(o.members, members, same)
	if o.reporter == nil || !nodesChanged && !changed {
		return false
	}
	o.members, o.gossip = members, gossipStatus(o.node, o.state.Nodes, members)
	targets := map[string]target{}
	for _, name := range o.gossip.Missing {
		n := o.state.Nodes[name]
		if ip, ok := internalIP(n, v1beta1.FamilyOf(o.addr.Addr())); ok {
			targets[name] = target{
				speaker: netip.AddrPortFrom(ip, o.addr.Port()),
				kubelet: netip.AddrPortFrom(ip, cmp.Or(n.KubeletPort, defaultKubeletPort)),
			}
		}
	}
	o.probes.watch(targets)
	return changed
}

// unreachable returns the nodes that do not answer. If this speaker sees no more than half of the nodes, it reports none, because it may be
// cut off itself.
func (o *othersPart) unreachable() []v1beta1.UnreachableNode {
	if !o.gossip.Majority {
		return nil
	}
	return o.probes.silent()
}

// gossipStatus returns which speakers are away or missing, of those of which this one is a witness.
func gossipStatus(self string, nodes map[string]cluster.Node, members []gossip.Member) (s v1beta1.GossipStatus) {
	there := make(map[string]bool, len(members))
	for _, m := range members {
		there[m.Node] = true
	}
	tells := func(node string) bool { return election.Witness(node, self, maps.Keys(there)) }
	for _, m := range members {
		if m.Away && tells(m.Node) {
			s.Away = append(s.Away, m.Node)
		}
	}
	all, seen := 0, 0
	for name, n := range nodes {
		if there[name] || !n.Speakerless {
			all++
		}
		if there[name] {
			seen++
		} else if tells(name) {
			s.Missing = append(s.Missing, name)
		}
	}
	s.Majority = 2*seen > all
	if len(members) <= election.Witnesses+1 { // each is a witness of all others, so this adds no writes
		s.Members = int32(len(members))
	}
	slices.Sort(s.Away)
	slices.Sort(s.Missing)
	s.Away, s.Missing = s.Away[:min(len(s.Away), mostListed)], s.Missing[:min(len(s.Missing), mostListed)]
	return s
}

// blockedUDP says from which members no UDP packets arrive; "" if there are none.
func blockedUDP(node string, port uint16, blocked []string) string {
	if len(blocked) == 0 {
		return ""
	}
	return fmt.Sprintf("UDP port %d is blocked between node %s and these nodes, while TCP works, "+
		"so speakers learn of changes seconds late: %s", port, node, strings.Join(blocked, ", "))
}

// falselyLost says which nodes were often declared dead while they were running; "" if there are none.
func falselyLost(nodes []string) string {
	if len(nodes) == 0 {
		return ""
	}
	return "In the last hour, these nodes were declared dead several times, but answered again within seconds, " +
		"so addresses moved needlessly: " + strings.Join(nodes, ", ")
}

const (
	// silentInterval is the interval of probes of a node that does not answer, and answeringInterval that of a node that does but has no
	// speaker. Its kubelet may log each probe.
	silentInterval    = time.Second
	answeringInterval = 5 * time.Second

	// speakerPatience is the timeout of a probe of the speaker's port, which the gossip ring has already found silent. The kernel of a live
	// node answers faster. Then both ports have kubeletPatience to answer. With the 0.3 s of the ring, a dead node is reported 0.4 s after
	// its death.
	speakerPatience = 20 * time.Millisecond
	kubeletPatience = 100 * time.Millisecond

	// defaultKubeletPort is the port of kubelets that do not report one.
	defaultKubeletPort = 10250
)

// nodeProbes probes nodes, to find those that do not answer at all.
type nodeProbes struct {
	answers func(within time.Duration, ports ...netip.AddrPort) bool
	changed chan struct{} // gets a value when silent may return something new

	running sync.WaitGroup

	mu    sync.Mutex
	nodes map[string]*nodeProbe
}

// target has the ports of a node that are probed. There are two, because a firewall may drop packets to the speaker's port.
type target struct{ speaker, kubelet netip.AddrPort }

type nodeProbe struct {
	target target
	stop   context.CancelFunc
	silent time.Time // since when it does not answer; zero if it does
}

// watch starts to probe these nodes, and stops for all others. It does nothing if answers is nil.
func (p *nodeProbes) watch(targets map[string]target) {
	if p.answers == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, probe := range p.nodes {
		if targets[node] != probe.target {
			probe.stop()
			delete(p.nodes, node)
		}
	}
	for node, t := range targets {
		if p.nodes[node] == nil {
			ctx, stop := context.WithCancel(context.Background())
			probe := &nodeProbe{target: t, stop: stop}
			p.nodes[node] = probe
			p.running.Go(func() { p.run(ctx, probe) })
		}
	}
}

// end stops all probes, and returns when they have ended.
func (p *nodeProbes) end() {
	p.watch(nil)
	p.running.Wait()
}

func (p *nodeProbes) run(ctx context.Context, probe *nodeProbe) {
	for ctx.Err() == nil {
		began, pause := time.Now(), answeringInterval
		answers := p.reaches(probe.target)
		if !answers {
			pause = silentInterval
		}
		p.mu.Lock()
		if answers != probe.silent.IsZero() {
			probe.silent = time.Time{}
			if !answers {
				probe.silent = began
			}
			idle.Notify(p.changed)
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// reaches reports whether a node answers at one of the ports.
func (p *nodeProbes) reaches(t target) bool {
	return p.answers(speakerPatience, t.speaker) || p.answers(kubeletPatience, t.speaker, t.kubelet)
}

// silent returns the nodes that do not answer, sorted by name.
func (p *nodeProbes) silent() (out []v1beta1.UnreachableNode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(p.nodes)) {
		if since := p.nodes[node].silent; !since.IsZero() {
			out = append(out, v1beta1.UnreachableNode{Node: node, Since: second(since)})
		}
	}
	return out
}
