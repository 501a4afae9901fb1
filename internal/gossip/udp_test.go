package gossip

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/e2etest/virtual"
)

func TestUDPCheck(t *testing.T) {
	n2, n3, gone := netip.MustParseAddr("192.0.2.12"), netip.MustParseAddr("192.0.2.13"), netip.MustParseAddr("192.0.2.14")
	members := map[netip.Addr]string{n2: "n2", n3: "n3"}
	now := time.Now()
	after := func(d time.Duration) time.Time { return now.Add(d) }
	var u udpCheck
	blocked := func(when string, at time.Time, want ...string) {
		t.Helper()
		if got := u.blocked(members, at); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	for range blockedCalls - 1 {
		u.connected(n2, now)
	}
	blocked("too few connections", after(time.Hour))
	u.connected(n2, after(time.Second))
	u.connected(gone, now)
	blocked("enough connections, too early", after(blockedTime-1))
	blocked("enough connections and time", after(blockedTime), "n2")
	if len(u.calls) != 1 {
		t.Errorf("peers that are not members are still stored: %v", u.calls)
	}
	for range blockedCalls {
		u.connected(n3, after(blockedTime))
	}
	blocked("a second member", after(2*blockedTime), "n2", "n3")
	u.received(n2)
	blocked("a packet of the first one arrives", after(2*blockedTime), "n3")
}

// tcpOnly is a firewall that drops UDP.
type tcpOnly struct{ Port }

func (tcpOnly) Write([]byte, netip.AddrPort) error { return nil }

func TestBlockedUDPIsReported(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.ring(3, func(c *Config) {
			wrap(c, func(l Port) Port { return tcpOnly{l} })
		})
		until(t, ms[0], "it reports both others", func([]Member) bool {
			return slices.Equal(ms[0].UDPBlocked(), []string{"n01", "n02"})
		})
		if got := testutil.ToFloat64(ms[0].metrics.udpBlocked); got != 2 {
			t.Errorf("the metric is %v, want 2", got)
		}
	})
}
