package election

import "cmp"

// Candidate is the eligibility of one node for one address. The zero value is a node that may not own any address, so that a missing fact
// counts against the node.
type Candidate struct {
	Node string

	// Alive: the node's speaker is a member of the gossip cluster.
	Alive bool
	// Selected: an advertisement selects this node, the pool of the address and a Service that holds it.
	Selected bool
	// Reachable: the node has an interface, up and able to answer, on which that advertisement announces the address.
	Reachable bool
	// Endpoint: the node can serve traffic for a Service that holds the address, under that Service's external traffic policy.
	Endpoint bool
	// Partial: the node would drop the traffic of another one of these Services, which has endpoints elsewhere.
	Partial bool
	// Terminating: all endpoints of one of these Services on the node are terminating.
	Terminating bool

	// Excluded: the node has the label node.kubernetes.io/exclude-from-external-load-balancers.
	Excluded bool

	// Weight is the sum of the advertisements' weights for the node.
	Weight int

	// LinkSilent: all links on which the node announces the address have failed (see network.LinkState).
	LinkSilent bool
	// ServicePathDown: kube-proxy, or what replaces it on the node, does not work.
	ServicePathDown bool
	// Draining: the node is being drained, or its speaker hands over its addresses.
	Draining bool
	// Impaired: the node cannot serve all clients, or soon cannot. Its connections survive a move (see package steering).
	Impaired bool

	// A node with one of the following faults gets no addresses if another node can have them, but keeps those that it has. The fault is
	// that of a control process, or expected later. It does not prove that traffic is not served.

	// ServicePathSilent: kube-proxy, or what replaces it on the node, does not answer. The node forwards traffic only for Services that it already knew.
	ServicePathSilent bool
	// NetworkUnavailable: the node has the condition of this name, because its network is not set up or the network agent is gone.
	NetworkUnavailable bool
	// NotReady: the node's kubelet does not report it Ready.
	NotReady bool
	// Outdated: the node's steering container does not answer, so connections would break when an address moves to the node.
	Outdated bool
	// Cordoned: the node is unschedulable.
	Cordoned bool

	// Steers: no TCP connection breaks when the address moves between this node and another one that steers (see package steering).
	Steers bool

	// Away: the node's speaker is being restarted and may not answer. The node keeps its addresses, because it still forwards traffic and
	// has the connections, but claims no others. [StandIn] returns the node that answers in its place.
	Away bool
}

// Reason is why a candidate does not own an address. Users see it, so it must not change between versions.
type Reason string

const (
	// Fit means that there is no reason: the candidate may own the address.
	Fit Reason = ""

	// Reasons that keep a node from owning the address at all.

	NotAlive        Reason = "NotAlive"        // its speaker is not a member of the gossip cluster
	NotSelected     Reason = "NotSelected"     // no advertisement selects the node for the address
	ExcludedByLabel Reason = "ExcludedByLabel" // node.kubernetes.io/exclude-from-external-load-balancers
	NoInterface     Reason = "NoInterface"     // no usable interface in the address's subnet, or none of those named
	NoEndpoint      Reason = "NoEndpoint"      // the node cannot serve the traffic

	// Reasons why a node that could own the address does not.

	LinkSilent       Reason = "LinkSilent"       // the node hears no host on the address's link, and another node does
	ServicePathDown  Reason = "ServicePathDown"  // the node's service path does not work, and that of another node does
	PartialEndpoints Reason = "PartialEndpoints" // the node cannot serve all Services that share the address, and another one can
	OnlyTerminating  Reason = "OnlyTerminating"  // the node's endpoints all terminate, and another node has ready ones
	Draining         Reason = "Draining"         // the node is being drained, and another one is not
	Impaired         Reason = "Impaired"         // the node cannot serve all clients, and another one can
	LessPreferred    Reason = "LessPreferred"    // advertisements prefer the owner
	Claimed          Reason = "Claimed"          // the owner has claimed the address and is no worse
	Unclaimed        Reason = "Unclaimed"        // no node has claimed the address yet

	// Reasons why an address moves away from an owner without a fault.

	Requested    Reason = "Requested"    // a user moved it to another node
	Rebalanced   Reason = "Rebalanced"   // the owner has more than its share of addresses, and a move breaks no connection
	PodElsewhere Reason = "PodElsewhere" // the owner has no ready pod behind the address, and another node has one
	Cordoned     Reason = "Cordoned"     // the owner is cordoned, and another node serves the address as well
)

// Blames reports whether the reason is a fault of the former owner.
func (r Reason) Blames() bool { return r != Requested && !r.Optional() }

// Optional reports whether the address could stay: its owner serves it, and no user has asked for the move.
func (r Reason) Optional() bool { return r == Rebalanced || r == PodElsewhere || r == Cordoned }

// Unfit reports whether the reason keeps a node from owning the address at all.
func (r Reason) Unfit() bool {
	switch r {
	case NotAlive, NotSelected, ExcludedByLabel, NoInterface, NoEndpoint:
		return true
	}
	return false
}

// Unfit returns the first reason that keeps the candidate from owning the address, or Fit. Nodes with other faults, such as a service path
// that is down, are fit, because there may be no better node.
func (c *Candidate) Unfit() Reason {
	switch {
	case !c.Alive:
		return NotAlive
	case !c.Selected:
		return NotSelected
	case c.Excluded:
		return ExcludedByLabel
	case !c.Reachable:
		return NoInterface
	case !c.Endpoint:
		return NoEndpoint
	}
	return Fit
}

// Faultless reports whether no node can serve the address better than the candidate, if it is fit.
func (c *Candidate) Faultless() bool { return c.inheriting() == 0 }

// Faults orders nodes that serve connections together: the lowest should get the new ones. It is 0 without faults.
func (c *Candidate) Faults() int { return c.keeping() }

// mayInherit reports whether the candidate could claim an address that it does not have. A node whose speaker is away cannot.
func (c *Candidate) mayInherit() bool { return !c.Away && c.Unfit() == Fit }

// answers reports whether the candidate can still answer for an address that it has until another node has claimed it, although it is unfit.
func (c *Candidate) answers() bool { return c.Alive && c.Selected && c.Reachable }

// The standing of a fit candidate is the sum of its faults; the lowest is the best. The worst fault counts most:
//
//   - link silent: no client reaches the node now
//   - service path down: the node forwards no traffic now
//   - service path silent: it forwards none of new Services
//   - network unavailable: it may not forward any either
//   - partial: it drops the traffic of some Services now
//   - terminating: its endpoints may refuse new connections, and kube-proxy's health check fails
//   - draining: it is about to be removed
//   - impaired: it serves some clients badly
//   - outdated: it would reset the connections of the former owner
//   - not Ready: often only the kubelet is gone
//   - cordoned: it may be drained soon
const (
	standingCordoned = 1 << iota
	standingNotReady
	standingOutdated
	standingImpaired
	standingDraining
	standingTerminating
	standingPartial
	standingNetworkUnavailable
	standingServicePathSilent
	standingServicePathDown
	standingLinkSilent
)

// keeping returns the candidate's standing as the owner. Only faults count that affect traffic, and a drain, which a user requested.
func (c *Candidate) keeping() int {
	s := 0
	if c.LinkSilent {
		s += standingLinkSilent
	}
	if c.ServicePathDown {
		s += standingServicePathDown
	}
	if c.Partial {
		s += standingPartial
	}
	if c.Terminating {
		s += standingTerminating
	}
	if c.Draining {
		s += standingDraining
	}
	if c.Impaired {
		s += standingImpaired
	}
	return s
}

func (c *Candidate) inheriting() int {
	s := c.keeping()
	if c.ServicePathSilent {
		s += standingServicePathSilent
	}
	if c.NetworkUnavailable {
		s += standingNetworkUnavailable
	}
	if c.Outdated {
		s += standingOutdated
	}
	if c.NotReady {
		s += standingNotReady
	}
	if c.Cordoned {
		s += standingCordoned
	}
	return s
}

func (c *Candidate) fault() Reason {
	switch {
	case c.LinkSilent:
		return LinkSilent
	case c.ServicePathDown:
		return ServicePathDown
	case c.Partial:
		return PartialEndpoints
	case c.Terminating:
		return OnlyTerminating
	case c.Draining:
		return Draining
	default:
		return Impaired
	}
}

// compare orders candidates for a new owner: the better standing first, then the greater weight.
func (c *Candidate) compare(o *Candidate) int {
	return cmp.Or(cmp.Compare(c.inheriting(), o.inheriting()), cmp.Compare(o.Weight, c.Weight))
}
