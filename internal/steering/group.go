package steering

import "slices"

// Group is the nodes of a Set that serve one kind of traffic. Addresses with the same Group share its buckets in the kernel.
type Group struct {
	Nodes []Node // none if another Group or the entry node serves this traffic
	Even  bool   // see [Evenly]
}

// ByPort returns the Group for TCP without session affinity.
func (s Set) ByPort() Group {
	if s.ByClient {
		return Group{}
	}
	return Group{Nodes: s.ForTCP(), Even: s.TCP != nil}
}

// WithAffinity returns the Group for TCP with session affinity.
func (s Set) WithAffinity() Group {
	if !s.ByClient {
		return Group{}
	}
	return Group{Nodes: s.ForTCP()}
}

// Datagrams returns the Group for UDP.
func (s Set) Datagrams() Group { return Group{Nodes: s.UDP} }

// Rest returns the Group for all traffic that has no other one.
func (s Set) Rest() Group { return Group{Nodes: s.Nodes} }

// Groups returns the Groups for all kinds of traffic.
func (s Set) Groups() []Group { return []Group{s.ByPort(), s.WithAffinity(), s.Datagrams(), s.Rest()} }

func (g Group) Equal(o Group) bool { return g.Even == o.Even && slices.Equal(g.Nodes, o.Nodes) }

// Name returns a name that depends only on the content of the Group.
func (g Group) Name() string {
	if g.Even {
		return Set{TCP: g.Nodes}.Name()
	}
	return Set{Nodes: g.Nodes}.Name()
}

// Serving returns the serving node of each bucket, as an index into Nodes.
func (g Group) Serving() []int {
	if g.Even {
		return Evenly(g.Nodes)
	}
	return Serving(g.Nodes)
}

// Size returns the length of Serving.
func (g Group) Size() int {
	if g.Even {
		return bucketsToServeEvenly(g.Nodes)
	}
	return bucketsToServe(g.Nodes)
}
