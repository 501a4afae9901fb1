package steering

import (
	"net/netip"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
)

// Fault is why a feature of the steering container does not work on this node. The zero Fault means none.
type Fault struct {
	Reason  string `json:"reason,omitempty"`  // see v1beta1.Feature
	Message string `json:"message,omitempty"` // a clause that names the cause
}

func (f Fault) Error() string { return f.Message }

// Exists reports whether there is a fault.
func (f Fault) Exists() bool { return f != Fault{} }

// IsOff reports whether the user has turned the feature off.
func (f Fault) IsOff() bool {
	return f.Reason == v1beta1.ReasonNoContainer || f.Reason == v1beta1.ReasonDisabled
}

// Phase is how far the kernel follows the Tables of the speaker.
type Phase int

const (
	// Starting: the container has not answered yet. The kernel may have the rules of an earlier one.
	Starting Phase = iota
	// Following: the kernel has the rules for the last Table that the container has answered to.
	Following
	// Refusing: the container cannot write rules, or is not to.
	Refusing
	// Silent: the container hangs or is gone. Its rules work until they expire.
	Silent
)

// Ending is why a speaker ends.
type Ending int

const (
	// Restart: the node goes on, and so do its rules and connections. This is also assumed if nobody knows.
	Restart Ending = iota
	// Removal: no other steering container follows on this node.
	Removal
	// Shutdown: nobody has deleted the pod, and the kubelet has ended or reports a shutdown. If the steering container is stopped
	// too, the node shuts down.
	Shutdown
)

// Status is what a speaker knows of its steering container.
type Status struct {
	Phase Phase
	// Fault is why the container is Refusing or Silent.
	Fault Fault
	// Outdated means that the container is Silent, and that its rules expire soon or lack a change.
	Outdated bool
	// Verdict is what probes have shown of the rules. Until the container answers, those of an earlier one are assumed to work.
	Verdict Verdict
	// NotAsked names the holders that searches skip.
	NotAsked Fault
	// Memory is how many bytes the container may use. It is Unlimited until the container has answered.
	Memory int64
	// Returned says by which way answers leave.
	Returned Returned
	// Flushed means that the kernel has lost the rules of kube-proxy, so that traffic for Services reaches no pod.
	Flushed bool

	// Connections is the number of TCP connections and UDP sessions that would break with this node, if they are Counted.
	Connections int
	Counted     bool
	// Preflight has the findings for the addresses that would leave this node by choice.
	Preflight Preflight
	// Lingering are the addresses to which this node has connections although it serves no new ones. It has an address from
	// the moment that the kernel stops serving it.
	Lingering network.AddressFilter
	// Flows are the addresses to which this node has lasting UDP flows.
	Flows network.AddressFilter

	// Exits are the pods for which the kernel has rules, see Egress.Pods. The container may still be writing those of a later Table.
	Exits map[netip.Addr]Exit
	// PortsFull is the destination to which pods of this node can soon open no more connections, or an empty text.
	PortsFull string
	// PortsElsewhere are the source ports of other nodes from which the pods of this one have connections; nil if that is not
	// known since the last Table.
	PortsElsewhere *network.PortRanges
}

// Steers reports whether the kernel passes packets to other nodes, and has been seen to do it right.
func (s Status) Steers() bool { return s.Phase == Following && s.Verdict.Works }

// AlsoHeld returns the addresses that other nodes cannot know this node to hold: the lingering ones, and those with which its pods
// call out.
func (s Status) AlsoHeld() network.AddressFilter {
	held := s.Lingering
	for _, exit := range s.Exits {
		held.Add(exit.Address)
	}
	return held
}

// Translated returns how many of these pods already leave the cluster in this way.
func (s Status) Translated(pods map[netip.Addr]Exit) (n int) {
	for pod, exit := range pods {
		if s.Exits[pod] == exit {
			n++
		}
	}
	return n
}

// SteeringFault returns why the kernel does not steer. There is no fault if it steers, or will soon.
func (s Status) SteeringFault() Fault {
	if s.Phase == Following {
		return s.Verdict.Fault
	}
	return s.Fault
}

// Resets is how many kept connections a node has ended.
type Resets struct {
	Sent int
	// Unanswered got no reset, because neither the client nor the pod has told the sequence numbers.
	Unanswered int
}
