// Package layer2 answers ARP (RFC 826, RFC 5227) and Neighbor Discovery (RFC 4861) for addresses that are not
// configured on this node, and announces them when they arrive here.
//
// It owns the packet sockets, the multicast group memberships and the rate-limited queue of announcements of each
// interface. It learns the node's interfaces from netmon. Its caller decides which addresses are announced, and
// on which interfaces.
//
// It must never change an interface, an address or a route. It needs no capability except NET_RAW.
//
// [Announcer] is the package's interface. These are its parts:
//
//	port        one usable interface: its addresses, conflicts with other hosts (conflict.go), questions whether an
//	            address is free (question.go) or a node is silent (suspect.go), and what it sends and answers (speak.go)
//	queue       what a port sends next, and when: probes, announcements, refreshes
//	linkWatch   the state of the link of a port, from the next two
//	neighbors   hosts on the link of a port, whose answers show that the link works
//	uplink      whether the port reaches the part of its link that has the gateway
//	trial       a series of probes, which finds an address free if witnesses answer meanwhile (check.go)
//	groups      the multicast groups of a port
package layer2
