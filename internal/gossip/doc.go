// Package gossip connects the speakers of all nodes in a ring. It knows which members are alive, and distributes their
// health and their claims for addresses. It exists because hashicorp/memberlist leaves three tasks to its user: find
// the members, join absent ones again after a partition, and know when enough of them were contacted to act on the
// result.
//
// Each member keeps one of these states for each other member:
//
//	        speaker stops,         speaker                 reports
//	        node answers           joins                   interfaces
//	alive ----------------> away ----------> returning ----------------> alive
//	  |                      |                   |
//	  | speaker stops        | restart grace     | restart grace         reports
//	  | while draining       | ends              | ends                  interfaces
//	  +----------------------+-------------------+-----> unattended ---> alive
//
//	any state -- node does not answer --> dead -- speaker joins --> alive
//
// A node that is away or returning keeps its addresses, and another node answers for it. An unattended node owns no
// address, but its kernel still forwards the connections that it has.
//
// [Ring] is the package's interface. These are its parts:
//
//	state       the members that are alive, and the lock that guards all parts
//	membership  who joins and who is lost: memberlist's events and heartbeats (detector)
//	absences    nodes without a speaker: away, returning, unattended
//	joiner      contacts expected members that are not alive, and knows when this member is ready
//	registers   the claims
//	keychain    the encryption keys
//	transport   connects memberlist to the gossip [Port]
//
// The package owns the gossip port and the format of all messages. It must never decide who owns an address, and never
// use the API server: Want passes the expected members to it.
package gossip
