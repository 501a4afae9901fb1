package reports

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
)

// Egress returns for each Service the nodes whose pods are to use its addresses, by their problem. The problem is empty
// if they do.
func (all Speakers) Egress() map[types.NamespacedName]map[string][]string {
	out := map[types.NamespacedName]map[string][]string{}
	for _, s := range all.present() {
		for _, r := range s.Status.Egress {
			key := types.NamespacedName{Namespace: r.Namespace, Name: r.Name}
			if out[key] == nil {
				out[key] = map[string][]string{}
			}
			out[key][r.Problem] = append(out[key][r.Problem], s.Name)
		}
	}
	return out
}

// PeerProblems returns the problems with BGPPeers that only speakers can detect: a missing Secret, or a Node without the
// value that a peer refers to.
func (all Speakers) PeerProblems() []config.Problem {
	nodes := map[config.Problem][]string{}
	for _, s := range all.present() {
		for _, session := range s.Status.Sessions {
			if session.Reason != "" {
				p := config.Problem{
					Kind: config.KindBGPPeer, Name: session.Peer,
					Condition: config.ConditionResolvedRefs, Reason: session.Reason, Message: session.LastError,
				}
				nodes[p] = append(nodes[p], s.Name)
			}
		}
	}
	problems := slices.SortedFunc(maps.Keys(nodes), func(x, y config.Problem) int {
		return strings.Compare(x.Reason+x.Message, y.Reason+y.Message)
	})
	for i, p := range problems {
		if !config.NamesNode(p.Reason) {
			problems[i].Message = Nodes(nodes[p]) + ": " + p.Message
		}
	}
	return problems
}
