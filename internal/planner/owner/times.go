package owner

import (
	"time"

	"heraldlb.io/herald/internal/cluster"
)

const (
	// patience is how long the heir of an address has to claim it before the next one does. An heir that does not may have lost
	// the API server, and must not leave the address without an owner.
	patience = cluster.NewsTime

	// HandOver is how long a draining node continues to answer for addresses that no other node has claimed yet. In a planned
	// move, two nodes answer for an address for less than a second.
	HandOver = 900 * time.Millisecond

	// announcing is how long a node must have owned an address for the clients to know it. It sends three announcements in the
	// first half, and gossip needs the second half to notice that its speaker has stopped.
	announcing = 2 * cluster.NewsTime

	// The first and the longest time for which this node accepts the claim of the other side in a dispute.
	disputeFirst = 2 * patience
	disputeMost  = 64 * disputeFirst

	// disputeMemory is how long after its end a dispute can continue: the next wait is then twice as long.
	disputeMemory = 2 * disputeMost

	// UnheldTime is how long the claim for an address is kept that no Service holds. This node may not have received the
	// Service yet, or it is deleted and created again.
	UnheldTime = time.Minute
)
