package netmon

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/go-kit/log/level"
	"github.com/mdlayher/ndp"
	"golang.org/x/net/ipv6"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/privilege"
)

// listenRetryWait is the wait before the socket for advertisements is opened again after a failure.
const listenRetryWait = 10 * time.Second

// FollowRouters sets whether to find out which IPv6 subnets routers no longer advertise.
func (m *Monitor) FollowRouters(follow bool) {
	m.advertised.wanted.Store(follow)
	idle.Notify(m.mayListen)
}

// hear handles the advertisement of a subnet that has a route. If the subnet is new, it asks the routers in a goroutine of asking.
func (m *Monitor) hear(ctx context.Context, s subnet, asking *sync.WaitGroup) {
	found, ask := m.advertised.hear(s, time.Now())
	if ask {
		asking.Go(func() { m.askRouters(ctx.Done(), s.index) })
	}
	if found {
		m.hooks.LinksChanged()
	}
}

// askRouters asks the routers on an interface for their advertisements, until done is closed.
func (m *Monitor) askRouters(done <-chan struct{}, index int) {
	began := time.Now()
	for range solicitations {
		if err := solicit(index); err != nil {
			const msg = "cannot ask routers for their IPv6 prefixes, so an old one may stay in use until its lifetime is over"
			level.Warn(m.logger).Log("msg", msg, "err", err)
		}
		select {
		case <-done:
			m.advertised.conclude(index, nil, began)
			return
		case <-time.After(solicitationInterval):
		}
	}
	all := m.addresses.fromRouters(index)
	for s := range m.routes.fromRouters() {
		if s.index == index {
			all = append(all, s.Prefix)
		}
	}
	if lost := m.advertised.conclude(index, all, began); len(lost) > 0 {
		level.Info(m.logger).Log("msg", "no router advertises these subnets any more", "subnets", fmt.Sprint(lost))
		m.hooks.LinksChanged()
	}
}

// solicit sends a Router Solicitation (RFC 4861, section 4.1). The kernel handles the answers.
func solicit(index int) error {
	c, err := openICMP()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := send(c, index, &ndp.RouterSolicitation{}, net.IPv6linklocalallrouters); err != nil {
		return fmt.Errorf("solicit routers on interface %d: %w", index, err)
	}
	return nil
}

// send sends a message on an interface. It names no zone: package net caches the index of a name for a minute, which is wrong
// if the interface was created again.
func send(c *ipv6.PacketConn, index int, m ndp.Message, to net.IP) error {
	b, err := ndp.MarshalMessage(m)
	if err != nil {
		return err
	}
	_, err = c.WriteTo(b, &ipv6.ControlMessage{HopLimit: ndp.HopLimit, IfIndex: index}, &net.IPAddr{IP: to})
	return err
}

// openICMP opens an ICMPv6 socket for all interfaces.
func openICMP() (*ipv6.PacketConn, error) {
	var raw *net.IPConn
	err := privilege.With(privilege.NetRaw, func() (err error) {
		raw, err = net.ListenIP("ip6:58", nil)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open an ICMPv6 socket: %w", err)
	}
	return ipv6.NewPacketConn(raw), nil
}

// watchAdvertisements reads router advertisements until ctx is done. It opens no socket before a route depends on them.
func (m *Monitor) watchAdvertisements(ctx context.Context) {
	for !m.advertised.wanted.Load() || len(m.routes.fromRouters()) == 0 {
		select {
		case <-ctx.Done():
			return
		case <-m.mayListen:
		}
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	heard := func(s subnet) {
		if m.routes.fromRouters()[s] { // others are not stored, because any host on the link can send any number of them
			m.hear(ctx, s, &asking)
		}
	}
	for failures := 0; ; failures++ {
		if err := listen(ctx, heard); ctx.Err() == nil && failures == 0 {
			const msg = "cannot read router advertisements, so an old IPv6 prefix may stay in use until its route expires; retrying"
			level.Warn(m.logger).Log("msg", msg, "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(listenRetryWait):
		}
	}
}

// listen calls heard for each subnet that a router advertises on any interface, until ctx is done or the socket fails.
func listen(ctx context.Context, heard func(subnet)) error {
	c, err := openICMP()
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()

	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(ipv6.ICMPTypeRouterAdvertisement)
	if err := errors.Join(c.SetICMPFilter(&filter), c.SetControlMessage(ipv6.FlagHopLimit|ipv6.FlagInterface, true)); err != nil {
		return fmt.Errorf("set up the ICMPv6 socket: %w", err)
	}
	buf := make([]byte, 1<<16)
	for {
		n, control, from, err := c.ReadFrom(buf)
		if err != nil {
			return fmt.Errorf("read from the ICMPv6 socket: %w", err)
		}
		sender, ok := from.(*net.IPAddr)
		if !ok || !sender.IP.IsLinkLocalUnicast() || control == nil || control.HopLimit != ndp.HopLimit { // RFC 4861, section 6.1.2
			continue
		}
		for _, p := range preferredPrefixes(buf[:n]) {
			heard(subnet{control.IfIndex, p})
		}
	}
}

// preferredPrefixes returns the prefixes in a Router Advertisement (RFC 4861, sections 4.2 and 4.6.2), except those that it
// deprecates. Unlike ndp.ParseMessage, it does not look into other options. A fault in one of them would make the router's
// prefixes seem lost.
func preferredPrefixes(message []byte) (out []netip.Prefix) {
	const (
		headerLen         = 16
		prefixInformation = 3
		prefixOptionLen   = 32
	)
	if len(message) < headerLen || message[0] != byte(ipv6.ICMPTypeRouterAdvertisement) || message[1] != 0 {
		return nil
	}
	for rest := message[headerLen:]; len(rest) >= 2; {
		size := 8 * int(rest[1])
		if size == 0 || size > len(rest) {
			return nil
		}
		if rest[0] == prefixInformation && size == prefixOptionLen {
			p, err := netip.AddrFrom16([16]byte(rest[16:])).Prefix(int(rest[2]))
			if preferredLifetime := binary.BigEndian.Uint32(rest[8:]); err == nil && preferredLifetime > 0 {
				out = append(out, p)
			}
		}
		rest = rest[size:]
	}
	return out
}
