package rules

import (
	"slices"

	. "heraldlb.io/herald/internal/ruleset"
)

// A search sends a packet to another node as a copy, by way of the loopback interface and the netdev table.
//
// The kernel sets Don't Fragment in each copy of an IPv4 packet. A large datagram would then not pass a tunnel on its way to the
// pod. So the priority of the copy says whether the packet had that flag, and the netdev table removes it again. Recent kernels
// let no other table do that.

// fragmentable is the bit in the priority of a copy whose packet did not have Don't Fragment.
const fragmentable = 1 << 31

// PeerChain returns the name of the chain that sends packets to a node. It exists for each node that the rules know.
func PeerChain(node string) string { return identifier("to", node) }

// passTo returns the verdict that sends a packet to a node.
func (s search) passTo(node string) Verdict {
	return Goto(s.chain(PeerChain(node), func() []Rule { return s.copyTo(node, Drop) }))
}

// copyTo returns the rules that send a copy of a packet to a node. It stays on the link on which it has arrived, because the node
// may drop it on another one (rp_filter).
func (s search) copyTo(node string, then Verdict) (rules []Rule) {
	rules = append(rules, NewRule(IsNot(s.source, s.foreign()), s.count(node)))
	for i, p := range slices.Backward(s.paths[node]) {
		var rule Rule
		if i > 0 {
			rule = NewRule(Is(InputInterface, s.device(p.link.Interface).Value()))
		}
		rules = append(rules, s.onPath(rule, p, s.toLoopback(s.kernel), then)...)
	}
	return rules
}

// onPath completes a rule so that it gives packets the priority of a path. The last statement must be a verdict.
func (v version) onPath(r Rule, p path, then ...Statement) (rules []Rule) {
	if v == four {
		withoutFlags := NewRule(Is(IPFragment, Uint16(0))).Then(r.Statements...).Because(r.Comment) // in the order in which nft loads them
		rules = append(rules, withoutFlags.Then(Assign{Field: Priority, To: Class(p.number | fragmentable)}).Then(then...))
	}
	return append(rules, r.Then(Assign{Field: Priority, To: p.priority()}).Then(then...))
}

// toLoopback copies a packet to the loopback interface, from where the netdev table sends it to another node. Copies that the
// tables of the IP versions send through other interfaces themselves would be lost: the queueing discipline fq drops them while a
// program on the node requests timestamps, and firewalls drop them as untracked.
func (v version) toLoopback(k Kernel) Copy {
	return Copy{Device: Loopback, Gateway: v.loopback, TEE: k.TEE}
}

// restoreFlags returns the rule of the netdev table that undoes Don't Fragment. Fragments never get that flag from a copy.
func (s steer) restoreFlags() Rule {
	usual := Masked{Field: Priority, Mask: Class(fragmentable - 1)}
	return NewRule(
		prioritiesFrom(firstPriority(s.name)|fragmentable), Assign{Field: Priority, To: usual},
		Is(IPFragment, Uint16(dontFragment)), Assign{Field: IPFragment, To: Uint16(0)},
	).Because("as before it was copied")
}

// IPVS sees the packets that a node sends at these priorities of the hook Output.
const firstOfIPVS, lastOfIPVS = -99, -98

// hideFromIPVS adds the chains that give copies another destination while they pass IPVS. It would take each copy of a datagram or
// a SYN for the first packet of a client on this node, and send it to a pod.
func (s search) hideFromIPVS() {
	if !s.kernel.IPVS {
		return
	}
	const block = fragmentable - priorities
	isCopy := Is(Masked{Field: Priority, Mask: Class(block)}, Class(firstPriority(s.node.name)))
	invert := func() []Rule {
		return []Rule{NewRule(isCopy, Assign{Field: s.destination, To: Inverted{Field: s.destination}})}
	}
	s.hook("before-ipvs", Hook{Type: Filter, At: Output, Priority: firstOfIPVS - 2}, invert) // -100 is that of NAT
	s.hook("after-ipvs", Hook{Type: Filter, At: Output, Priority: lastOfIPVS + 1}, invert)
}
