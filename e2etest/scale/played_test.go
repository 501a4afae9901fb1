package scale

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// realTurn is how long played nodes leave an address without an owner to the real node. It may expect another heir than they do.
const realTurn = time.Second

// played are the speakers of all nodes but the real one. They are real gossip members, but decide together and by a simple rule:
// the owner of an address is a node with one of its pods.
type played struct {
	setting

	mu      sync.Mutex
	members map[node]*member // of the nodes that run
	lost    map[node]bool    // dead, and gossip knows it
	real    network.Health   // of the real node
	apps    map[netip.Addr]app
	claims  map[netip.Addr]election.Claim
	vacant  map[netip.Addr]time.Time // since when an address is left to the real node
	reports *playedReports           // nil until they begin
}

func newPlayed(b *testing.B, s setting) *played {
	p := &played{
		setting: s, members: map[node]*member{}, lost: map[node]bool{},
		apps: map[netip.Addr]app{}, claims: map[netip.Addr]election.Claim{}, vacant: map[netip.Addr]time.Time{},
	}
	var following sync.WaitGroup
	b.Cleanup(func() {
		following.Wait()
		for _, m := range p.members {
			m.stop()
		}
		for _, m := range p.members {
			m.running.Wait()
		}
	})
	for n := observer; n < node(s.nodes); n++ {
		m := startMember(n, s)
		p.members[n] = m
		wait.Within(b, *patience, func(context.Context) error { return m.Ready() })
	}
	seeing := p.members[observer]
	following.Go(func() { p.follow(b.Context(), seeing) })
	return p
}

// follow reacts to gossip until ctx is done.
func (p *played) follow(ctx context.Context, seeing *member) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-seeing.Changed():
		case <-time.After(realTurn / 4):
		}
		p.mu.Lock()
		for _, c := range seeing.TakeClaims() {
			if c.Beats(p.claims[c.Addr]) {
				p.claims[c.Addr] = c
				p.report(c.Addr)
			}
		}
		p.readMembers(seeing.Members())
		p.elect(slices.AppendSeq(slices.Clone(p.real.Misplaced), maps.Keys(p.vacant)))
		p.reportAttempts()
		p.mu.Unlock()
	}
}

func (p *played) readMembers(members []network.Member) {
	present := map[string]bool{}
	for _, m := range members {
		present[m.Node] = true
		if m.Node == realNode.String() {
			p.answerRealNode(m.Health)
		}
	}
	for n := observer; n < node(p.nodes); n++ {
		if p.members[n] == nil && !present[n.String()] && !p.lost[n] {
			p.lost[n] = true
			p.elect(p.addressesOf(n))
			p.reportStatus()
		}
	}
}

// answerRealNode passes the tests that the real node asks for.
func (p *played) answerRealNode(now network.Health) {
	before := p.real
	if p.real = now; now.WantsTest == before.WantsTest && now.ServicePathDown == before.ServicePathDown {
		return
	}
	for n, m := range p.members {
		h := n.health()
		if now.WantsTest {
			h.Test = network.Passed
		}
		if now.ServicePathDown { // on a machine that has just started
			h.Reached = []string{realNode.String()}
		}
		m.SetHealth(h)
	}
}

// add adds the apps that exist from the start. Each address has had an owner for long.
func (p *played) add(apps []app) {
	p.mu.Lock()
	defer p.mu.Unlock()
	heirs := map[netip.Addr]node{}
	for _, a := range apps {
		p.apps[a.addr], heirs[a.addr] = a, p.heir(a)
	}
	p.claim(heirs)
}

// set adds an app, or moves its pods.
func (p *played) set(a app) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.apps[a.addr] = a
	p.elect([]netip.Addr{a.addr})
	p.report(a.addr)
}

// elect gives addresses to their heirs, unless their owners keep them.
func (p *played) elect(addrs []netip.Addr) {
	heirs := map[netip.Addr]node{}
	for _, addr := range addrs {
		a, known := p.apps[addr]
		owner, hasOwner := p.owner(addr)
		since, waited := p.vacant[addr]
		delete(p.vacant, addr)
		switch {
		case !known || p.hasBGP():
		case hasOwner && owner == realNode:
			if slices.Contains(p.real.Misplaced, addr) {
				heirs[addr] = p.heir(a, realNode)
			}
		case hasOwner && a.runsOn(owner):
		case hasOwner || p.heir(a) != realNode || waited && time.Since(since) > realTurn:
			heirs[addr] = p.heir(a)
		case waited:
			p.vacant[addr] = since
		default:
			p.vacant[addr] = time.Now()
		}
	}
	p.claim(heirs)
}

// heir returns the best owner for the address of an app.
func (p *played) heir(a app, except ...node) node {
	nodes := slices.DeleteFunc(slices.Clone(a.pods), func(n node) bool { return p.lost[n] || slices.Contains(except, n) })
	if len(nodes) == 0 {
		nodes = slices.Collect(maps.Keys(p.members))
	}
	return preferred(a.addr, nodes)
}

// preferred returns the node with the highest rank for an address.
func preferred(addr netip.Addr, nodes []node) node {
	best := nodes[0]
	for _, n := range nodes {
		if election.Prefer(addr, n.String(), best.String()) {
			best = n
		}
	}
	return best
}

func (p *played) claim(heirs map[netip.Addr]node) {
	if p.hasBGP() {
		return
	}
	claims := map[*member][]election.Claim{}
	for addr, heir := range heirs {
		last := p.claims[addr]
		if last.Node == heir.String() {
			continue
		}
		last.Addr = addr
		next := last.Next(heir.String(), true)
		next.Checked = true
		p.claims[addr] = next
		from := p.members[heir]
		if from == nil {
			from = p.members[observer]
		}
		claims[from] = append(claims[from], next)
		p.report(addr)
	}
	for m, own := range claims {
		m.Claim(own)
	}
}

func (p *played) owner(addr netip.Addr) (n node, has bool) {
	n, has = nodeNamed(p.claims[addr].Node)
	return n, has && !p.lost[n]
}

func (p *played) addressesOf(n node) (addrs []netip.Addr) {
	name := n.String()
	for addr, c := range p.claims {
		if c.Node == name {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// owned returns the addresses that a node claims.
func (p *played) owned(n node) []netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addressesOf(n)
}

// ownerOf returns the living node that claims an address.
func (p *played) ownerOf(addr netip.Addr) (node, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.owner(addr)
}

// answers returns the played node that answers ARP requests for an address.
func (p *played) answers(addr netip.Addr) (node, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, has := nodeWithAddr(addr)
	if !has {
		n, has = p.owner(addr)
	}
	return n, has && p.members[n] != nil
}

// see returns nil if each played member sees this many members that can announce.
func (p *played) see(members int) error {
	p.mu.Lock()
	all := maps.Clone(p.members)
	p.mu.Unlock()
	for n, m := range all {
		if seen := slices.DeleteFunc(m.Members(), func(m network.Member) bool { return !m.Offers() }); len(seen) != members {
			return fmt.Errorf("%s sees %d members, want %d", n, len(seen), members)
		}
	}
	return nil
}

func (p *played) hasLost(n node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lost[n]
}

// kill cuts the power of a node, and returns when that was.
func (p *played) kill(b *testing.B, n node) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.members[n]
	delete(p.members, n)
	m.stop()
	poweredOff.Store(n, true)
	at := time.Now()
	check(b, n.changeAddress(netlink.AddrDel))
	b.Cleanup(m.running.Wait)
	return at
}

// revive starts a dead node again.
func (p *played) revive(b *testing.B, n node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	check(b, n.changeAddress(netlink.AddrAdd))
	p.members[n] = startMember(n, p.setting)
	delete(p.lost, n)
	p.reportStatus()
}

// give makes a node the owner of some addresses.
func (p *played) give(n node, addrs []netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	heirs := map[netip.Addr]node{}
	for _, addr := range addrs {
		heirs[addr] = n
	}
	p.claim(heirs)
}
