package steering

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

// size returns the length of Serving.
func (g Group) size() int {
	if g.Even {
		return bucketsToServeEvenly(g.Nodes)
	}
	return bucketsToServe(g.Nodes)
}

// BucketsOf returns how many buckets the kernel has for some sets. They take most of the steering container's memory.
func BucketsOf(sets []Set) int {
	var all buckets
	for _, s := range sets {
		all.add(s)
	}
	return all.count
}

// buckets counts the buckets of sets. Each Group counts once.
type buckets struct {
	groups map[string]bool // by name
	count  int
}

func (b *buckets) add(s Set) {
	b.groups = orEmpty(b.groups)
	for name, size := range b.lacking(s) {
		b.groups[name] = true
		b.count += size
	}
}

// countWith returns the count as it would be after add.
func (b *buckets) countWith(s Set) int {
	count := b.count
	for _, size := range b.lacking(s) {
		count += size
	}
	return count
}

// lacking returns the sizes of the groups of a set that have not been counted, by name.
func (b *buckets) lacking(s Set) map[string]int {
	sizes := map[string]int{}
	for _, g := range []Group{s.ByPort(), s.WithAffinity(), s.Datagrams(), s.Rest()} {
		if name := g.Name(); !b.groups[name] {
			sizes[name] = g.size()
		}
	}
	return sizes
}
