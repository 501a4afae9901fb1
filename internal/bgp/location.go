package bgp

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/api/v1beta1"
)

// location holds the addresses for the session with a peer.
type location struct {
	address netip.Addr // the peer's; with a zone if it is link-local
	source  netip.Addr // the node's; invalid if the kernel chooses it
	nextHop netip.Addr // for routes of the family that the session does not use; invalid if unknown or not needed
	listen  listener   // for passive peers
}

// locatedPeer is a peer with the addresses for its session.
type locatedPeer struct {
	Peer
	at location
}

// listener is where a passive peer connects to. A link-local address is bound to an interface, and not to its name.
type listener struct {
	netip.Addr     // the node's
	link       int // the index of the interface of a link-local address, otherwise 0
}

type ownAddress struct {
	netip.Addr
	link int // the index of its interface
	kind addressKind
}

// addressKind says how suitable an address is for connections to this node. Lower is better.
type addressKind int

const (
	// stable addresses belong to this node.
	stable addressKind = iota
	// virtual addresses can move to other nodes, like those of keepalived and kube-vip. They are alone in their prefix,
	// or secondary IPv4 addresses. Loopback interfaces have no others.
	virtual
	// unstable addresses are not for new connections: temporary (RFC 8981), deprecated, or not yet known to be unique.
	unstable
)

// listAddresses returns the node's addresses. Those of each interface are in order of age, the oldest first. It makes
// one request to the kernel, however many interfaces there are.
func listAddresses() ([]ownAddress, error) {
	listed, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	for range 4 {
		if !errors.Is(err, netlink.ErrDumpInterrupted) { // an address changed, as on a node whose pods come and go
			break
		}
		listed, err = netlink.AddrList(nil, netlink.FAMILY_ALL)
	}
	if err != nil {
		return nil, fmt.Errorf("list the node's addresses: %w", err)
	}
	var v4, v6 []ownAddress
	for _, l := range listed {
		a, ok := netip.AddrFromSlice(l.IP)
		if !ok {
			continue
		}
		one := ownAddress{Addr: a.Unmap(), link: l.LinkIndex, kind: kindOf(l)}
		if one.Is4() {
			v4 = append(v4, one)
		} else {
			v6 = append(v6, one)
		}
	}
	slices.Reverse(v6) // the kernel lists the newest first
	return append(v4, v6...), nil
}

func kindOf(a netlink.Addr) addressKind {
	ones, bits := a.Mask.Size()
	is4, flags := bits == 32, a.Flags
	switch {
	case flags&(unix.IFA_F_DEPRECATED|unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) != 0, !is4 && flags&unix.IFA_F_TEMPORARY != 0:
		return unstable
	case is4 && flags&unix.IFA_F_SECONDARY != 0, ones == bits && flags&unix.IFA_F_PERMANENT != 0: // DHCP assigns host addresses too, but they are not permanent
		return virtual
	}
	return stable
}

// pick returns an address of an interface: inUse if the interface still has it, otherwise the oldest one of the best
// kind. It returns the invalid address if all are of a kind worse than worst.
func pick(all []ownAddress, link int, is4, linkLocal bool, worst addressKind, inUse netip.Addr) netip.Addr {
	var best netip.Addr
	for _, a := range all {
		if a.link != link || a.Is4() != is4 || a.IsLinkLocalUnicast() != linkLocal || a.IsLoopback() {
			continue
		}
		if a.Addr == inUse.WithZone("") {
			return a.Addr
		}
		if a.kind < worst || a.kind == worst && !best.IsValid() {
			best, worst = a.Addr, a.kind
		}
	}
	return best
}

// interfaceIndex returns the index of an interface, or 0 if the node has none with this name.
func interfaceIndex(name string) (int, error) {
	l, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("find interface %s: %w", name, err)
	}
	return l.Attrs().Index, nil
}

// nodeNetwork reads the state of the node's network.
type nodeNetwork struct {
	addresses func() ([]ownAddress, error)
	// index returns the index of an interface, or 0 if there is none with this name.
	index func(name string) (int, error)
	// route returns the node's address that the kernel chooses for connections to an address.
	route func(netip.Addr) (netip.Addr, error)
	// router returns the link-local addresses of the router on an interface and of the node there.
	router func(name string) (router, own netip.Addr, err error)
	// gateways is netmon.Gateways.
	gateways func(v4 bool, through string) []netip.Addr
}

// gatewayFor returns the default gateway that is a node's peer. Of several, it keeps inUse, because a change ends the
// session. If there is none, it returns the reason, and inUse unless that has the wrong family.
func gatewayFor(p Peer, node nodeNetwork, inUse netip.Addr) (gateway netip.Addr, missing string) {
	family := p.AddressFrom.DefaultGateway
	all := node.gateways(family == v1beta1.IPv4, p.SourceInterface)
	switch {
	case slices.Contains(all, inUse):
		return inUse, ""
	case len(all) > 0:
		return all[0], ""
	case v1beta1.FamilyOf(inUse) == family:
		gateway = inUse
	}
	route := "default route"
	if p.SourceInterface != "" {
		route += " through " + p.SourceInterface
	}
	return gateway, fmt.Sprintf("the node has no %s with an %s gateway: "+
		"add one, change the family in defaultGateway, or exclude the node with nodeSelectors", route, family)
}

// locate finds the addresses for the session with a peer:
//
//   - the peer's: peerAddress, or that of the router on the interface;
//   - the node's: that of sourceInterface, sourceAddress, or that of interface; without them, the kernel chooses;
//   - where a passive peer connects to: the node's address;
//   - the next hop for routes of the other IP family: the node's address of that family on the same link.
//
// The error says what is missing. The addresses of inUse, the previous result, are kept while they exist or the node's
// network cannot be read, because a change ends the session.
func locate(p Peer, node nodeNetwork, inUse location) (location, error) {
	at := location{address: p.Address.WithZone(p.Interface)}
	var err error
	if p.Unnumbered() {
		at.address, at.source, err = node.router(p.Interface)
	} else {
		at.source, err = sourceFor(p, at.address, node, inUse.source)
		at.source = at.source.WithZone(at.address.Zone())
	}
	if err == nil {
		at.listen, err = listenerFor(p, at, node, inUse.listen)
	}
	if err != nil {
		return location{}, err
	}
	// To an unnumbered peer, all routes have an IPv6 next hop.
	if !p.Unnumbered() && slices.ContainsFunc(p.Families, func(f v1beta1.IPFamily) bool { return (f == v1beta1.IPv4) != at.address.Is4() }) {
		at.nextHop = otherFamily(p, at, node, inUse.nextHop)
	}
	return at, nil
}

// sourceFor returns the node's address for the session with a peer, or the invalid one if the kernel chooses it.
func sourceFor(p Peer, address netip.Addr, node nodeNetwork, inUse netip.Addr) (netip.Addr, error) {
	switch {
	case p.SourceInterface != "":
		return sourceOn(p.SourceInterface, "sourceInterface", address, node, inUse)
	case p.Interface == "" || p.SourceAddress.IsValid():
		return p.SourceAddress, nil
	}
	// GoBGP must not choose the address itself: if the interface has none, it ends all sessions.
	preferred := inUse
	if !preferred.IsValid() {
		preferred, _ = node.route(address)
	}
	source, err := sourceOn(p.Interface, "interface", address, node, preferred)
	if err != nil && inUse.IsValid() { // the session may survive a short interruption of the interface
		return inUse, nil
	}
	return source, err
}

// sourceOn returns the node's address on an interface that a field of the BGPPeer names.
func sourceOn(name, field string, address netip.Addr, node nodeNetwork, inUse netip.Addr) (netip.Addr, error) {
	link, err := node.index(name)
	var all []ownAddress
	if err == nil {
		all, err = node.addresses()
	}
	switch {
	case err != nil && inUse.IsValid():
		return inUse, nil
	case err != nil:
		return netip.Addr{}, err
	case link == 0:
		return netip.Addr{}, fmt.Errorf("the node has no interface %s: correct %s, or exclude the node with nodeSelectors", name, field)
	}
	a := pick(all, link, address.Is4(), address.Zone() != "", unstable, inUse)
	if !a.IsValid() {
		return a, fmt.Errorf("interface %s has no address of the peer's family: give it one, or correct %s", name, field)
	}
	return a, nil
}

// listenerFor returns where a passive peer connects to, and the zero value for other peers.
func listenerFor(p Peer, at location, node nodeNetwork, inUse listener) (listener, error) {
	if !p.Passive {
		return listener{}, nil
	}
	l := listener{Addr: at.source}
	if !l.IsValid() {
		own, err := node.route(at.address)
		if err != nil && inUse.IsValid() {
			own, err = inUse.Addr, nil
		}
		if err != nil {
			return listener{}, fmt.Errorf("the node has no route to the router, which must open the connection: %w", err)
		}
		l.Addr = own.WithZone(at.address.Zone())
	}
	if l.Zone() != "" {
		l.link = inUse.link
		if index, err := node.index(l.Zone()); err == nil && index != 0 {
			l.link = index
		}
	}
	return l, nil
}

// otherFamily returns the next hop for routes of the family that the session does not use: the node's address of that
// family on the session's link. IPv4 routes over an IPv6 session can do without one (RFC 8950).
func otherFamily(p Peer, at location, node nodeNetwork, inUse netip.Addr) netip.Addr {
	all, err := node.addresses()
	if err != nil {
		return inUse
	}
	link, worst := 0, stable
	if p.Interface != "" {
		link, err = node.index(p.Interface)
	} else {
		own := at.source
		if !own.IsValid() {
			own, err = node.route(at.address)
		}
		for _, a := range all {
			if a.Addr != own {
				continue
			}
			if link = a.link; a.kind == virtual { // as on a loopback interface, which has no better ones
				worst = virtual
			}
		}
	}
	if err != nil || link == 0 {
		return inUse // the router cannot be reached now
	}
	if at.address.Is4() {
		if a := pick(all, link, false, false, worst, inUse); a.IsValid() {
			return a
		}
		return pick(all, link, false, true, unstable, inUse) // even one that is not yet known to be unique, while the link comes up
	}
	return pick(all, link, true, false, worst, inUse)
}

// sourceTo returns the node's address that the kernel chooses for connections to an address. It sends nothing.
func sourceTo(a netip.Addr) (netip.Addr, error) {
	c, err := net.Dial("udp", netip.AddrPortFrom(a, 179).String())
	if err != nil {
		return netip.Addr{}, err
	}
	defer c.Close()
	local, err := netip.ParseAddrPort(c.LocalAddr().String())
	if err != nil {
		return netip.Addr{}, err
	}
	return local.Addr().WithZone("").Unmap(), nil
}
