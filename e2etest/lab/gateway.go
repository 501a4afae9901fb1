package lab

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

// Gateway is the router of the management network, if the lab has one. The default routes of the nodes lead to it, and not to Router. Remote is behind
// both routers, with an address on the network of each. Like firewalls, both forward only connections that begin on the remote side and whose packets
// they see in both directions.
const Gateway = "gateway"

// The network between the gateway and the remote host.
var (
	Outside4 = netip.MustParsePrefix("100.64.0.0/24")
	Outside6 = netip.MustParsePrefix("2001:db8:3::/64")
)

func (o Options) layout() layout {
	return layout{Nodes: o.Nodes, Management: o.Management || o.Gateway, Gateway: o.Gateway, Interfaces: o.Interfaces, Kubeadm: o.Kubeadm}
}

func gatewayHost() Host {
	h := Host{Name: Gateway, MAC: mac(3, 1), IPv4: nth(management4, 1), IPv6: nth(management6, 1)}
	h.Internal4, h.Internal6 = h.IPv4, h.IPv6
	h.links = []link{managementLink(h)}
	return h
}

// gatewayRoutes returns the routes between the remote host and the gateway. The gateway could forward answers to requests that came through Router.
func gatewayRoutes(h Host) []route {
	switch h.Name {
	case Gateway:
		return []route{{Remote4, nth(Outside4, 2)}, {Remote6, nth(Outside6, 2)}}
	case Remote:
		return []route{{management4, nth(Outside4, 1)}, {management6, nth(Outside6, 1)}}
	}
	return nil
}

const firewall = `table inet firewall {
	chain forward {
		type filter hook forward priority 0; policy drop;
		ct state invalid drop
		ct state established,related accept
		iifname "eth1" accept
	}
}`

// connectGateway connects the gateway to the remote host, and makes both routers firewalls.
func (n *network) connectGateway() error {
	gateway, err := n.handle(Gateway)
	if err != nil {
		return err
	}
	defer gateway.Close()
	remote, err := n.handle(Remote)
	if err != nil {
		return err
	}
	defer remote.Close()
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "eth1"
	attrs.HardwareAddr = mac(4, 1)
	cable := &netlink.Veth{LinkAttrs: attrs, PeerName: "eth1", PeerHardwareAddr: mac(4, 2), PeerNamespace: netlink.NsFd(n.ns[Remote].File.Fd())}
	if err := gateway.LinkAdd(cable); err != nil {
		return fmt.Errorf("create link: %w", err)
	}
	for number, host := range []*netlink.Handle{gateway, remote} {
		if err := address(host, "eth1", netip.PrefixFrom(nth(Outside4, number+1), Outside4.Bits()), netip.PrefixFrom(nth(Outside6, number+1), Outside6.Bits())); err != nil {
			return err
		}
	}
	for _, host := range []string{Router, Gateway} {
		if _, err := runIn(context.Background(), []namespace.Handle{n.ns[host]}, firewall, "nft", "-f", "-"); err != nil {
			return fmt.Errorf("firewall of %s: %w", host, err)
		}
		// Connections that the firewall has not seen begin are invalid.
		strict := []sysctl{{name: "net/netfilter/nf_conntrack_tcp_loose", value: "0"}}
		if err := n.inside(host, func() error { return writeSysctls(strict) }); err != nil {
			return fmt.Errorf("firewall of %s: %w", host, err)
		}
	}
	return nil
}
