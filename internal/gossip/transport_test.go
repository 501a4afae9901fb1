package gossip

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

// beginning calls a function while memberlist creates its own member.
type beginning struct {
	Port
	calls  *atomic.Int32
	during func()
}

func (b beginning) Addr() netip.AddrPort {
	if b.calls.Add(1) == 3 { // the ring asks first, and memberlist then checks the address
		b.during()
	}
	return b.Port.Addr()
}

// Peers contact a member that returns as soon as its port is open.
func TestMemberIsContactedOnlyWhenItIsOne(t *testing.T) {
	const silence = 100 * time.Millisecond
	var calls atomic.Int32
	m := newLoopback(t).start("n1", func(c *Config) {
		wrap(c, func(l Port) Port {
			return beginning{l, &calls, func() {
				conn, err := net.Dial("tcp", l.Addr().String())
				if err != nil {
					t.Error(err)
					return
				}
				defer conn.Close()
				_ = conn.SetReadDeadline(time.Now().Add(silence))
				_, err = conn.Write([]byte("this ends the connection"))
				if _, ended := conn.Read(make([]byte, 1)); err != nil || !errors.Is(ended, os.ErrDeadlineExceeded) {
					t.Errorf("memberlist has ended a connection: %v, %v", err, ended)
				}
			}}
		})
	})
	until(t, m, "it has joined", func(all []Member) bool { return len(all) == 1 })
	if n := calls.Load(); n < 3 {
		t.Errorf("the port was asked %d times for its address, want at least 3", n)
	}
}

func TestIPv6(t *testing.T) {
	nettest.NeedIPv6(t)
	n := newLoopback(t)
	loopback := netip.AddrPortFrom(netip.IPv6Loopback(), 0)
	a, b := n.startAt("n1", loopback, nil), n.startAt("n2", loopback, nil)
	a.Want([]Peer{b.peer})
	b.Want([]Peer{a.peer})
	for _, m := range []*member{a, b} {
		sees(t, m, "n1 n2")
		ready(t, m)
	}
	reportInterfaces(t, []*member{a, b})
	b.kill()
	until(t, a, "it was killed", func(all []Member) bool { return len(all) == 2 && all[1].Away })
}

func TestPacketsWithOtherLabelsAreCounted(t *testing.T) {
	m := newLoopback(t).start("n1", nil)
	conn, err := net.Dial("udp", m.peer.Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, b := range []string{"\xf4\x05other and more", "\xf4\xffx", "no label", "\xf4\x04test"} {
		if _, err := conn.Write([]byte(b)); err != nil {
			t.Fatal(err)
		}
	}
	counted := func() float64 { return testutil.ToFloat64(m.metrics.rejected.WithLabelValues("label")) }
	wait.For(t, "four packets are counted", func() bool { return counted() >= 4 })
}
