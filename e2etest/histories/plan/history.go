// Package plan chooses a cluster and a history of events from a seed, and says what clients may expect after each event.
// Package histories plays such a history on a lab.
//
// It is pure. It knows what Herald gives without the steering container, and what that promises. It must
// never know a fault of Herald: an exception for one belongs in the table of known faults of package histories.
package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// History is a cluster and what happens to it. At its end, no fault is in force.
type History struct {
	Seed    uint64
	Cluster Cluster
	Start   State
	Events  []Event
}

// Cluster is what does not change during a history.
type Cluster struct {
	Nodes []string
	// TwoNetworks gives the nodes a management network, whose router has their default routes.
	TwoNetworks bool
	// BGP announces the addresses to the router. Otherwise they are announced by ARP and NDP.
	BGP bool
	// SecondRack are the nodes whose uplinks are in another subnet. All nodes then have a strict rp_filter, and share only a
	// management network without a router.
	SecondRack []string
	// Forwards means that the switch tracks connections and forwards a port, as a host of virtual machines does.
	Forwards bool
	// Filters means that pods do not admit the addresses of other nodes, as with a NetworkPolicy. All Services then have policy Local.
	Filters bool
	// Caller is the node of a further pod, which is a client of the external addresses. It is empty if there is none.
	Caller   string
	Services []Service
}

// Service is a Service of type LoadBalancer. All Services select the same pods.
type Service struct {
	Name       string
	Local      bool // externalTrafficPolicy is Local
	AllNodes   bool // the distribution is AllNodes
	SameNode   bool // trafficDistribution is PreferSameNode
	Affinity   bool // sessionAffinity is ClientIP
	TCPOnly    bool // it has no UDP port
	NoFlow     bool // its UDP sessions are idle, and no flow lasts for the whole history
	IPv4, IPv6 bool
	Egress     bool   // the pods connect to the outside with its addresses
	Owner      string // of its addresses at the start; empty with BGP
}

// HasFlow reports whether each client has a UDP flow that lasts for the whole history.
func (s Service) HasFlow() bool { return !s.TCPOnly && !s.NoFlow }

// Kind is a kind of event.
type Kind string

// What administrators do.
const (
	Move            Kind = "move of all addresses"
	Drain           Kind = "drain"
	MovePod         Kind = "move of a pod"
	Cordon          Kind = "cordon"
	Rollout         Kind = "rollout of the application" // the old pods terminate, and go on answering
	OldPodsEnd      Kind = "end of the old pods"        // it follows each Rollout
	RollingUpdate   Kind = "rolling update of the speakers"
	Shutdown        Kind = "cordon and shutdown"
	NetworkFirst    Kind = "cordon and shutdown, network first"
	Halt            Kind = "cordon, and stop of all but the kernel" // the firewall is flushed too
	AddContainer    Kind = "addition of the steering container"
	RemoveContainer Kind = "removal of the steering container"
)

// What goes wrong.
const (
	PowerFailure   Kind = "power failure"
	PullCable      Kind = "pulled cable to the clients' network"
	LosePods       Kind = "pulled cable to the pods' network"
	Isolate        Kind = "partition from all other hosts"
	Split          Kind = "partition from the cluster, but not from clients"
	Kill           Kind = "kill and restart"
	Freeze         Kind = "freeze"
	FlushConntrack Kind = "conntrack -F"
	FlushRuleset   Kind = "nft flush ruleset" // it ends with a restart of kube-proxy
	Wait           Kind = "a minute passes"
)

// What goes wrong for some seconds, and ends by itself.
const (
	Pause           Kind = "pause of the virtual machine"
	BlockPort       Kind = "blocked port of the clients' network"
	BlockManagement Kind = "blocked port of the management network"
)

// Process is a process of a lab, or the name of a container.
type Process string

// The processes that are killed or frozen.
const (
	Speaker    Process = "speaker"
	Steering   Process = "steering"
	Controller Process = "controller"
	KubeProxy  Process = "kube-proxy"
	Kubelet    Process = "kubelet"
	App        Process = "testapp"
	APIServer  Process = "apiserver"
)

// Event is a change of the cluster. Some kinds begin a fault, which is in force until a later event ends it.
type Event struct {
	Kind    Kind
	Process Process  // that is killed or frozen
	Nodes   []string // on which it happens; for MovePod and Rollout, the node that a pod leaves
	To      string   // the node to which addresses or a pod move
	Ends    bool     // it ends the fault that the same event has begun
	// For is how long a cordon or a brief fault lasts. For MovePod, it is the time between the old pod and the new one.
	For time.Duration
	// Settle is how long the judges wait after the event, if its harm does not begin at once.
	Settle time.Duration
	// Missed means that the router misses the announcements, while no client is connected. Clients then connect, and
	// later the router's outdated ARP and NDP entries expire.
	Missed bool
}

// Brief reports whether the event is a fault that ends by itself, so soon that TCP rides it out.
func (e Event) Brief() bool { return e.is(Pause, BlockPort, BlockManagement) }

// lasts reports whether the event begins or ends a fault.
func (e Event) lasts() bool {
	return e.is(Drain, Freeze, FlushRuleset) || e.Disconnects()
}

func (e Event) is(kinds ...Kind) bool { return slices.Contains(kinds, e.Kind) }

func (e Event) on(node string) bool { return slices.Contains(e.Nodes, node) }

// Planned reports whether the steering container promises that the event breaks no connection.
func (e Event) Planned() bool {
	return e.is(Move, Drain, MovePod, Cordon, Rollout, OldPodsEnd, RollingUpdate)
}

// Disconnects reports whether the event takes its nodes off a network.
func (e Event) Disconnects() bool { return e.stops() || e.is(PullCable, LosePods, Isolate, Split) }

// stops reports whether the event ends all processes of its nodes.
func (e Event) stops() bool { return e.is(PowerFailure, Shutdown, NetworkFirst, Halt) }

// Step is an event with the states around it.
type Step struct {
	Event
	Before, After State
	// SinceFreeze is the time from the last freeze of a steering container to the event. The player sets it.
	SinceFreeze time.Duration
	cluster     Cluster
}

// Steps returns the steps of the history.
func (h History) Steps() []Step {
	var steps []Step
	state := h.Start
	for _, e := range h.Events {
		next := state.after(e)
		steps = append(steps, Step{Event: e, Before: state, After: next, cluster: h.Cluster})
		state = next
	}
	return steps
}

// WithoutContainer returns the same history for a cluster that never has the steering container. Nothing happens to a
// process that does not exist, and adding or removing the container is a rolling update.
func (h History) WithoutContainer() History {
	plain := h
	plain.Start.Container, plain.Events = false, nil
	for _, e := range h.Events {
		if e.is(AddContainer, RemoveContainer) {
			e.Kind = RollingUpdate
		}
		if e.Process != Steering {
			plain.Events = append(plain.Events, e)
		}
	}
	return plain
}

func (e Event) String() string {
	text := string(e.Kind)
	if e.Ends {
		text = "end of the " + text
	}
	if e.Process != "" {
		text += " of " + string(e.Process)
	}
	if len(e.Nodes) > 0 {
		text += " on " + strings.Join(e.Nodes, ", ")
	}
	if e.To != "" {
		text += " to " + e.To
	}
	if e.For > 0 {
		text += fmt.Sprint(", for ", e.For)
	}
	if e.Missed {
		text += ", which the router misses"
	}
	return text
}

func (s Service) String() string {
	var facts []string
	if s.IPv4 {
		facts = append(facts, "IPv4")
	}
	if s.IPv6 {
		facts = append(facts, "IPv6")
	}
	if s.SameNode {
		facts = append(facts, "PreferSameNode")
	}
	if s.Affinity {
		facts = append(facts, "session affinity")
	}
	if s.TCPOnly {
		facts = append(facts, "only TCP")
	}
	if s.NoFlow {
		facts = append(facts, "no lasting UDP flow")
	}
	if s.Egress {
		facts = append(facts, "egress")
	}
	if s.Owner != "" {
		facts = append(facts, "owner "+s.Owner)
	}
	return fmt.Sprintf("%s (%s)", s.Name, strings.Join(facts, ", "))
}

// String returns the seed, the cluster and the numbered events.
func (h History) String() string {
	networks, protocol, container := "one network", "ARP and NDP", "without"
	if h.Cluster.TwoNetworks {
		networks = "two networks"
	}
	if len(h.Cluster.SecondRack) > 0 {
		networks = "a second rack with " + strings.Join(h.Cluster.SecondRack, " and ")
	}
	if h.Cluster.Forwards {
		networks = "a switch that forwards a port"
	}
	if h.Cluster.BGP {
		protocol = "BGP"
	}
	if h.Start.Container {
		container = "with"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d nodes, %s, %s, pods on %s, at first %s the steering container\n",
		h.Seed, len(h.Cluster.Nodes), networks, protocol, strings.Join(h.Start.Pods, ", "), container)
	if h.Cluster.Filters {
		b.WriteString("  The pods do not admit other nodes\n")
	}
	if h.Cluster.Caller != "" {
		fmt.Fprintf(&b, "  A pod on %s is a client\n", h.Cluster.Caller)
	}
	for _, s := range h.Cluster.Services {
		fmt.Fprintf(&b, "  Service %s\n", s)
	}
	for i, e := range h.Events {
		fmt.Fprintf(&b, "  %d. %s\n", i+1, e)
	}
	return b.String()
}
