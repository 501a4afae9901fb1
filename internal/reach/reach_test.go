package reach

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/sockets"
)

func TestMain(m *testing.M) { nettest.Main(m, nil) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A server has two addresses besides its own, and listens at one of them.
func TestConnectionsAreTriedButNeverMade(t *testing.T) {
	server := nettest.NewHost(t)
	server.Connect(nettest.Wire{Name: "lan0", Here: []string{"192.0.2.1/24", "2001:db8::1/64"}, There: []string{"192.0.2.2/24", "2001:db8::2/64", "192.0.2.100/24", "2001:db8::100/64"}})
	server.Reaches("192.0.2.1", "2001:db8::1")
	ifi, err := net.InterfaceByName("lan0")
	check(t, err)
	accepted := make(chan string, 100)
	server.In(func() error {
		l, err := net.Listen("tcp", ":80")
		if err == nil {
			nettest.Serve(t, l, func(c net.Conn) { accepted <- c.RemoteAddr().String() })
		}
		return err
	})
	for _, own := range []string{"192.0.2.1", "2001:db8::1"} {
		source := netip.MustParseAddr(own)
		addr, other := netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("192.0.2.99")
		if source.Is6() {
			addr, other = netip.MustParseAddr("2001:db8::100"), netip.MustParseAddr("2001:db8::99")
		}
		owner, err := Ask(ifi, addr)
		check(t, err)
		if owner == (network.MAC{}) {
			t.Fatalf("nobody answers for %s", addr)
		}
		if mac, err := Ask(ifi, other); err != nil || mac != (network.MAC{}) {
			t.Errorf("%s answers for %s, %v", mac, other, err)
		}
		target := Target{Source: source, Via: owner, Addr: addr, Port: 80, Flows: 20}
		closed, unknown := target, target
		closed.Port, unknown.Addr = 81, other
		began := time.Now()
		got, err := Connect(ifi, []Target{target, closed})
		check(t, err)
		if want := "[{20 0 0 false} {0 20 0 false}]"; fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", addr, got, want)
		}
		if took := time.Since(began); took > patience[2] {
			t.Errorf("it took %s although all were answered", took)
		}
		got, err = Connect(ifi, []Target{unknown})
		check(t, err)
		if want := "[{0 0 20 false}]"; fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", other, got, want)
		}
	}
	select {
	case from := <-accepted:
		t.Errorf("the application has got a connection from %s", from)
	default:
	}
}

// A router or the owner can choose this node to serve the connection. The frame then comes back.
func TestFlowsThatComeBackAreNotCounted(t *testing.T) {
	a, b := netip.MustParseAddrPort("192.0.2.1:50000"), netip.MustParseAddrPort("192.0.2.100:80")
	f := flow{Target: &Target{}, Result: &Result{}, syn: sockets.Segment{From: a, To: b, Seq: 7, Flags: sockets.SYN}}
	f.send(f.syn, network.MAC{2})
	if f.receive(sockets.Segment{From: b, To: a, Ack: 9, Flags: sockets.SYN | sockets.ACK}, f.to); !f.waiting {
		t.Error("the answer to an earlier attempt counts")
	}
	if f.receive(f.syn, f.to); !f.waiting {
		t.Error("an owner that has no rule for the flow sends it back, and this does not count as silence")
	}
	f.Routed = true
	if f.receive(f.syn, f.to); f.waiting || *f.Result != (Result{}) {
		t.Errorf("%+v", f)
	}
}

func FuzzParse(f *testing.F) {
	for _, from := range []string{"192.0.2.1:50000", "[2001:db8::1]:50000"} {
		s := sockets.Segment{From: netip.MustParseAddrPort(from), Seq: 7, Flags: sockets.SYN}
		s.To = netip.AddrPortFrom(s.From.Addr().Next(), 80)
		f.Add(frameWith(s, network.MAC{2}, network.MAC{4}))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		s, ok := parse(frame)
		if !ok {
			return
		}
		s.Flags &= sockets.SYN | sockets.ACK | sockets.RST
		again, ok := parse(frameWith(s, network.MAC(frame[6:]), network.MAC(frame)))
		if !ok || again != s {
			t.Errorf("%+v was written and read as %+v", s, again)
		}
	})
}
