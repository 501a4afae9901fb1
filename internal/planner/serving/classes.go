package serving

import (
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/steering"
)

// class is what addresses have in common that the same advertisements announce, and that each node can serve. All that takes a look at
// each node is done once for a class. Any other address has a class of its own.
type class struct {
	servers   servers
	receivers []string // see search.receivers
	// searches are those among the receivers and further nodes, by the names of these.
	searches map[string]steering.Search
}

type classKey struct {
	electorate *cluster.Electorate
	routedBy   string
}

func (f search) classOf(addr netip.Addr) *class {
	holders := f.cluster.Holders[addr]
	isSpecial := slices.ContainsFunc(holders, func(key types.NamespacedName) bool { return !f.cluster.Services[key].Of(addr).Anywhere })
	key := classKey{f.cluster.ElectorateOf(addr), fmt.Sprint(f.cluster.RoutedBy(addr, holders))}
	if c, known := f.classes[key]; known && !isSpecial {
		return c
	}
	c := &class{servers: f.servers(addr, f.settled)}
	c.receivers = f.receivers(addr, c.servers.all)
	if !isSpecial {
		f.classes[key], c.searches = c, map[string]steering.Search{}
	}
	return c
}

// withOwner returns some sorted nodes with the owner of an address at layer 2, which can be "".
func withOwner(nodes []string, owner string) []string {
	at, has := slices.BinarySearch(nodes, owner)
	if has || owner == "" {
		return nodes
	}
	return slices.Insert(slices.Clone(nodes), at, owner)
}
