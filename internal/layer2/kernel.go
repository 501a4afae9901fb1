package layer2

import (
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// KernelAddress is an address of a Service for which this node's kernel answers itself, because the address is
// configured on an interface. The cause is IPVS without strict ARP, or an administrator. Neighbors may then use this
// node's MAC, whichever node owns the address.
type KernelAddress struct {
	Addr      netip.Addr
	Bound     string // the interface on which it is configured
	Interface string // an interface on which the kernel answers for it
}

// KernelAddresses returns the addresses for which ours returns true and the node's kernel answers on an interface of
// Interfaces, sorted. Changed is signaled when the result may be different, unless only arp_ignore has changed.
func (a *Announcer) KernelAddresses(ours func(netip.Addr) bool) []KernelAddress {
	a.mu.Lock()
	interfaces, published := a.interfaces, a.published // replaced, never changed
	a.mu.Unlock()

	var ignore []int // by published interface
	answers := func(addr netip.Addr, holder string) (ifname string, ok bool) {
		for n, i := range published {
			if ignore == nil { // read only if needed: most nodes have no such address
				for _, i := range published {
					ignore = append(ignore, setting(sysctls, i.Name, "arp_ignore"))
				}
			}
			if kernelAnswers(addr, holder == i.Name, ignore[n]) {
				return i.Name, true
			}
		}
		return "", false
	}
	found := map[netip.Addr]KernelAddress{}
	for index, count := range a.node.addresses.Count() {
		holder := interfaces[index].Name
		if count > manyAddresses { // the interface of IPVS; with strict ARP, the kernel answers for none of its addresses
			_, four := answers(netip.IPv4Unspecified(), holder)
			_, six := answers(netip.IPv6Unspecified(), holder)
			if !four && !six {
				continue
			}
		}
		for _, p := range a.node.addresses.Of(index) {
			addr := p.Addr()
			if known, ok := found[addr]; !ours(addr) || ok && known.Bound < holder {
				continue
			}
			if ifname, ok := answers(addr, holder); ok {
				found[addr] = KernelAddress{Addr: addr, Bound: holder, Interface: ifname}
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(x, y KernelAddress) int { return x.Addr.Compare(y.Addr) })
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

// sysctls is the directory of the interfaces' settings.
const sysctls = "/proc/sys/net/ipv4/conf"

// setting returns the effective value of a setting: the maximum of "all" and the interface's own, or 0 by default.
func setting(conf, ifname, name string) int {
	value := 0
	for _, of := range []string{"all", ifname} {
		b, err := os.ReadFile(filepath.Join(conf, of, name))
		if err != nil {
			continue
		}
		if n, err := strconv.Atoi(strings.TrimSpace(string(b))); err == nil {
			value = max(value, n)
		}
	}
	return value
}
