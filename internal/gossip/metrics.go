package gossip

import (
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/metrics"
)

type series struct {
	members, wanted, joined, absences, udpBlocked, claims, keys prometheus.Gauge
	joinFailures, leaves, falseAlarms, repairs                  prometheus.Counter
	rejected                                                    *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *series {
	f := metrics.Factory{Registerer: reg}
	m := &series{
		members: f.Gauge("herald_gossip_members", "Live members of the gossip cluster, including this one."),
		wanted:  f.Gauge("herald_gossip_wanted_members", "Expected members of the gossip cluster: one for each node, including this one."),
		joined: f.Gauge("herald_gossip_ready",
			"1 if this member has joined the gossip cluster, 0 while it waits for its key, its address or its peers."),
		joinFailures: f.Counter("herald_gossip_join_failures_total", "Failed attempts to join an absent member."),
		leaves:       f.Counter("herald_gossip_members_lost_total", "Members that left or were declared dead."),
		falseAlarms:  f.Counter("herald_gossip_false_alarms_total", "Members that were declared dead but answered at once when contacted."),
		absences:     f.Gauge("herald_gossip_absences", "Members whose speaker is away while their node is up, or whose state is being checked."),
		udpBlocked:   f.Gauge("herald_gossip_udp_blocked_members", "Members that are reachable by TCP but not by UDP."),
		claims:       f.Gauge("herald_gossip_claims", "Address claims that this member knows, including its own."),
		repairs:      f.Counter("herald_gossip_repairs_total", "Exchanges of the full state with a member whose state differed."),
		keys:         f.Gauge("herald_gossip_keys", "Gossip keys that this member accepts; more than 1 during a rotation."),
		rejected:     f.CounterVec("herald_gossip_rejected_total", "Messages and claims that were rejected, by reason.", "reason"),
	}
	for _, reason := range []string{"label", "malformed", "version", string(claimInvalid), string(claimExcess)} {
		m.rejected.WithLabelValues(reason)
	}
	return m
}
