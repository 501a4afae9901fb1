package owner

import (
	"iter"
	"maps"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/election"
)

// because has a clause about a node for each reason why it lost an address, or cannot own it.
var because = map[election.Reason]string{
	election.NotAlive:         "node not responding",
	election.NotSelected:      "not selected by any L2Advertisement",
	election.ExcludedByLabel:  "excluded by the label " + corev1.LabelNodeExcludeBalancers,
	election.NoInterface:      "no usable interface for the address",
	election.NoEndpoint:       "no ready endpoint for this node",
	election.LinkSilent:       "no neighbor answers on the link",
	election.ServicePathDown:  "service proxy not healthy",
	election.PartialEndpoints: "unable to serve all Services that share the address",
	election.OnlyTerminating:  "all its endpoints are terminating",
	election.Draining:         "draining",
	election.Impaired:         "unable to serve all clients",
	election.LessPreferred:    "another node is preferred",
	election.Requested:        "requested with heraldctl move",
	election.Rebalanced:       "more addresses than its share",
	election.PodElsewhere:     "the pods are on other nodes",
	election.Cordoned:         "cordoned",
}

// TakeoverReasons returns the reasons for which an address can be taken from its owner.
func TakeoverReasons() iter.Seq[election.Reason] { return maps.Keys(because) }

// Because returns a clause about a node for the reason why it does not own an address.
func Because(reason election.Reason) string {
	switch reason {
	case election.Claimed:
		return "another node owns the address"
	case election.Unclaimed:
		return "no node has claimed the address yet"
	}
	return because[reason]
}
