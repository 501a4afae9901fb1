package reports

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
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
	// Way is how the nodes in Failed have tried the address; without any, how the others have.
	Way Way
}

// Way says for which clients a result stands. Speakers of earlier versions do not report it.
type Way struct {
	Subnets []string // from which nodes have tried the address, sorted
	Routers []string // through which they have, sorted
}

// WayOf returns the way of attempts.
func WayOf(all ...*v1beta1.Attempt) (w Way) {
	add := func(sorted []string, s string) []string {
		if i, found := slices.BinarySearch(sorted, s); !found && s != "" {
			return slices.Insert(sorted, i, s)
		}
		return sorted
	}
	for _, a := range all {
		w.Subnets, w.Routers = add(w.Subnets, a.Subnet), add(w.Routers, a.Router)
	}
	return w
}

// String returns "in 192.0.2.0/24" or "through router 192.0.2.1". It is empty if the way is not known.
func (w Way) String() string {
	switch {
	case len(w.Routers) > 1:
		return "through routers " + text.First(w.Routers, 3)
	case len(w.Routers) == 1:
		return "through router " + w.Routers[0]
	case len(w.Subnets) > 0:
		return "in " + text.First(w.Subnets, 3)
	}
	return ""
}

// Answers says whom an address answers that was reached on this way.
func (w Way) Answers() string {
	switch {
	case len(w.Routers) > 0:
		return "answers " + w.String()
	case len(w.Subnets) > 0:
		return "answers clients " + w.String()
	}
	return "answers other nodes"
}

// ReachOf combines the attempts at one address of a Service.
func ReachOf(all []Attempt) (r Reach) {
	results := map[v1beta1.AttemptResult]bool{}
	var reached, failed []*v1beta1.Attempt
	for _, a := range all {
		switch {
		case a.State != Current || a.Result == v1beta1.ResultSkipped:
			continue
		case a.Result == v1beta1.ResultReached || a.Result == v1beta1.ResultFound:
			r.Reached, reached = append(r.Reached, a.Node), append(reached, a.Attempt)
		default:
			r.Failed, failed = append(r.Failed, a.Node), append(failed, a.Attempt)
		}
		results[a.Result] = true
	}
	slices.Sort(r.Reached)
	slices.Sort(r.Failed)
	decisive := failed
	switch {
	case len(failed) == 0 && results[v1beta1.ResultReached]:
		r.Result = v1beta1.ResultReached
		decisive = slices.DeleteFunc(reached, func(a *v1beta1.Attempt) bool { return a.Result != r.Result })
	case len(failed) == 0 && len(reached) > 0:
		r.Result, decisive = v1beta1.ResultFound, reached
	case len(failed) == 0:
	case len(results) == 1:
		r.Result = failed[0].Result
	case len(reached) == 0 && !results[v1beta1.ResultPartly]:
		r.Result = v1beta1.ResultNoAnswer
	default:
		r.Result = v1beta1.ResultPartly
	}
	for _, a := range decisive {
		r.Port, r.Reason = max(r.Port, a.Port), max(r.Reason, a.Reason) // the order of nodes must not matter
		if r.Since.IsZero() || a.Since.Time.Before(r.Since) {
			r.Since = a.Since.Time
		}
	}
	r.Way = WayOf(decisive...)
	return r
}

// Describe returns what the attempts mean for clients of an address.
func (r Reach) Describe(addr string) string {
	port := fmt.Sprintf("connections to port %d", r.Port)
	failed := strings.TrimSpace(Nodes(r.Failed) + " " + r.Way.String())
	switch r.Result {
	case v1beta1.ResultReached:
		if r.Reason == v1beta1.AttemptRouterDrops {
			clients := strings.TrimSpace("clients " + Way{Subnets: r.Way.Subnets}.String())
			return fmt.Sprintf("%s %s, but connections of %s hang", addr, r.Way.Answers(), clients)
		}
		return addr + " " + r.Way.Answers()
	case v1beta1.ResultFound:
		if r.Reason == v1beta1.AttemptPortsLeft {
			return fmt.Sprintf("%s refuses %s, but may work at ports that other nodes do not check", addr, port)
		}
		return addr + " is found by other nodes, which cannot check its ports"
	case v1beta1.ResultPartly:
		if len(r.Reached) > 0 {
			return fmt.Sprintf("%s does not answer all %s from %s, but those from %s",
				addr, port, failed, Nodes(r.Reached))
		}
		return fmt.Sprintf("%s answers only some %s", addr, port)
	case v1beta1.ResultNoAnswer:
		return fmt.Sprintf("%s does not answer %s from %s", addr, port, failed)
	case v1beta1.ResultRefused:
		return fmt.Sprintf("%s refuses %s: no pod listens at its target port", addr, port)
	case v1beta1.ResultNotFound:
		protocol := "ARP"
		if strings.Contains(addr, ":") {
			protocol = "NDP"
		}
		return fmt.Sprintf("nobody answers %s requests for %s from %s", protocol, addr, failed)
	case "":
		return addr + " was not checked by other nodes"
	}
	return fmt.Sprintf("%s: %s, according to %s", addr, r.Result, Nodes(r.Failed)) // from a later version
}

// Why returns why clients do not reach the address, as far as Herald sees it: from what its nodes report, or from how it is announced. It is empty if
// that is unknown.
func (r Reach) Why(announcements []Announcement) string {
	owner, routed := "", false
	for _, a := range announcements {
		switch {
		case a.State != Current || a.Role != v1beta1.RoleOwner:
		case a.Reason == v1beta1.ReasonNotServing:
			return a.Message
		case a.Protocol == v1beta1.ProtocolL2:
			owner = a.Slice.NodeName
		default:
			routed = true
		}
	}
	switch {
	case r.Result == v1beta1.ResultNoAnswer && len(r.Way.Routers) > 0:
		return "the router's firewall or a NetworkPolicy may admit only clients from outside: try one there, " +
			"and if that works, admit the nodes too, or annotate the Service with " + service.AnnotationTry + "=false"
	case r.Result != v1beta1.ResultNotFound || owner == "" && !routed:
		return ""
	case owner == "":
		return "hosts of its own subnet ask for it, but it is announced by BGP only: add an L2Advertisement, or use an address outside of the nodes' subnets"
	}
	return "the network does not pass them on to node " + owner + ", which happens on Wi-Fi, and with virtual " +
		"machines that are not in promiscuous mode: turn on that mode, or allow the address on the node's port"
}

// Nodes lists nodes, but no more than the first three.
func Nodes(nodes []string) string {
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	if len(nodes) == 1 {
		return "node " + nodes[0]
	}
	return "nodes " + text.First(nodes, 3)
}
