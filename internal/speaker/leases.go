package speaker

import (
	"sync"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/dhcp"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/leases"
)

// DHCP is the driver that gets and renews leases; *dhcp.Client is one.
type DHCP interface {
	Set(map[network.MAC]dhcp.Request, dhcp.UserOf)
	Results() map[network.MAC]dhcp.Result
	Changed() <-chan struct{}
}

// KeepLeases makes the loop get and renew the leases that the controller lists. It must be called before Run.
func (l *Loop) KeepLeases(d DHCP) { partOf[*leasePart](l).driver = d }

// leasePart passes the requests of package leases to the driver, and reports their results.
type leasePart struct {
	basePart
	driver  DHCP // nil if this speaker keeps no leases
	planner *leases.Planner

	applied bool      // the driver has been set
	wake    time.Time // see Planner.Update
}

func newLeases(base basePart) *leasePart {
	return &leasePart{basePart: base, planner: leases.New(base.node, base.state, base.serving.Owner)}
}

func (p *leasePart) wakeup() (<-chan struct{}, func()) {
	if p.driver == nil {
		return nil, nil
	}
	return p.driver.Changed(), nil
}

func (p *leasePart) update(c *changes) time.Time {
	if p.driver == nil || !c.joined || p.planner.Idle() {
		return time.Time{}
	}
	due := !p.applied || !p.wake.IsZero() && !c.now.Before(p.wake)
	if due || c.Config != nil || c.Nodes != nil || c.ring || c.links || c.steering {
		uplinks := sync.OnceValue(func() []string { return netmon.Uplinks(true) })
		requests, wake := p.planner.Update(c.now, uplinks)
		p.driver.Set(requests, leases.UsersIn(p.state))
		p.applied, p.wake = true, wake
	}
	return p.wake
}

func (p *leasePart) addStatus(s *v1beta1.SpeakerStatus) {
	if p.applied {
		s.Leases = p.planner.Reports(p.driver.Results())
	}
}
