// Package steering distributes the connections to an address among several nodes. Every node computes the same result
// from the same members, so that nodes exchange neither connections nor tables.
//
// The client's address and port select a bucket, and rendezvous hashing selects the bucket's serving node. The node that
// a packet reaches first is the entry node. It forwards the packet to the serving node over their common link, with
// other MAC addresses.
//
//	client ── SYN ──> entry node ── bucket ──> serving node ── kube-proxy ──> pod
//	client <───────────────────────────────── answer
//
// After the address has moved or the nodes have changed, a node receives packets of connections that it does not know. It
// then asks the other holders of the address, one by one (see [Search]). A holder is a node that can get connections to the
// address, or still has some. The one that knows the connection keeps the packet, and the others send it back:
//
//	client ── ACK ──> serving node <──> first holder
//	                               <──> second holder
//	                               ───> third holder ── kube-proxy ──> pod
//
// If the last one sends it back too, the serving node handles the packet as it would without steering. Only that node needs
// to know the holders, so a search neither loops nor misses a node when other nodes disagree about them.
//
// UDP flows are found in the same way. The first packet of each is searched for too, so only holders with lasting flows are asked.
//
// The package only computes. Package rules turns a Table into rules, and package nft gives these to the kernel.
package steering
