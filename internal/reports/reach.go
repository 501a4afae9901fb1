package reports

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/text"
)

// Attempt is what a speaker found when it tried an address of a Service.
type Attempt struct {
	*v1beta1.Attempt
	Node  string // of the speaker
	State State  // of the speaker
}

// Reach is what all nodes found that tried an address of a Service.
type Reach struct {
	// Result is the common result: Partly if some nodes or some connections get no answer. It is empty if nobody has tried.
	Result v1beta1.AttemptResult
	// Reason says more about Result, if a node has given one.
	Reason v1beta1.AttemptReason
	Port   int32
	Since  time.Time // when the first node had a result of this kind
	// Reached are the nodes that have nothing to complain about, Failed the others.
	Reached, Failed []string
}

// ReachOf combines the attempts at one address of a Service.
func ReachOf(all []Attempt) (r Reach) {
	results := map[v1beta1.AttemptResult]bool{}
	reasons := map[v1beta1.AttemptResult]v1beta1.AttemptReason{}
	var good, bad time.Time
	first := func(at *time.Time, since time.Time) {
		if at.IsZero() || since.Before(*at) {
			*at = since
		}
	}
	for _, a := range all {
		if a.State != Current || a.Result == v1beta1.ResultSkipped {
			continue
		}
		results[a.Result] = true
		reasons[a.Result] = max(reasons[a.Result], a.Reason)
		r.Port = max(r.Port, a.Port)
		if a.Result == v1beta1.ResultReached || a.Result == v1beta1.ResultFound {
			r.Reached = append(r.Reached, a.Node)
			first(&good, a.Since.Time)
		} else {
			r.Failed = append(r.Failed, a.Node)
			first(&bad, a.Since.Time)
		}
	}
	slices.Sort(r.Reached)
	slices.Sort(r.Failed)
	switch {
	case len(r.Failed) == 0 && results[v1beta1.ResultReached]:
		r.Result, r.Since = v1beta1.ResultReached, good
	case len(r.Failed) == 0 && len(r.Reached) > 0:
		r.Result, r.Since = v1beta1.ResultFound, good
	case len(r.Failed) == 0:
	case len(results) == 1:
		for result := range results {
			r.Result, r.Since = result, bad
		}
	case len(r.Reached) == 0 && !results[v1beta1.ResultPartly]:
		r.Result, r.Since = v1beta1.ResultNoAnswer, bad
	default:
		r.Result, r.Since = v1beta1.ResultPartly, bad
	}
	r.Reason = reasons[r.Result]
	return r
}

// Describe returns what the attempts mean for clients of an address.
func (r Reach) Describe(addr string) string {
	port := fmt.Sprintf("connections to port %d", r.Port)
	switch r.Result {
	case v1beta1.ResultReached:
		return addr + " answers other nodes"
	case v1beta1.ResultFound:
		if r.Reason == v1beta1.AttemptPortsLeft {
			return fmt.Sprintf("%s refuses %s, but may work at ports that other nodes do not try", addr, port)
		}
		return addr + " is found by other nodes, which cannot try its ports"
	case v1beta1.ResultPartly:
		if len(r.Reached) > 0 {
			return fmt.Sprintf("%s does not answer all %s from %s, but those from %s", addr, port, Nodes(r.Failed), Nodes(r.Reached))
		}
		return fmt.Sprintf("%s answers only some %s", addr, port)
	case v1beta1.ResultNoAnswer:
		return fmt.Sprintf("%s does not answer %s from %s", addr, port, Nodes(r.Failed))
	case v1beta1.ResultRefused:
		return fmt.Sprintf("%s refuses %s: no pod listens at its target port", addr, port)
	case v1beta1.ResultNotFound:
		protocol := "ARP"
		if strings.Contains(addr, ":") {
			protocol = "NDP"
		}
		return fmt.Sprintf("nobody answers %s requests for %s from %s", protocol, addr, Nodes(r.Failed))
	case "":
		return addr + " was not tried by other nodes"
	}
	return fmt.Sprintf("%s: %s, according to %s", addr, r.Result, Nodes(r.Failed)) // from a later version
}

// Why returns why clients do not reach the address, as far as Herald sees it: from what its nodes report, or from how it is announced. It is empty if
// that is unknown.
func (r Reach) Why(announcements []Announcement) string {
	owner := ""
	for _, a := range announcements {
		switch {
		case a.State != Current || a.Role != v1beta1.RoleOwner:
		case a.Reason == v1beta1.ReasonNotServing:
			return a.Message
		case a.Protocol == v1beta1.ProtocolL2:
			owner = a.Slice.NodeName
		}
	}
	switch {
	case r.Result != v1beta1.ResultNotFound:
		return ""
	case owner == "":
		return "hosts of its own subnet ask for it, but it is announced by BGP only: add an L2Advertisement, or use an address outside of the nodes' subnets"
	}
	return "the network does not pass them on to node " + owner + ", which happens on Wi-Fi, and with virtual machines that are not in promiscuous mode"
}

// Nodes lists nodes, but no more than the first three.
func Nodes(nodes []string) string {
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	if len(nodes) == 1 {
		return "node " + nodes[0]
	}
	return "nodes " + text.First(nodes, 3)
}
