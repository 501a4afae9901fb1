package controller

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/service"
)

// updateNode sets the addresses that a Node uses. A Node without addresses releases them.
func (b *state) updateNode(n *corev1.Node) {
	var texts []string
	for _, a := range n.Status.Addresses {
		texts = append(texts, a.Address) // including host names, which setUser ignores
	}
	b.setUser(ipam.User{ID: "node/" + n.Name, Name: "Node " + n.Name}, texts)
	b.notify(func(p part) { p.setNode(n) })
	b.updateServiceLB(n)
}

// updateAPIServers sets the addresses of the API servers. A Service can request them, because it may be how they are reached.
func (b *state) updateAPIServers(all []netip.Addr) {
	var texts []string
	for _, a := range all {
		texts = append(texts, a.String())
	}
	b.setUser(ipam.User{ID: "API servers", Name: "the API servers, according to their certificate", OnRequest: true}, texts)
}

// updateSubnets sets the subnets of nodes.
func (b *state) updateSubnets(all map[netip.Prefix]bool) {
	before := len(b.networks)
	for p := range b.networks {
		if !all[p] {
			delete(b.networks, p)
			b.freeEnds(p)
		}
	}
	freed := len(b.networks) < before
	for p := range all {
		if !b.networks[p] {
			b.networks[p] = true
			b.useEnds(p, false)
		}
	}
	if freed {
		b.allocateWaiting()
	}
}

// presumeSubnets adds the subnets of a Node, with the usual prefix lengths, where speakers cannot report them. The guess may be
// wrong, so a Service can request the addresses at their ends.
func (b *state) presumeSubnets(n *corev1.Node) {
	for _, a := range n.Status.Addresses {
		addr, err := netip.ParseAddr(a.Address)
		if err != nil {
			continue // a host name
		}
		bits := 64
		if addr.Is4() {
			bits = 24
		}
		if p := netip.PrefixFrom(addr, bits).Masked(); !b.networks[p] {
			b.networks[p] = true
			b.useEnds(p, true)
		}
	}
}

// endsOf returns the first and last address of a subnet, by their names. Hosts treat them as the network and broadcast address, and
// IPv6 routers answer for the first one.
func endsOf(p netip.Prefix) map[string]netip.Addr {
	if p.Addr().Is4() {
		return map[string]netip.Addr{"the network address": p.Addr(), "the broadcast address": netipx.PrefixLastIP(p)}
	}
	return map[string]netip.Addr{"the subnet-router anycast address": p.Addr()}
}

// useEnds marks the ends of a subnet as used.
func (b *state) useEnds(p netip.Prefix, presumed bool) {
	for what, addr := range endsOf(p) {
		user := ipam.User{ID: fmt.Sprint(what, " ", p), Name: fmt.Sprint(what, " of ", p), OnRequest: presumed}
		if presumed {
			user.Name = "probably " + user.Name
		}
		b.setUser(user, []string{addr.String()})
	}
}

// freeEnds reverts useEnds.
func (b *state) freeEnds(p netip.Prefix) {
	for what := range endsOf(p) {
		b.setUser(ipam.User{ID: fmt.Sprint(what, " ", p)}, nil)
	}
}

// readSubnets sets the subnets that speakers report, or presumes them from the Nodes' addresses.
func (b *state) readSubnets(f facts) {
	if b.hasSpeakers {
		b.updateSubnets(b.subnets.Update(f.speakers))
		return
	}
	for _, n := range f.nodes {
		b.presumeSubnets(n)
	}
}

const (
	// speakersPatience is how long a new leader waits for the cache of Speakers.
	speakersPatience = 5 * time.Second
	// firstPatience is how long a new leader waits for the first report of any speaker. Waiting costs nothing, because no
	// speaker could announce an address; but another program may.
	firstPatience = 15 * time.Second
)

// await waits for the speakers' reports. The wait is limited: the CRDs may be missing, and there may be no speakers.
func (s *speakers) await(ctx context.Context) {
	if s == nil {
		return
	}
	reading, cancel := context.WithTimeout(ctx, speakersPatience)
	defer cancel()
	if !cache.WaitForCacheSync(reading.Done(), s.speakers.HasSynced) {
		return
	}
	first, cancel := context.WithTimeout(ctx, firstPatience)
	defer cancel()
	cache.WaitForCacheSync(first.Done(), func() bool { return len(s.nodes.GetStore().ListKeys()) == 0 || s.evaluate().Reported() })
}

// setUses records the addresses and ports that a Service uses and Herald did not assign: its spec.externalIPs, and those that another
// client wrote to its status. For a Service that Herald serves, the caller passes the latter as theirs.
func (b *state) setUses(svc *corev1.Service, theirs []string) {
	key, rival := keyOf(svc), false
	foreign := b.services[key] == nil && svc.Spec.Type == corev1.ServiceTypeLoadBalancer
	if foreign {
		for _, h := range service.AddressesOf(svc) {
			theirs = append(theirs, h.Addr.String())
			rival = rival || h.Origin != service.Foreign
		}
	}
	external := service.ExternalIPs(svc)
	if len(external)+len(theirs) == 0 && !b.users[key] {
		return // most Services
	}
	b.users[key] = true
	if len(external)+len(theirs) == 0 {
		delete(b.users, key)
	}
	user := ipam.User{Service: key, Ports: service.Ports(svc), Created: svc.CreationTimestamp.Time}
	user.ID, user.Name = "externalIPs/"+key.String(), fmt.Sprintf("Service %s in its spec.externalIPs", key)
	b.setUser(user, external)
	user.ID, user.Name, user.Rival = "status/"+key.String(), fmt.Sprintf("Service %s", key), rival
	if class := svc.Spec.LoadBalancerClass; foreign && class != nil {
		user.Name += " of class " + service.Quote(*class)
	}
	if e := b.services[key]; e != nil {
		user.Sharing = &e.req.Sharing
	}
	b.setUser(user, theirs)
}

// setUser replaces the addresses of a user that Herald does not serve.
func (b *state) setUser(user ipam.User, texts []string) {
	var addrs []netip.Addr
	for _, text := range texts {
		if addr, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, addr.Unmap())
		}
	}
	for _, key := range b.alloc.Use(user, addrs) {
		if e := b.services[key]; e != nil {
			b.allocate(e)
		}
	}
}
