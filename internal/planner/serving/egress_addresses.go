package serving

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/steering"
)

// portsPerNamespace is a namespace's share of steering.Egress.Ports. Each port costs memory in the steering container of each node.
const portsPerNamespace = 1 << 16

// egressAddresses are the addresses that pods of any node use. All nodes compute the same. The maps are replaced and never changed.
type egressAddresses struct {
	revision int                           // of the cluster.EgressIndex
	excepted map[netip.Addr][]netip.Prefix // see steering.Egress.Addresses
	ports    map[netip.Addr][]uint16       // see steering.Egress.Ports
	refused  map[netip.Addr]string         // why pods cannot use other addresses
	allPorts []uint16                      // of all these addresses, also the low ones; sorted
}

// update computes the addresses again if they can have changed. The oldest Services of a namespace get its share.
func (e *egressAddresses) update(c *cluster.State) {
	if e.excepted != nil && e.revision == c.WithEgress.Revision {
		return
	}
	*e = egressAddresses{
		revision: c.WithEgress.Revision,
		excepted: map[netip.Addr][]netip.Prefix{}, ports: map[netip.Addr][]uint16{}, refused: map[netip.Addr]string{},
	}
	used := map[string]int{} // by namespace
	all := map[uint16]bool{}
	for _, key := range oldestFirst(c) {
		for _, h := range c.Services[key].Held {
			if _, has := e.excepted[h.Addr]; has {
				continue
			}
			ports := portsAt(c, h.Addr)
			for _, port := range ports {
				all[port] = true
			}
			ports = steering.AmongSourcePorts(ports)
			if used[key.Namespace]+len(ports) > portsPerNamespace {
				const format = "the addresses with egress in namespace %s have more than %d ports in total: " +
					"remove ports, or disable egress for a Service"
				e.refused[h.Addr] = fmt.Sprintf(format, key.Namespace, portsPerNamespace)
				continue
			}
			used[key.Namespace] += len(ports)
			e.add(c, h.Addr, ports)
		}
	}
	e.allPorts = slices.Sorted(maps.Keys(all))
}

func (e *egressAddresses) add(c *cluster.State, addr netip.Addr, ports []uint16) {
	pool, _ := c.Config.Pool(c.PoolOf(addr))
	e.excepted[addr] = pool.EgressExcept
	if len(ports) > 0 {
		e.ports[addr] = ports
	}
	delete(e.refused, addr) // for another namespace that shares it
}

// oldestFirst returns the Services with egress.
func oldestFirst(c *cluster.State) []types.NamespacedName {
	created := make(map[types.NamespacedName]time.Time, len(c.WithEgress.Policies))
	for key := range c.WithEgress.Policies {
		created[key] = c.Services[key].CreationTimestamp
	}
	return slices.SortedFunc(maps.Keys(created), func(x, y types.NamespacedName) int {
		return cmp.Or(created[x].Compare(created[y]), cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
	})
}

// portsAt returns the ports of all Services at an address, sorted.
func portsAt(c *cluster.State, addr netip.Addr) (ports []uint16) {
	for _, key := range c.Holders[addr] {
		for _, port := range c.Services[key].Ports {
			ports = append(ports, uint16(port))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
