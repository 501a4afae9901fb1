package speaker

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/steering"
)

// Pings is the driver that answers pings; *ping.Responder is one.
type Pings interface {
	Set(interfaces []string, addrs map[netip.Addr]struct{})
	Change(interfaces []string, addrs map[netip.Addr]bool)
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
	hasPeer    bool     // so the addresses that are announced by BGP count
	applied    bool     // the driver has been given all addresses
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
	down, hasPeer := p.state.Members[p.node].Health.ServicePathDown, p.state.HasPeer(p.node)
	switch {
	case !p.applied || down != p.down || hasPeer != p.hasPeer || !slices.Equal(interfaces, p.interfaces):
		p.interfaces, p.down, p.hasPeer, p.applied = interfaces, down, hasPeer, true
		p.driver.Set(interfaces, p.leadToPods())
	case len(c.announced) > 0 && !down:
		changed := make(map[netip.Addr]bool, len(c.announced))
		for addr := range c.announced {
			changed[addr] = p.arrives(addr, hasPeer)
		}
		p.driver.Change(interfaces, changed)
	}
	return time.Time{}
}

// leadToPods returns the addresses with which clients reach a pod through this node: those that it announces, because it does so
// only for Services with endpoints. If its service path is down, there are none.
func (s *shared) leadToPods() map[netip.Addr]struct{} {
	out := map[netip.Addr]struct{}{}
	if s.state.Members[s.node].Health.ServicePathDown {
		return out
	}
	hasPeer := s.state.HasPeer(s.node)
	for _, addr := range slices.AppendSeq(slices.Collect(s.routes.Announced()), maps.Keys(s.owner.Announced())) {
		if s.arrives(addr, hasPeer) {
			out[addr] = struct{}{}
		}
	}
	return out
}

// arrives reports whether this node attracts the traffic of an address. A stand-in does not: clients use the MAC of the owner.
// hasPeer says whether this node has a BGP peer.
func (s *shared) arrives(addr netip.Addr, hasPeer bool) bool {
	scope, byLayer2 := s.owner.Announced()[addr]
	return byLayer2 && !scope.IsStandIn() || hasPeer && s.routes.Announces(addr)
}
