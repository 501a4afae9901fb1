package light

import (
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

// podNetwork connects the pods of a node to a bridge, as the CNI plugin "bridge" does.
type podNetwork struct {
	bridge   *netlink.Bridge
	prefixes []netip.Prefix

	mu   sync.Mutex
	last []netip.Addr // the newest pod's address of each family
}

func newPodNetwork(prefixes []netip.Prefix) (*podNetwork, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "cni0"
	attrs.HardwareAddr = net.HardwareAddr{0x02, 0, 0, 0, 0, 1} // otherwise it changes with the pods, which have it as their gateway's
	n := &podNetwork{bridge: &netlink.Bridge{LinkAttrs: attrs}, prefixes: prefixes}
	if err := netlink.LinkAdd(n.bridge); err != nil {
		return nil, fmt.Errorf("bridge %s: %w", attrs.Name, err)
	}
	for _, p := range prefixes {
		gateway := p.Addr().Next()
		if err := netlink.AddrAdd(n.bridge, address(gateway, p.Bits())); err != nil {
			return nil, fmt.Errorf("bridge %s: address %s: %w", attrs.Name, gateway, err)
		}
		n.last = append(n.last, gateway)
	}
	return n, netlink.LinkSetUp(n.bridge)
}

// connect creates a network namespace for a pod, with addresses of its own.
func (n *podNetwork) connect() (ns namespace.Handle, ips []netip.Addr, err error) {
	if ns, err = namespace.NewNet(); err != nil {
		return ns, nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range n.last {
		n.last[i] = n.last[i].Next()
		ips = append(ips, n.last[i])
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MasterIndex = portName(ips), n.bridge.Index
	link := &netlink.Veth{LinkAttrs: attrs, PeerName: "eth0", PeerNamespace: netlink.NsFd(ns.File.Fd())}
	if err = netlink.LinkAdd(link); err == nil {
		err = netlink.LinkSetHairpin(link, true)
	}
	if err == nil {
		err = netlink.LinkSetUp(link)
	}
	if err == nil {
		err = namespace.Run([]namespace.Handle{ns}, func() error { return n.configure(ips) })
	}
	if err != nil {
		ns.File.Close()
	}
	return ns, ips, err
}

// disconnect removes the interface of the pod with these addresses. Otherwise, sockets with unsent data would keep the
// namespace alive, and go on sending after the pod's end.
func (n *podNetwork) disconnect(ips []netip.Addr) error {
	if err := netlink.LinkDel(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: portName(ips)}}); err != nil {
		return fmt.Errorf("remove interface %s: %w", portName(ips), err)
	}
	return nil
}

// portName returns the name of a pod's interface on the node.
func portName(ips []netip.Addr) string { return fmt.Sprintf("veth%d", ips[0].As4()[3]) }

// configure gives the pod's interface its addresses and routes. It runs in the pod's namespace.
func (n *podNetwork) configure(ips []netip.Addr) error {
	for _, name := range []string{"lo", "eth0"} {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		if name == "eth0" {
			for i, ip := range ips {
				if err := netlink.AddrAdd(link, address(ip, n.prefixes[i].Bits())); err != nil {
					return fmt.Errorf("address %s: %w", ip, err)
				}
			}
		}
		if err := netlink.LinkSetUp(link); err != nil {
			return err
		}
	}
	for _, p := range n.prefixes {
		if err := netlink.RouteAdd(&netlink.Route{Gw: p.Addr().Next().AsSlice()}); err != nil {
			return fmt.Errorf("default route: %w", err)
		}
	}
	return nil
}

// address returns an address that is usable immediately, without duplicate address detection.
func address(ip netip.Addr, bits int) *netlink.Addr {
	a := &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(bits, ip.BitLen())}}
	if ip.Is6() {
		a.Flags = unix.IFA_F_NODAD
	}
	return a
}
