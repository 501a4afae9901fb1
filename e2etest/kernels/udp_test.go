package kernels

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// keepUDPSessions moves addresses that have UDP sessions, with kube-proxy in some mode.
func keepUDPSessions(t *testing.T, mode string) {
	c := newCluster(t, lab.Options{ProxyMode: mode})
	c.runPodOn("n2")
	c.serve()
	c.allSteer()
	c.moveTo("n1")
	c.answers()

	t.Log("sessions through n1 survive a move to a node without a pod")
	sessions := c.beginSessions()
	c.moveTo("n3")
	c.areKept(sessions)

	t.Log("they survive a move to the node of the pod, and so do those through n3")
	sessions = append(sessions, c.beginSessions()...)
	c.moveTo("n2")
	c.areKept(sessions)
	c.isHealthy()
	c.answersPing()
}

// session is a UDP flow, with the first answer of its pod.
type session struct {
	net.Conn
	size  int // of its datagrams
	first app.Answer
}

func (s session) String() string {
	return fmt.Sprintf("the session from %v to %v, with %d bytes", s.LocalAddr(), s.RemoteAddr(), s.size)
}

// beginSessions begins sessions to each address, from the LAN and from behind the router, with and without fragments.
func (c *cluster) beginSessions() (all []session) {
	c.Helper()
	const small, fragmented = 100, 4000
	for _, a := range c.addrs {
		for _, from := range []string{lab.Client, lab.Remote} {
			for _, size := range []int{small, fragmented} {
				conn, err := c.Lab.Dialer(from)(c.Context(), "udp", netip.AddrPortFrom(a, app.EchoPort).String())
				c.must(err)
				c.Cleanup(func() { conn.Close() })
				s := session{Conn: conn, size: size}
				s.first = c.exchange(s)
				all = append(all, s)
			}
		}
	}
	c.areKept(all) // only further datagrams make a flow a session
	return all
}

// areKept fails the test unless each session still reaches the same pod from the same source.
func (c *cluster) areKept(sessions []session) {
	c.Helper()
	for range 3 { // a node may treat the first datagram differently
		for _, s := range sessions {
			if now := c.exchange(s); now != s.first {
				c.Fatalf("%v: the answer was %+v, and is now %+v", s, s.first, now)
			}
		}
	}
}

// exchange sends a datagram, and returns the answer. A session outlives the loss of a few.
func (c *cluster) exchange(s session) (answer app.Answer) {
	c.Helper()
	wait.Within(c, 5*time.Second, func(context.Context) (err error) {
		c.must(s.SetReadDeadline(time.Now().Add(time.Second)))
		if answer, err = probe.DatagramOf(s.size)(s); err != nil {
			return fmt.Errorf("%v: %w", s, err)
		}
		return nil
	})
	return answer
}

// answersPing waits until each address answers a ping. With IPVS, the addresses are local on all nodes.
func (c *cluster) answersPing() {
	c.Helper()
	for _, a := range c.addrs {
		for _, from := range []string{lab.Client, lab.Remote} {
			wait.Within(c, patience, func(ctx context.Context) error {
				return c.Lab.InNet(from, func() error { return probe.Ping(ctx, a) })
			})
		}
	}
}
