package netmon

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
)

// Interface is a network interface of this node.
type Interface struct {
	Index int
	Name  string
	MAC   network.MAC // zero unless it is like Ethernet
	MTU   int
	// Port means that a bridge or a bond handles its frames. The interfaces of a VRF handle their own.
	Port bool

	flags uint32 // IFF_UP and so on
	bond  int    // the index of the bond whose port it is, or 0
}

// ErrInterrupted means that interfaces or addresses changed while they were listed.
var ErrInterrupted = netlink.ErrDumpInterrupted

// Named returns the interfaces with these names that exist, each once and sorted by index. It does not list all interfaces, which
// takes long on a node with many pods, and fails while these are started.
func Named(names []string) (out []Interface, err error) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		link, err := netlink.LinkByName(name)
		master := ""
		if err == nil && link.Attrs().MasterIndex != 0 {
			master, err = kindOf(link.Attrs().MasterIndex)
		}
		switch {
		case errors.As(err, new(netlink.LinkNotFoundError)):
		case err != nil:
			return nil, fmt.Errorf("look up interface %s: %w", name, err)
		default:
			out = append(out, interfaceOf(link.Attrs(), master))
		}
	}
	slices.SortFunc(out, byIndex)
	return out, nil
}

func kindOf(index int) (string, error) {
	link, err := netlink.LinkByIndex(index)
	if err != nil {
		return "", err
	}
	return link.Type(), nil
}

func byIndex(x, y Interface) int { return x.Index - y.Index }

// listInterfaces lists all interfaces, sorted by index.
func listInterfaces() ([]Interface, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, err
	}
	kinds := make(map[int]string, len(links))
	for _, l := range links {
		kinds[l.Attrs().Index] = l.Type()
	}
	out := make([]Interface, len(links))
	for i, l := range links {
		out[i] = interfaceOf(l.Attrs(), kinds[l.Attrs().MasterIndex])
	}
	slices.SortFunc(out, byIndex)
	return out, nil
}

// interfaceOf converts an interface from the kernel's list. master is the type of its master.
func interfaceOf(a *netlink.LinkAttrs, master string) Interface {
	i := Interface{Index: a.Index, Name: a.Name, MAC: network.MACFrom(a.HardwareAddr), MTU: a.MTU, flags: a.RawFlags}
	i.Port = a.MasterIndex != 0 && master != "vrf" // a VRF is only a routing table
	if master == "bond" {
		i.bond = a.MasterIndex
	}
	return i
}

// usable reports whether the interface is a Link.
func (i Interface) usable() bool {
	// IFF_RUNNING is the operational state of RFC 2863, which the kernel updates with its event. IFF_LOWER_UP changes
	// as soon as the driver reports the carrier.
	const must = unix.IFF_UP | unix.IFF_RUNNING | unix.IFF_LOWER_UP
	const mustNot = unix.IFF_LOOPBACK | unix.IFF_POINTOPOINT | unix.IFF_NOARP
	return i.flags&must == must && i.flags&mustNot == 0 && i.MAC != (network.MAC{}) && !i.Port
}

// Addresses returns the addresses of the interface with their prefixes, sorted. There are none if it has been removed.
func (i Interface) Addresses() (out []netip.Prefix) {
	addresses, _ := (&net.Interface{Index: i.Index}).Addrs()
	for _, a := range addresses {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return out
}
