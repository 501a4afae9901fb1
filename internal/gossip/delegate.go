package gossip

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// delegate connects memberlist with this member's messages and state. Its methods are called concurrently and must not
// block.
type delegate struct{ r *Ring }

func (d delegate) NodeMeta(limit int) []byte {
	d.r.mu.Lock()
	defer d.r.mu.Unlock()
	return d.r.self.meta().encode(limit)
}

func (d delegate) NotifyMsg(b []byte) { d.r.handleMessage(b) }

// GetBroadcasts returns nothing to add to memberlist's packets: this member sends its messages directly.
func (d delegate) GetBroadcasts(int, int) [][]byte { return nil }

func (d delegate) LocalState(bool) []byte { return d.r.fullState() }
func (d delegate) MergeRemoteState(b []byte, joins bool) {
	d.r.handleFullState(b)
	if joins { // for example, this member is considered dead and objects. The regular exchanges of an idle ring have no news
		idle.Notify(d.r.membership.broadcasts)
	}
}

// AckPayload returns what memberlist adds to each answer to a probe. Members of versions without heartbeats compare it
// with their own digest.
func (d delegate) AckPayload() []byte { return binary.BigEndian.AppendUint64(nil, d.r.digest()) }

func (d delegate) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {}
