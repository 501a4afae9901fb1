// Package netmon knows the interfaces of this node, their addresses and subnets, and the default routes. It alone decides
// which interface is a port of a bridge or bond, which can announce addresses, and where a default route leads, so all
// parts of Herald agree about that.
//
// [Named], [Uplinks], [Gateway] and [Gateways] ask the kernel at each call. A [Monitor] follows its events. These are
// its parts:
//
//	Addresses   the node's own addresses
//	routes      subnets of interfaces that have only host addresses
//	advertised  IPv6 subnets that no router advertises any more
//
// Other packages ask the kernel themselves for the interface of a socket. bgp and controlplane select source addresses by
// their flags. bgp/unnumbered is on a lower layer, and follows the interfaces that BGPPeers name by itself.
//
// The package must never change an interface, an address or a route. It needs no capability, except NET_RAW after
// [Monitor.FollowRouters].
package netmon
