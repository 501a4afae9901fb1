// Package steering distributes the connections to an address among several nodes. Every node computes the same result
// from the same members, so that nodes exchange neither connections nor tables.
//
// The client's address and port select a bucket, and rendezvous hashing selects the bucket's serving node. The node that
// a packet reaches first is the entry node. It forwards the packet to the serving node over their common link, with
// other MAC addresses and a lower TTL.
//
//	client ── SYN ──> entry node ── bucket ──> serving node ── kube-proxy ──> pod
//	client <───────────────────────────────── answer
//
// After a change of the nodes, a bucket's new serving node receives packets of connections that it does not know. It
// passes them on until a node knows the connection. Thus, a connection lasts as long as the node that serves it, even if
// the address moves or the table changes. The search has three stages:
//
//	client ── ACK ──> serving node ──> former owner ──> [Likely] nodes, by name ──> all nodes, in the bucket's [Order]
//
// The first two only save hops. If no node knows the connection, the last one handles the packet itself, and the client
// receives a reset. Within a stage, a node passes packets only to nodes after itself, which prevents loops even if nodes
// disagree about the members (see [Next]).
//
// The package only computes. Package nft changes the kernel.
package steering
