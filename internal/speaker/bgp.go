package speaker

import (
	"context"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/go-kit/log/level"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/problem"
)

// BGP is the driver that announces routes; *bgp.Speaker is one.
type BGP interface {
	Set(peers []bgp.Peer, routes map[netip.Prefix][]bgp.Route)
	Change(routes map[netip.Prefix][]bgp.Route)
	Sessions() []bgp.Session
	Changed() <-chan struct{}
	Leave(ctx context.Context, d bgp.Departure, drainDelay time.Duration)
}

// bgpPart announces routes to this node's BGP peers. It does not need the ring, because every node announces for itself.
type bgpPart struct {
	basePart
	driver     BGP  // nil without BGP
	off        bool // every peer waits
	drainDelay time.Duration
	passwords  map[string]cluster.Password // by Secret
	waiting    []v1beta1.BGPSession        // with peers for which something is missing, such as a password
	applied    bool                        // the driver knows the peers
	sessions   []bgp.Session               // as last read
	stale      bool                        // they may have changed since
}

// SpeakBGP makes the loop announce by BGP too. It must be called before Run. While this node drains, routers have drainDelay to choose other nodes.
func (l *Loop) SpeakBGP(driver BGP, drainDelay time.Duration) {
	b := partOf[*bgpPart](l)
	b.driver, b.drainDelay = driver, drainDelay
	l.routes.SetDrainDelay(drainDelay)
}

// SpeakNoBGP makes the loop report for each peer of this node that BGP is disabled.
func (l *Loop) SpeakNoBGP() {
	b := partOf[*bgpPart](l)
	b.driver, b.off = &silentBGP{}, true
}

func (b *bgpPart) wakeup() (<-chan struct{}, func()) {
	if b.driver == nil {
		return nil, nil
	}
	return b.driver.Changed(), func() { b.stale = true }
}

func (b *bgpPart) read(c *changes) {
	if c.Passwords != nil {
		b.passwords = c.Passwords
	}
}

func (b *bgpPart) update(c *changes) time.Time {
	if b.driver == nil || !b.holdBack.IsZero() {
		return b.holdBack
	}
	if !c.joined && !c.proven { // only members know whether others can serve
		return time.Time{}
	}
	again := !b.applied || c.Config != nil || c.Nodes != nil || c.Passwords != nil
	peers := b.published.peers
	if again {
		b.updatePeers()
		var names []string
		var addresses []netip.Addr
		for _, peer := range b.published.peers {
			names, addresses = append(names, peer.Name), append(addresses, peer.Address)
		}
		b.routes.SetPeers(names)
		b.announcer.SetRouters(addresses)
		b.services.announced.setNodes(len(b.state.Nodes))
	}
	if b.routes.NeedsEntries() && b.reporter != nil { // without reports, the next speaker would end a yield without a test
		b.routes.SetEntries(b.steeringEntries())
	}
	evaluated := b.routes.Pending()
	switch changed := b.routes.Update(time.Now()); {
	case !b.applied || again && !reflect.DeepEqual(peers, b.published.peers):
		b.driver.Set(b.published.peers, b.routes.Routes())
		b.applied, b.stale = true, true
	case again || len(changed) > 0:
		b.driver.Change(changed)
		b.stale = true
	}
	if b.stale {
		b.updateSessions(c)
	}
	for _, addr := range evaluated {
		var services []types.NamespacedName
		if len(b.published.peers) > 0 && !b.observes {
			services = b.routes.Services(addr)
		}
		b.services.routed(addr, services, time.Now())
	}
	if c.joined {
		maps.Copy(c.announced, b.routes.TakeUnreported())
	}
	return b.routes.Wake()
}

// steeringEntries returns the interfaces on which requests arrive, unless test packets to some nodes are lost.
func (b *bgpPart) steeringEntries() []string {
	if b.published.steering.NotAsked.Exists() {
		return nil
	}
	return b.likelyEntries()
}

// updatePeers updates the peers of this node with their passwords. A peer whose Secret is missing is suspended, unless there already is a
// session: then its last valid settings stay in force.
func (b *bgpPart) updatePeers() {
	before, suspended := b.published.peers, b.waiting
	b.published.peers = nil
	n, known := b.state.Nodes[b.node]
	if !known {
		return
	}
	there, last := map[string]config.BGPPeer{}, map[string]string{} // by name, with their passwords
	for _, p := range before {
		last[p.Name] = p.Password
		p.RouterID = netip.Addr{} // which is the node's, see below
		there[p.Name] = p.BGPPeer
	}
	chosen, problems := b.state.Config.PeersOn(config.Node{
		Name: n.Name, Labels: n.Labels, Annotations: n.Annotations, Addresses: n.Addresses, Before: there,
	})
	b.waiting = nil
	for _, problem := range problems {
		b.suspend(suspended, problem.Name, problem.Reason, problem.Text())
	}
	// The node has one router ID. Any BGPPeer can set it, even one that is suspended.
	var routerID netip.Addr
	for _, p := range b.state.Config.BGPPeers {
		if p.RouterID.IsValid() && !p.Disabled && p.SelectsNode(n.Labels) {
			routerID = p.RouterID
		}
	}
	for _, p := range chosen {
		if b.off {
			b.suspend(suspended, p.Name, problem.ReasonBGPOff, "BGP is disabled: the speaker of this node runs with --bgp=false")
			continue
		}
		peer := bgp.Peer{BGPPeer: p}
		peer.RouterID = routerID
		if p.PasswordSecret != "" {
			password, read := b.passwords[p.PasswordSecret]
			reason, why := unusable(p.PasswordSecret, password)
			if read && reason != "" {
				b.suspend(suspended, p.Name, reason, why)
			}
			if peer.Password = password.Text; reason != "" {
				var known bool
				if peer.Password, known = last[p.Name]; !known {
					continue
				}
			}
		}
		b.published.peers = append(b.published.peers, peer)
	}
}

// suspend records that a peer waits or keeps its last valid settings, and logs it once.
func (b *bgpPart) suspend(before []v1beta1.BGPSession, peer, reason, why string) {
	s := v1beta1.BGPSession{Peer: peer, State: string(bgp.Waiting), Since: second(time.Now()), Reason: reason, LastError: cut(why)}
	i := slices.IndexFunc(before, func(o v1beta1.BGPSession) bool {
		return o.Peer == peer && o.Reason == reason && o.LastError == s.LastError
	})
	if i >= 0 {
		s = before[i]
	} else {
		level.Warn(b.logger).Log("msg", "BGP peer is incomplete: it waits, or keeps its last valid settings", "peer", peer, "node", b.node, "reason", why)
	}
	b.waiting = append(b.waiting, s)
}

// unusable returns why the password in a Secret cannot be used, or empty texts.
func unusable(secret string, password cluster.Password) (reason, why string) {
	switch {
	case password.Unreadable:
		return problem.ReasonSecretNotFound, "speakers cannot read Secret " + secret +
			": the resourceNames of the Role herald-speaker may lack it, and heraldctl doctor says how to add it"
	case password.Missing:
		return problem.ReasonSecretNotFound, "Secret " + secret + " not found in Herald's namespace: create it"
	case password.Text == "" || len(password.Text) > bgp.MaxPassword:
		return problem.ReasonSecretInvalid, "Secret " + secret + " must hold 1 to 80 bytes as " + passwordKey
	}
	return "", ""
}

func (b *bgpPart) leave(d bgp.Departure) {
	if b.driver != nil {
		b.driver.Leave(context.Background(), d, b.drainDelay)
	}
}
