package owner

import (
	"testing"
	"time"
	"unsafe"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
)

// setClock returns a time as it is read after somebody has set the time of day. Package time has no function for this. It keeps
// the seconds above 30 bits of nanoseconds, in the first word of a time that has a monotonic reading.
func setClock(t *testing.T, now time.Time, by time.Duration) time.Time {
	set := now
	*(*uint64)(unsafe.Pointer(&set)) += uint64(by/time.Second) << 30
	if set.Round(0).Sub(now) != by || set.Sub(now) != 0 {
		t.Fatalf("%v is not %v with the clock set by %v", set, now, by)
	}
	return set
}

// Virtual time has only one clock, so the simulation cannot test this.
func TestSettingTheClockChangesNoWait(t *testing.T) {
	p, start := newNode("n1"), time.Now()
	p.SetJoined(true)
	p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", "L2Advertisement lan {}"))
	p.SetNodes(clustertest.Nodes(readyNode("n1")))
	p.SetMembers([]network.Member{plannertest.Alive("n1", on("eth0", "192.0.2.0/24"))})
	p.SetService(key("web"), clustertest.Anywhere("192.0.2.100"))
	p.Plan(start)
	if claims := p.Plan(setClock(t, start.Add(time.Millisecond), time.Hour)).Claims; len(claims) > 0 {
		t.Errorf("the clock was set forward, and the node claims too early: %v", claims)
	}
	if claims := p.Plan(setClock(t, start.Add(cluster.Gathering), -time.Hour)).Claims; len(claims) != 1 {
		t.Errorf("the clock was set back, and the node claims %v, want the address", claims)
	}
}
