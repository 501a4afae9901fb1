package speaker

import (
	"net/netip"
	"time"

	"github.com/go-kit/log"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/planner/routes"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// part does one job of the speaker, usually with a driver. The loop calls each method on all parts, in the order of
// New, and only from the goroutine of Run. A part embeds basePart, which has defaults for all methods but update.
type part interface {
	// wakeup returns a channel that starts a step, and a function that the loop calls before that step. Both may be
	// nil. The loop asks once, after the drivers have been attached.
	wakeup() (changed <-chan struct{}, woken func())

	// read reads what must be known before this node publishes its health and before any part is updated. The loop
	// has set only c.News by then. It also calls read once when the speaker stops, without an update.
	read(c *changes)
	// update reacts to the changes. It returns when to call it again although nothing happens; zero for never.
	update(c *changes) (wake time.Time)

	// renewHealth adds to a new health what decides which addresses this node can own. These fields keep their values
	// while this node looks for its peers again.
	renewHealth(h *gossip.Health)
	// addHealth sets the part's other fields of the health. Once the ring is joined, the loop calls it after each step.
	// h may have the values of the last call.
	addHealth(h *gossip.Health)
	// addStatus adds the part's fields and conditions to the Speaker's status; see addProblems.
	addStatus(s *v1beta1.SpeakerStatus)

	// leave withdraws what the part announces. No update follows.
	leave(d bgp.Departure)
	// stop ends the part's goroutines. It is the last call.
	stop()
}

// basePart gives a part what all parts share, and methods that do nothing.
type basePart struct{ *shared }

func (basePart) wakeup() (<-chan struct{}, func()) { return nil, nil }
func (basePart) read(*changes)                     {}
func (basePart) renewHealth(*gossip.Health)        {}
func (basePart) addHealth(*gossip.Health)          {}
func (basePart) addStatus(*v1beta1.SpeakerStatus)  {}
func (basePart) leave(bgp.Departure)               {}
func (basePart) stop()                             {}

// partOf returns the part of type P, so that a driver can be attached to it.
func partOf[P part](l *Loop) P {
	for _, p := range l.parts {
		if found, ok := p.(P); ok {
			return found
		}
	}
	panic("speaker: a part is missing from the list in New")
}

// shared is what the parts of a Loop have in common.
type shared struct {
	node  string
	state *cluster.State
	// These decide on announcements, from the state.
	owner   *owner.Planner   // by layer 2
	routes  *routes.Planner  // by BGP
	serving *serving.Planner // to the nodes that serve connections together

	ring        Ring
	announcer   Layer2   // only layer2Part announces with it; others ask it about the interfaces, or name routers
	reporter    Reporter // nil if nothing is reported
	servicePath func() kubeproxy.Health
	system      System
	events      Events
	logger      log.Logger
	services    *serviceMetrics
	observes    bool // see observe.go

	phase
	published published
}

// published has the values that one part needs from another. Each has exactly one writer, and stays valid until that
// part replaces it. A part that is updated before the writer sees the value of the last step, unless read sets it.
type published struct {
	// Written by layer2Part.
	links     offer             // the interfaces of this node; set by read
	conflicts []layer2.Conflict // other hosts that use addresses of this node, sorted by address

	// Written by bgpPart.
	peers    []bgp.Peer
	sessions map[string]bgp.Session // the established ones by peer; all if this speaker only observes

	// Written by steeringPart.
	steering steering.Status     // what the steering container does; set by read and update
	served   map[netip.Addr]bool // see steering.Table

	// Written by diagnosisPart.
	causes map[types.NamespacedName]reasons // why other nodes do not reach a Service

	// Written by kernelPart.
	exits   []string         // the interfaces of the default routes
	ways    []string         // these, and those on which requests arrive
	dropped network.Families // the kernel drops packets of some clients, or their replies

	// Written by reachPart.
	stopped map[string][]netip.Addr // see owner.Facts; set by read
}

// changes is what a step reacts to. The loop fills in the first group, and parts add the rest for later parts.
type changes struct {
	cluster.News
	addresses map[netip.Addr]struct{} // whose Services changed
	onNodes   map[netip.Addr]struct{} // the same for addresses of nodes
	now       time.Time
	joined    bool            // until then, only routes are announced
	proven    bool            // false while this node may not serve yet, see StartCarefully
	ring      bool            // members, or their health
	members   []gossip.Member // all, if ring is set
	returned  bool            // a member is back that may have announced something meanwhile

	links    bool // interfaces, or other hosts there
	steering bool // an address has another owner, the links or the container's memory have changed, or lost nodes do not answer on the link
	presence bool // a member has come, has gone, is away or is back
	sessions bool // a BGP session was established or has ended

	announced map[netip.Addr]struct{} // addresses whose announcements may have changed, from all parts that announce
}

func newChanges(n cluster.News) *changes {
	return &changes{News: n, announced: map[netip.Addr]struct{}{}}
}
