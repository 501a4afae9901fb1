package speaker

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/dhcp"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
)

// DHCP is the driver that gets and renews leases; *dhcp.Client is one.
type DHCP interface {
	Set(map[network.MAC]dhcp.Request, dhcp.UserOf)
	Results() map[network.MAC]dhcp.Result
	Changed() <-chan struct{}
}

// KeepLeases makes the loop get and renew the leases that the controller lists. It must be called before Run.
func (l *Loop) KeepLeases(d DHCP) { partOf[*leasePart](l).driver = d }

const (
	// turnTime is how long each node has to get a new lease before the next one asks too. The first may be cut off from
	// the API server, or on a network without a server. dnsmasq needs 19 s for many leases at once.
	turnTime = 25 * time.Second
	// maxTurns is how many nodes ask for one lease.
	maxTurns = 3
)

// leasePart selects the DHCP leases that this node asks for. The owner of an address renews its lease, because only it
// can keep pings from confusing the server. For all other leases, the nodes have an order that they compute alike.
type leasePart struct {
	basePart
	driver  DHCP                   // nil if this speaker keeps no leases
	uplinks func(v4 bool) []string // see netmon.Uplinks

	applied  bool                      // the driver has been set
	wake     time.Time                 // when it is this node's turn to ask for a lease; zero for never
	waiting  map[network.MAC]time.Time // since when each lease without an address has been known
	requests map[network.MAC]dhcp.Request
}

func newLeases(base basePart) *leasePart { return &leasePart{basePart: base, uplinks: netmon.Uplinks} }

func (p *leasePart) wakeup() (<-chan struct{}, func()) {
	if p.driver == nil {
		return nil, nil
	}
	return p.driver.Changed(), nil
}

func (p *leasePart) update(c *changes) time.Time {
	if p.driver == nil || !c.joined || len(p.state.Config.Leases)+len(p.requests)+len(p.waiting) == 0 {
		return time.Time{}
	}
	due := !p.applied || !p.wake.IsZero() && !c.now.Before(p.wake)
	if due || c.Config != nil || c.Nodes != nil || c.ring || c.links || c.steering {
		p.selectLeases(c.now)
		p.driver.Set(p.requests, usersIn(p.state))
		p.applied = true
	}
	return p.wake
}

// selectLeases updates the requests of this node.
func (p *leasePart) selectLeases(now time.Time) {
	known := p.waiting
	p.waiting, p.requests, p.wake = map[network.MAC]time.Time{}, map[network.MAC]dhcp.Request{}, time.Time{}
	for _, l := range p.state.Config.Leases {
		mac := network.ParseMAC(l.MAC)
		turn := slices.Index(p.askers(l, mac), p.node)
		if !l.Addr.IsValid() {
			p.waiting[mac] = cmp.Or(known[mac], now)
		}
		if !mac.IsUnicast() || turn < 0 {
			continue
		}
		if at := p.waiting[mac].Add(time.Duration(turn) * turnTime); now.Before(at) {
			p.wake = sooner(p.wake, at)
		} else if on, exists := p.interfaceFor(l); exists {
			p.requests[mac] = dhcp.Request{
				On: on, Hostname: l.Hostname, Addr: l.Addr, Declined: l.Declined, Release: l.Released,
			}
		}
	}
}

// askers returns the nodes that ask for a lease, in the order of their turns. There is only one if it has an address.
func (p *leasePart) askers(l config.Lease, mac network.MAC) (nodes []string) {
	if owner := p.owner.Decision(l.Addr).Owner; p.state.Members[owner].Offers() {
		return []string{owner}
	}
	for name, m := range p.state.Members {
		if m.Offers() && len(p.interfacesOf(name, l)) > 0 {
			nodes = append(nodes, name)
		}
	}
	rank := func(node string) uint64 { return election.Mix(election.HashName(node + mac.String())) }
	slices.SortFunc(nodes, func(x, y string) int { return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x, y)) })
	if l.Addr.IsValid() {
		return nodes[:min(len(nodes), 1)]
	}
	return nodes[:min(len(nodes), maxTurns)]
}

// interfacesOf returns the interfaces of a node on which it may ask for a lease. An address is renewed only in its own
// subnet: while that network is down, the server of another one would move the Service there.
func (p *leasePart) interfacesOf(node string, l config.Lease) (out []network.Interface) {
	for _, i := range p.state.Members[node].Health.Interfaces {
		inSubnet := slices.ContainsFunc(i.Subnets, func(s netip.Prefix) bool { return s.Contains(l.Addr) })
		works := i.ARP && i.IPv4.IsValid() && !i.Silent && (inSubnet || !l.Addr.IsValid())
		if works && p.state.Config.AnnouncesOn(l.Pool, p.state.Nodes[node].Labels, i.Name) {
			out = append(out, i)
		}
	}
	return out
}

// interfaceFor returns the interface on which this node asks for a lease. Unless an advertisement names others, a new
// lease is for the network of the default route, or without one for that of the Node's address.
func (p *leasePart) interfaceFor(l config.Lease) (on network.Interface, exists bool) {
	all := p.interfacesOf(p.node, l)
	if !l.Addr.IsValid() {
		uplinks := p.uplinks(true)
		other := func(i network.Interface) bool {
			if len(uplinks) == 0 {
				return !slices.Contains(p.state.Nodes[p.node].Addresses, i.IPv4)
			}
			return !slices.Contains(uplinks, i.Name)
		}
		if usual := slices.DeleteFunc(slices.Clone(all), other); len(usual) > 0 || !p.namesInterfaces(l.Pool) {
			all = usual
		}
	}
	if len(all) == 0 {
		return on, false
	}
	return all[0], true
}

func (p *leasePart) namesInterfaces(pool string) bool {
	return slices.ContainsFunc(p.state.Config.L2Advertisements, func(a config.L2Advertisement) bool {
		return a.SelectsPool(pool) && a.Interfaces != nil
	})
}

// usersIn returns who uses an address, as far as speakers know: nodes, pools and leases. The controller knows more, and
// checks again. The function does not read the state, so other goroutines can call it.
func usersIn(s *cluster.State) dhcp.UserOf {
	cfg, users := s.Config, map[netip.Addr]string{}
	for _, l := range cfg.Leases {
		if len(s.Holders[l.Addr]) > 0 {
			users[l.Addr] = "Service " + s.Holders[l.Addr][0].String()
		}
	}
	for name, n := range s.Nodes {
		for _, addr := range n.Addresses {
			users[addr] = "Node " + name
		}
	}
	for name, m := range s.Members {
		for _, i := range m.Health.Interfaces {
			users[i.IPv4] = "Node " + name
		}
	}
	return func(addr netip.Addr) string {
		if pool, contains := cfg.PoolOf(addr); contains && users[addr] == "" {
			return "IPAddressPool " + pool.Name
		}
		return users[addr]
	}
}

func (p *leasePart) addStatus(s *v1beta1.SpeakerStatus) {
	if len(p.requests) == 0 {
		return
	}
	results := p.driver.Results()
	macs := slices.SortedFunc(maps.Keys(results), func(x, y network.MAC) int { return slices.Compare(x[:], y[:]) })
	for _, mac := range macs[:min(len(macs), v1beta1.MaxLeaseReports)] {
		r := results[mac]
		report := v1beta1.LeaseReport{
			MAC: mac.String(), Requested: textOf(p.requests[mac].Addr), State: r.State,
			Address: textOf(r.Addr), Server: textOf(r.Server), Domain: r.Domain, Message: cut(r.Message),
		}
		if !r.Expires.IsZero() {
			report.Expires = new(second(r.Expires))
		}
		s.Leases = append(s.Leases, report)
	}
}

// textOf returns an address as text, which is empty for the zero Addr.
func textOf(addr netip.Addr) string {
	if !addr.IsValid() {
		return ""
	}
	return addr.String()
}
