package speaker

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/steering"
)

// Pings is the driver that answers pings; *ping.Responder is one.
type Pings interface {
	Set(interfaces []string, addrs map[netip.Addr]struct{})
	// SetHidden sets whether the rules of the steering container keep the pings from the kernel.
	SetHidden(bool)
}

// AnswerPings makes the loop answer pings of the addresses that this node serves. It must be called before Run.
func (l *Loop) AnswerPings(p Pings) {
	partOf[*pingPart](l).driver = p
	partOf[*steeringPart](l).pings = true
}

// pingPart answers pings of the addresses through which clients reach pods.
type pingPart struct {
	basePart
	driver     Pings    // nil if none are answered
	interfaces []string // on which pings are answered
	down       bool     // none are, because the service path is down
}

func (p *pingPart) update(c *changes) time.Time {
	if p.driver == nil || !c.joined {
		return time.Time{}
	}
	p.driver.SetHidden(p.published.steering.Phase == steering.Following)
	var interfaces []string
	for _, i := range p.published.links.interfaces {
		interfaces = append(interfaces, i.Name)
	}
	for _, peer := range p.published.peers {
		// A link to a router may have no subnet. Only the session knows that of a default gateway.
		name := cmp.Or(peer.Interface, p.published.sessions[peer.Name].Address.Zone())
		if name != "" && !slices.Contains(interfaces, name) {
			interfaces = append(interfaces, name)
		}
	}
	if down := p.state.Members[p.node].Health.ServicePathDown; c.moved || down != p.down || !slices.Equal(interfaces, p.interfaces) {
		p.interfaces, p.down = interfaces, down
		p.driver.Set(interfaces, p.leadToPods())
	}
	return time.Time{}
}

// leadToPods returns the addresses with which clients reach a pod through this node: those that it announces, because it does so only for Services with
// endpoints. If its service path is down, there are none.
func (s *shared) leadToPods() map[netip.Addr]struct{} {
	if s.state.Members[s.node].Health.ServicePathDown {
		return map[netip.Addr]struct{}{}
	}
	return s.arriving()
}

// arriving returns the addresses whose traffic this node attracts.
func (s *shared) arriving() map[netip.Addr]struct{} {
	out := map[netip.Addr]struct{}{}
	for addr, scope := range s.owner.Announced() {
		if !scope.IsStandIn() { // else clients use the MAC of the owner, which gets their pings
			out[addr] = struct{}{}
		}
	}
	if s.state.HasPeer(s.node) {
		for addr := range s.routes.Announced() {
			out[addr] = struct{}{}
		}
	}
	return out
}
