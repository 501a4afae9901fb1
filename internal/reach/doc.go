// Package reach tries addresses of other nodes as a client on the same link would: it asks for the address by ARP or NDP, and sends the first
// packet of a TCP connection (SYN) to the host that answers for it. The frames bypass this node's own service proxy.
//
// The package owns short-lived packet sockets, and TCP sockets that drop answers. It must never complete a
// connection: each answer gets a reset (RST), so that no application notices the attempt. It decides nothing; package
// speaker selects what is tried and reports the results.
package reach
