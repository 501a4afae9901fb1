package networks

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/lab"
)

// away is how long a process is stopped while it is replaced together with its image.
const away = 10 * time.Second

func TestRollingUpdateOfKubeProxyMovesNoAddress(t *testing.T) {
	t.Parallel()
	s := startScene(t, setting{})
	w := s.watch()
	for _, n := range nodes {
		s.proxies[n].Close()
		<-time.After(away)
		s.startProxy(n)
	}
	w.check(stays)
}

// A speaker that was stopped finds old queries in its sockets, from the time when its addresses moved.
func TestResumedSpeakerDoesNotAnswerForMovedAddresses(t *testing.T) {
	t.Parallel()
	s := startScene(t, setting{flags: []string{"--restart-grace=1s"}})
	node := s.busiestNode()
	w := s.watch().waitForReplies()
	if err := s.speaker(node).Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	<-time.After(4 * time.Second)
	w.check(leaves(node))
	w = s.watch()
	if err := s.speaker(node).Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	s.waitForRing()
	<-time.After(*lasts)
	w.check(stays)
}

// A node that shuts down without a cordon stops its speaker first. The node with the pods inherits its addresses, and loses it a
// moment before a stand-in does.
func TestNodeDiesWhileOthersStandInForIt(t *testing.T) {
	t.Parallel()
	const moment = 600 * time.Millisecond
	s := startScene(t, setting{})
	node, heir := nodes[0], nodes[1]
	for _, svc := range s.api.Services() {
		s.createEndpoints(svc.Name, svc.Name+"-"+heir, &heir)
	}
	s.speaker(node).end(syscall.SIGTERM)
	w := s.watch().waitForReplies()
	err := s.InNet(heir, func() error {
		return netlink.RouteAdd(&netlink.Route{Type: syscall.RTN_BLACKHOLE, Dst: netlink.NewIPNet(s.Host(node).Internal4.AsSlice())})
	})
	if err != nil {
		t.Fatal(err)
	}
	<-time.After(moment)
	if err := s.Cut(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	w.waitUntilGone(node)
	w.check(leaves(node))
}

// Users' traffic fills the links of a node, and gossip must still pass.
func TestBusyLinksMoveNoAddress(t *testing.T) {
	t.Parallel()
	s := startScene(t, setting{})
	node := s.busiestNode()
	const limit, packets = 1 << 20, 1000 // a full queue takes more than a second
	another := nodes[(slices.Index(nodes, node)+1)%len(nodes)]
	for ifname, to := range map[string]netip.Addr{"eth0": s.Host(lab.Client).IPv4, "mgmt0": s.Host(another).Internal4} {
		err := s.InNet(node, func() error {
			_, err := lab.Narrow(ifname, limit, packets)
			return errors.Join(err, flood(t.Context(), netip.AddrPortFrom(to, 9)))
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	<-time.After(2 * time.Second)
	w := s.watch()
	<-time.After(*lasts)
	w.check(stays)
}

// flood sends as much as an interface accepts, until ctx is done.
func flood(ctx context.Context, to netip.AddrPort) error {
	for range 20 { // the kernel limits how much each socket may queue
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		go func() {
			for data := make([]byte, 1400); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				_, _ = conn.Write(data) // nothing listens there, so the kernel returns errors
			}
		}()
	}
	return nil
}
