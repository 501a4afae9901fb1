package netmon

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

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
}

// Interfaces returns all interfaces, sorted by index.
func Interfaces() ([]Interface, error) {
	links, err := listLinks()
	if err != nil {
		return nil, err
	}
	kinds := make(map[int]string, len(links))
	for _, l := range links {
		kinds[l.Attrs().Index] = l.Type()
	}
	out := make([]Interface, len(links))
	for i, l := range links {
		a := l.Attrs()
		port := a.MasterIndex != 0 && kinds[a.MasterIndex] != "vrf"
		out[i] = Interface{Index: a.Index, Name: a.Name, MAC: network.MACFrom(a.HardwareAddr), MTU: a.MTU, Port: port}
	}
	slices.SortFunc(out, func(x, y Interface) int { return x.Index - y.Index })
	return out, nil
}

// listTries is how often a list is read if it changes meanwhile, as it does while pods are started.
const listTries = 5

func listLinks() (links []netlink.Link, err error) {
	for range listTries {
		if links, err = netlink.LinkList(); err == nil {
			return links, nil
		}
	}
	return nil, fmt.Errorf("list interfaces: %w", err)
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
