// Package dhcp gets and keeps DHCP leases (RFC 2131) for addresses that are on no interface.
//
// Each lease has a MAC address of its own, which appears only inside the messages. Frames have the node's MAC address,
// and ask for answers by broadcast. So a lease needs no interface and no UDP port, and any node can renew it:
//
//	has an address? --yes--> REQUEST as after a reboot --ACK--> bound --renewal time--> start again
//	      | no                     | NAK or silence               ^
//	      +------------------> DISCOVER --usable OFFER--> REQUEST-+
//	                               | silence: two INFORMs show why
//
// Servers answer a usual renewal (RFC 2131, 4.3.2, RENEWING) at the leased address, which the node's kernel does not have.
//
// The package trusts no server: it takes no address that is in use or outside the subnet, and nothing that a server
// sends makes it ask faster. It must never change an interface, use the lease of the node itself, or decline an address
// that the request does not name. It needs NET_RAW.
package dhcp
