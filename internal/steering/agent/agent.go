// Package agent lets a speaker change the kernel's packet filter without the right to do so. The speaker sends a
// steering.Table and its changes to a second process, which has that right and does nothing else. They use a Unix socket, with a
// line of JSON per message. Each can be restarted without the other.
package agent

import (
	"time"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// renewInterval is the time between two requests that renew the rules.
const renewInterval = 5 * time.Second

// request is a speaker's message. Without a Table, it renews the rules of the last one, unless it is Early.
type request struct {
	Table *steering.Table `json:"table,omitempty"`
	// Change changes the last Table instead.
	Change *steering.Change `json:"change,omitempty"`
	// Early means that the rules need no renewal yet. That takes a transaction, for which the answer would wait.
	Early bool `json:"early,omitempty"`
	// Count requests the Connections. With Recount, the result of an earlier reading is not enough.
	Count   bool `json:"count,omitempty"`
	Recount bool `json:"recount,omitempty"`
	// Leaving are the addresses for which a Preflight is wanted.
	Leaving steering.Leaving `json:"leaving,omitempty"`
	// Ending says why the speaker is about to end.
	Ending steering.Ending `json:"ending,omitempty"`
	// Ping only asks for the Memory. It comes from a liveness probe, or begins the requests of a speaker.
	Ping bool `json:"ping,omitempty"`
}

type response struct {
	// Connections is the last result of Kernel.Count. Uncounted means that there is none.
	Connections int  `json:"connections,omitempty"`
	Uncounted   bool `json:"uncounted,omitempty"`
	// Memory is in the answer to a Ping; see steering.Status.
	Memory int64 `json:"memory,omitempty"`
	// News means that this is no answer: the speaker is to ask again, because the answer would differ now.
	News bool `json:"news,omitempty"`
	// Fault is why the kernel does not follow the Table.
	Fault    steering.Fault   `json:"fault,omitzero"`
	Verdict  steering.Verdict `json:"verdict,omitzero"`
	NotAsked steering.Fault   `json:"notAsked,omitzero"`
	Packets  steering.Packets `json:"packets"`
	PortUse  steering.PortUse `json:"portUse"`
	// Lingering is the last result of Kernel.Lingering. While Unread is set, it also has the addresses that this node has
	// stopped serving since then.
	Lingering network.AddressFilter `json:"lingering,omitzero"`
	Unread    bool                  `json:"unread,omitempty"`
	// Flows is the result of Kernel.Flows.
	Flows network.AddressFilter `json:"flows,omitzero"`
	// Preflight has those of the Leaving addresses that were tested.
	Preflight steering.Preflight `json:"preflight,omitempty"`
	// Flushed reports whether the rules of kube-proxy are gone.
	Flushed bool `json:"flushed,omitempty"`
	// Returned says by which way answers leave.
	Returned steering.Returned `json:"returned"`
}

// Kernel changes the kernel's packet filter. *nft.Driver implements most of it.
type Kernel interface {
	// Apply replaces the Table. Errors with a known cause are a steering.Fault, like those of Return. What the Table says about
	// addresses is valid only until the next Apply. Methods that run at the same time as others get a copy.
	Apply(steering.Table) error
	// Inherits reports whether the kernel steers with the rules of an earlier server.
	Inherits() bool
	// Asks reports whether the present rules, also those of an earlier server, know the node of a path and do not skip it.
	Asks(steering.Path) bool
	// Probe sends probes through the rules of a Table. It runs at the same time as other methods.
	Probe(steering.Table) (steering.Outcome, error)
	// ProbePaths probes some of the Table's paths, and returns those that do not work. It runs at the same time as other methods.
	ProbePaths(steering.Table, []steering.Path) (lost []steering.Path, err error)
	// Preflight tests the traffic to some addresses. It can leave out those without findings, and sets no revisions. The UDP flows
	// that it finds count as lasting. It runs at the same time as other methods.
	Preflight(steering.Table, steering.Leaving) (steering.Preflight, error)
	// ResetOrphans resets the kept connections whose pods are gone, and reports whether others may follow without a new Table.
	// It takes seconds, and runs at the same time as other methods.
	ResetOrphans(steering.Table) (done steering.Resets, again bool, err error)
	// ResetBeforeShutdown likewise resets the kept connections that nobody else closes when the node shuts down.
	ResetBeforeShutdown(steering.Table) (steering.Resets, error)
	// ResetAll likewise resets all kept connections.
	ResetAll(steering.Table) (steering.Resets, error)
	// Renew extends the time for which the rules work. After an error, Apply is called.
	Renew() error
	// Packets returns how many packets this node has forwarded so far.
	Packets() (steering.Packets, error)
	// PortUse returns how connections of pods to the outside use source ports. It may take long, and runs at the same time as other methods.
	PortUse(steering.Table) (steering.PortUse, error)
	// Count returns the number of TCP connections and UDP sessions that this node serves. With Table.EndsKept, only what ResetAll
	// resets counts. It also removes those addresses from Flows whose flows have all ended. Like PortUse, it may take long.
	Count(t steering.Table, flows network.AddressFilter) (int, error)
	// Lingering returns the addresses to which this node has connections although it serves no new ones. Like PortUse, it may take long.
	Lingering(steering.Table) (network.AddressFilter, error)
	// Flows returns the addresses to which this node has lasting UDP flows. It is fast.
	Flows() network.AddressFilter
	// Flushed reports whether the kernel has lost the rules that forward Services' traffic to pods.
	Flushed() bool
	// Unanswered removes the connections from the kernel's table that already had no answer at the last call.
	Unanswered(steering.Table) error
	// Steers reports whether to use the other methods, except for Flushed, Returns and Return.
	Steers() bool
	// Returns reports whether to use Return.
	Returns() bool
	// Return makes answers leave by the way that the requests came, and returns the interfaces by which answers can leave. It must be called again
	// and again.
	Return(steering.Table) (interfaces []string, err error)
	// Remove deletes everything, except for what forbids pods to connect to the outside.
	Remove() error
}
