// Package speaker is the speaker's loop (loop.go). Each step reads what changed in the cluster, the gossip ring and on
// the links, and then updates the parts of the loop in their order: layer 2, BGP, steering, pings, leases, reports (see
// New). Each part passes decisions on to a driver.
//
// The package owns the order of these steps, the hand-over when the speaker stops, and the speaker's events, metrics
// and status. It must never decide which node announces an address (see packages owner, routes and serving), and never
// write anything but events to the API server. While the API server cannot be reached, the last state that was read
// stays valid.
//
// # Parts
//
// Each part supplies its own channel, its share of the gossip health, and its share of the Speaker's status (part.go).
// No part holds a pointer to another part or to the Loop. A part tells later parts what happened in this step through
// changes. It shares values that last through published, where each value has one writer.
//
// To add a part:
//
//  1. In a new file, declare a struct that embeds basePart. Give it update, and the other methods that it needs.
//  2. Add it to the list in New, after the parts whose results it reads. If it adds to the status, put it before
//     newStatus.
//  3. If it has a driver, add a method of Loop to the same file that attaches the driver with partOf.
//  4. If another part needs one of its results, add a field to published.
//
// # Starting
//
// A speaker starts in three ways at once. Each moves only to the right, and only the Loop moves it (phase.go).
//
//	ring      not started ---------------- the ring is ready ---------------> started
//
//	service   unproven ---- another node has reached a Service through it, --> proven
//	path                    there is nothing to serve, or provingTime is over
//
//	routes    held back --- started, and ---> steers --- steering.Settling ---> released
//	              |         the kernel steers                                      ^
//	              +---- steeringPatience is over, or proven and unable to steer ---+
//
// Until it has started, the speaker publishes no health and announces only routes. Parts see started as changes.joined.
// It stays set while the speaker looks for its peers again.
//
// Only StartCarefully makes a speaker unproven; the field has the deadline. An unproven node reports that its service
// path is down, so it announces only what no other node can serve. It announces no routes either until it has started.
// If it is reached before it steers, it waits for that too, at most for steeringPatience. Parts see changes.proven.
//
// Only SteerBy holds routes back; holdBack has the deadline, and steers can only bring it forward. Until then, the
// speaker announces nothing by BGP, and is not ready if its node has a BGP peer.
package speaker
