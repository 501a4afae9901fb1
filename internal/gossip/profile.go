package gossip

import (
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// Detection selects how soon a member is considered dead, and what the network must be like.
type Detection string

const (
	// DetectFast detects a failure after about 0.25 s. It is for nodes on one network or a few switches apart, and for
	// clients that notice half a second.
	DetectFast Detection = "fast"
	// DetectDefault detects a failure after about 2 s. It is for networks that sometimes lose packets for a moment.
	DetectDefault Detection = "default"
	// DetectWAN detects a failure after about 10 s. It is for nodes that are tens of milliseconds apart.
	DetectWAN Detection = "wan"
)

func ParseDetection(name string) (Detection, error) {
	if _, ok := profiles[Detection(name)]; !ok {
		return "", fmt.Errorf("%q: must be one of default, fast, wan", name)
	}
	return Detection(name), nil
}

// tuning contains the parameters of a Detection.
type tuning struct {
	// heartbeat is the interval of heartbeats. A failure is detected after heartbeat + late + 4 x answer, less the time
	// between the last heartbeat and the failure.
	heartbeat time.Duration

	// late is how late a heartbeat may be before the member is asked for one. It covers the usual delays of a busy
	// process. An unnecessary request costs two packets.
	late time.Duration

	// answer is how long a member can take to answer a request: several round trips.
	answer time.Duration

	// nodeProbe is the timeout for probes of a member's node. The probe starts after the first unanswered request and
	// must end before the last one.
	nodeProbe time.Duration

	// probeInterval is the interval in which memberlist probes one member. Memberlist detects failures later than
	// heartbeats do. It then forgets the member, so that its name can return with another address. It alone monitors
	// members of versions without heartbeats.
	probeInterval time.Duration

	// probeTimeout is how long a member can take to answer memberlist's probe by UDP, before memberlist tries TCP.
	probeTimeout time.Duration

	// gossipToTheDead is how long memberlist still informs a dead member that it is considered dead, so that it can
	// object.
	gossipToTheDead time.Duration

	// deadNodeReclaim is how soon after a member's death its name can return with another address: in practice,
	// immediately. By default, memberlist rejects such a node as long as it remembers the dead member.
	deadNodeReclaim time.Duration

	// pushPullInterval is the interval in which full states are exchanged with a random member, in case all else fails.
	pushPullInterval time.Duration

	// streamTimeout limits every exchange by TCP. Longer ones are repeated soon.
	streamTimeout time.Duration
}

var profiles = map[Detection]tuning{
	DetectFast: {
		heartbeat:        idle.Tick,
		late:             25 * time.Millisecond,
		answer:           30 * time.Millisecond, // 10 ms are 100 round trips on one network
		nodeProbe:        60 * time.Millisecond,
		probeInterval:    time.Second,
		probeTimeout:     200 * time.Millisecond,
		gossipToTheDead:  10 * time.Second,
		deadNodeReclaim:  500 * time.Millisecond,
		pushPullInterval: 10 * time.Second,
		streamTimeout:    time.Second,
	},
	DetectDefault: {
		heartbeat:        4 * idle.Tick,
		late:             200 * time.Millisecond, // a switch learns MAC addresses again
		answer:           350 * time.Millisecond, // with a retransmission by TCP
		nodeProbe:        300 * time.Millisecond,
		probeInterval:    2 * time.Second,
		probeTimeout:     500 * time.Millisecond,
		gossipToTheDead:  20 * time.Second,
		deadNodeReclaim:  time.Second,
		pushPullInterval: 15 * time.Second,
		streamTimeout:    3 * time.Second,
	},
	DetectWAN: {
		heartbeat:        14 * idle.Tick,
		late:             time.Second,
		answer:           2 * time.Second, // much longer than any round trip, because a path can be slow for a while
		nodeProbe:        1500 * time.Millisecond,
		probeInterval:    4 * time.Second,
		probeTimeout:     2 * time.Second,
		gossipToTheDead:  60 * time.Second,
		deadNodeReclaim:  5 * time.Second,
		pushPullInterval: 30 * time.Second,
		streamTimeout:    10 * time.Second,
	},
}

const (
	// suspicionMult times the probe interval is how long a suspected member has to object to memberlist's probes. In
	// rings of more than 10 members, it is also multiplied by log10(N). Suspicions need no confirmation, for which
	// small rings do not have enough survivors.
	suspicionMult = 1

	// gossipInterval is how often memberlist sends broadcasts that no other packet has carried. See flushBroadcasts.
	gossipInterval = 5 * time.Second

	// retransmitMult times the number of decimal digits of N is how often a member forwards a broadcast.
	retransmitMult = 4

	// packetSize keeps packets with encryption and headers below the minimum MTU of IPv6 (1280 bytes), because many
	// networks silently drop fragments.
	packetSize = 1150

	// MaxLabel is the maximum length of a label, which each packet contains. It is that of a DNS label (RFC 1123).
	MaxLabel = 63

	// queueDepth is the number of received messages that can wait to be processed. A takeover of 10,000 addresses needs
	// fewer.
	queueDepth = 4096
)

func (t tuning) config() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.ProbeInterval = t.probeInterval
	c.ProbeTimeout = t.probeTimeout
	c.SuspicionMult = suspicionMult
	c.GossipInterval = gossipInterval
	c.RetransmitMult = retransmitMult
	c.GossipToTheDeadTime = t.gossipToTheDead
	c.DeadNodeReclaimTime = t.deadNodeReclaim
	c.PushPullInterval = t.pushPullInterval
	c.TCPTimeout = t.streamTimeout
	c.UDPBufferSize = packetSize
	c.HandoffQueueDepth = queueDepth
	c.DelegateProtocolMax = digestsChecks
	// A lost UDP packet must not look like a failure, so failed probes are repeated by TCP.
	c.DisableTcpPings = false
	// Compression does not shorten packets of this size, and costs an idle member a third of its CPU time.
	c.EnableCompression = false
	return c
}
