package network

// LinkState is what a node has found out about the link of an interface. Only package layer2 computes it.
type LinkState uint8

const (
	// LinkWorks: neighbors answer. It is also the state of each link that an earlier build does not report as silent.
	LinkWorks LinkState = iota
	// LinkRouted: the gateway answers too.
	LinkRouted
	// LinkUnknown: no host has been heard yet, and none has failed to answer.
	LinkUnknown
	// LinkIsland: neighbors answer, but neither the gateway nor the nodes that hear it.
	LinkIsland
	// LinkSilent: no host answers. Either this node is cut off, or all others are.
	LinkSilent
)

// Failed reports whether clients are known not to reach the node on the link.
func (s LinkState) Failed() bool { return s == LinkIsland || s == LinkSilent }
