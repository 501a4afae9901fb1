package layer2

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"heraldlb.io/herald/internal/netmon"
)

// KernelAddress is an address of a Service for which this node's kernel answers itself, because the address is
// configured on an interface. The cause is IPVS without strict ARP, or an administrator. Neighbors may then use this
// node's MAC, whichever node owns the address.
type KernelAddress struct {
	Addr      netip.Addr
	Bound     string // the interface on which it is configured
	Interface string // an interface on which the kernel answers clients for it
}

// HasAddress reports whether an interface of this node has an address, and whether the addresses have been listed yet.
func (a *Announcer) HasAddress(addr netip.Addr) (has, known bool) {
	known = a.node.addresses.Loaded()
	return a.node.addresses.Has(addr), known
}

// KernelAddresses returns the addresses for which ours returns true and the node's kernel answers clients, sorted. Clients
// ask on the interfaces with the subnet of an address, and on those for which clients returns true. Changed is signaled
// when the result may be different, unless only arp_ignore has changed.
func (a *Announcer) KernelAddresses(ours func(netip.Addr) bool, clients func(Interface) bool) []KernelAddress {
	a.mu.Lock()
	interfaces, published := a.interfaces, a.published // replaced, never changed
	a.mu.Unlock()

	links := sync.OnceValue(func() (all []kernelLink) { // read only if needed: most nodes have no such address
		for _, i := range published {
			all = append(all, kernelLink{Interface: i, ignore: netmon.Setting(netmon.Sysctls, i.Name, "arp_ignore"), clients: clients(i)})
		}
		return all
	})
	found := map[netip.Addr]KernelAddress{}
	for index, count := range a.node.addresses.Count() {
		bound := interfaces[index].Name
		if bound == "" { // a new interface, which is about to be listed
			continue
		}
		answersAny := func(l kernelLink) bool {
			return l.Name == bound || kernelAnswers(netip.IPv4Unspecified(), false, l.ignore)
		}
		if count > manyAddresses && !slices.ContainsFunc(links(), answersAny) { // the interface of IPVS, with strict ARP
			continue
		}
		for _, p := range a.node.addresses.Of(index) {
			addr := p.Addr()
			if known, ok := found[addr]; !ours(addr) || ok && known.Bound < bound {
				continue
			}
			if ifname := answeringInterface(links(), addr, bound); ifname != "" {
				found[addr] = KernelAddress{Addr: addr, Bound: bound, Interface: ifname}
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(x, y KernelAddress) int { return x.Addr.Compare(y.Addr) })
}

// kernelLink is an interface on which the kernel may answer.
type kernelLink struct {
	Interface
	ignore  int  // its arp_ignore
	clients bool // they may also ask for addresses outside its subnets
}

// answeringInterface returns an interface on which the kernel answers clients for a configured address, or "". It prefers
// one with the subnet of the address.
func answeringInterface(links []kernelLink, addr netip.Addr, bound string) (name string) {
	for _, l := range links {
		switch {
		case !kernelAnswers(addr, l.Name == bound, l.ignore):
		case slices.ContainsFunc(l.Subnets, func(p netip.Prefix) bool { return p.Contains(addr) }):
			return l.Name
		case l.clients && name == "":
			name = l.Name
		}
	}
	return name
}

// manyAddresses is the number of addresses on an interface above which it is cheaper to read all sysctls first.
const manyAddresses = 200

// kernelAnswers reports whether the kernel answers for a configured address on an interface with this arp_ignore. here
// says whether the address is on this very interface. There, the kernel answers. On other interfaces, it answers for
// IPv4 in its default mode, and never for IPv6.
func kernelAnswers(addr netip.Addr, here bool, ignore int) bool {
	const (
		always   = 0
		notHost  = 3 // no answers for addresses with scope host; the scope of this address is unknown
		notAtAll = 8
	)
	if addr.Is6() {
		return here
	}
	if here {
		return ignore != notAtAll
	}
	return ignore == always || ignore == notHost
}
