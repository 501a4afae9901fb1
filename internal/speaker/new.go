package speaker

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/planner/routes"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// Ring is the gossip ring as the loop uses it; *gossip.Ring is one.
type Ring interface {
	Want([]gossip.Peer)
	SetHealth(gossip.Health)
	Members() []gossip.Member
	Nodes() (members, unattended []gossip.Member)
	Claim([]gossip.Claim)
	Forget([]netip.Addr)
	TakeClaims() []gossip.Claim
	TakeMACs() []network.MAC
	Changed() <-chan struct{}
	Suspected() []string
	SuspectedChanged() <-chan struct{}
	Ready() error
	Recheck()
	UDPBlocked() []string
	FalselyLost() []string
}

// Events records Kubernetes events; *kube.Events is one.
type Events interface {
	Record(kube.Event)
}

// Config has the parts of a Loop. All are required except Answers, Pods, PerService, Observe, System and Gate.
type Config struct {
	Node    string
	Cluster Source
	Ring    Ring
	Layer2  Layer2
	// Gossip is the address at which this node listens for gossip. Its peers use the same port.
	Gossip netip.AddrPort
	// Answers reports whether the kernel of a node answers at a port; see probe.Answers. If it is nil, no node is probed.
	Answers func(within time.Duration, ports ...netip.AddrPort) bool
	// ServicePath returns the health of this node's service proxy, and Pods reads the pods of a Service. Without Pods, nobody looks for the reason
	// why clients do not reach a Service.
	ServicePath func() kubeproxy.Health
	Pods        func(context.Context, types.NamespacedName) ([]kube.Pod, error)
	Events      Events
	Logger      log.Logger
	Registerer  prometheus.Registerer
	// PerService adds metrics about individual Services.
	PerService bool
	// Observe makes the loop decide everything, but announce nothing.
	Observe bool

	// These are nil outside of simulations.
	System *System
	Gate   idle.Gate
}

// System is what the loop reads of its node without a driver.
type System struct {
	Files     fs.FS // the root directory
	Uplinks   func(v4 bool) []string
	TableFull func() (limit int, full bool)
}

// New returns the loop of a node.
func New(c Config) *Loop {
	if c.ServicePath == nil {
		c.ServicePath = func() kubeproxy.Health { return kubeproxy.Unmeasured }
	}
	if c.System == nil {
		c.System = &System{Files: os.DirFS("/"), Uplinks: netmon.Uplinks, TableFull: kubeproxy.TableFull}
	}
	state := cluster.New(c.Node)
	s := &shared{
		node: c.Node, state: state, owner: owner.New(state), routes: routes.New(state), serving: serving.New(state),
		ring: c.Ring, announcer: c.Layer2, servicePath: c.ServicePath, events: c.Events, logger: c.Logger,
		services: newServiceMetrics(c.Registerer, c.PerService, time.Now()), system: *c.System,
	}
	s.serving.Owner = func(addr netip.Addr) string { return s.owner.Decision(addr).Owner }
	l := &Loop{
		shared:     s,
		cluster:    c.Cluster,
		gossip:     c.Gossip,
		ringUnread: true,
		ending:     func() steering.Ending { return steering.Restart },
		notReady:   errors.New("announce: the cluster's state has not been read yet"),
	}
	base := basePart{s}
	l.parts = []part{
		newLayer2(base, c.Registerer),   // first, so that nothing delays a takeover
		&bgpPart{basePart: base},        // before steering, because clients do not reach an address without a route
		&steeringPart{basePart: base},   // after layer 2, whose answers show which nodes are dead
		&pingPart{basePart: base},       // after all that announces: this node answers for what it announces
		newLeases(base),                 // after layer 2, because the owner of an address renews its lease
		newDiagnosis(base, c),           // before its results are reported
		newKernel(base, c.Registerer),   // after all that announces, because it checks the result
		&hostPart{basePart: base},       // after steering, which looks for the rules of kube-proxy
		newOthers(base, c),              // before the announcements, which depend on who is present
		newStatus(base, l.reportStatus), // after all parts that add to the status
		newAnnouncements(base),          // after all parts that change announcements
		&reachPart{basePart: base},      // last, because nothing waits for it
	}
	l.timer, l.due = idle.NewAlarm()
	l.pulse = newPulse()
	l.timer.Gate, l.pulse.timer.Gate = c.Gate, c.Gate
	if c.Observe {
		l.observe()
	}
	return l
}

// Resume makes the loop continue with the announcements of this node's previous speaker. It must be called before Run.
func (l *Loop) Resume(last kube.LastReport) {
	l.owner.Resume(last.Owned)
	if !l.observes { // else routers have no route from this node
		l.routes.Resume(last.Avoided)
	}
}
