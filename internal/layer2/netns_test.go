package layer2

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/mdlayher/packet"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/machine"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

func TestMain(m *testing.M) {
	if addrs := os.Getenv(speakerEnv); addrs != "" {
		speakerMain(strings.Fields(addrs))
		os.Exit(0)
	}
	nettest.Main(m, func() {
		_ = machine.Bonds.Provide(context.Background(), func(string) {}) // without bonds, their tests are skipped
	})
}

// neighbor is another host on the links of a test.
type neighbor struct{ *nettest.Host }

func newNeighbor(t testing.TB) *neighbor {
	t.Helper()
	return &neighbor{nettest.NewHost(t)}
}

// connect makes a link between us and the neighbor: name here, the same name there.
func (n *neighbor) connect(name string, mac net.HardwareAddr, ours, theirs []string) {
	n.T.Helper()
	n.Connect(nettest.Wire{Name: name, MAC: mac, PeerMAC: net.HardwareAddr{2, 0, 0, 0, 0xff, mac[5]}, Here: ours, There: theirs})
}

// carrier takes the carrier of the link away or gives it back.
func (n *neighbor) carrier(name string, on bool) {
	n.T.Helper()
	l, err := n.NL.LinkByName(name)
	check(n.T, err)
	if on {
		check(n.T, n.NL.LinkSetUp(l))
	} else {
		check(n.T, n.NL.LinkSetDown(l))
	}
}

// resolve makes the neighbor's kernel resolve addr, and returns it.
func (n *neighbor) resolve(addr string) net.HardwareAddr {
	n.T.Helper()
	var mac net.HardwareAddr
	wait.For(n.T, "the neighbor's kernel resolves "+addr, func() bool {
		n.In(func() error {
			c, err := net.Dial("udp", net.JoinHostPort(addr, "9"))
			if err != nil {
				return nil // no route yet; try again
			}
			defer c.Close()
			_, _ = c.Write([]byte("x")) // only its resolution matters
			return nil
		})
		mac = n.knows(addr)
		return mac != nil
	})
	return mac
}

// knows returns the MAC that the neighbor's kernel has for addr, nil when it has none.
func (n *neighbor) knows(addr string) net.HardwareAddr {
	n.T.Helper()
	all, err := n.NL.NeighList(0, netlink.FAMILY_ALL)
	check(n.T, err)
	for _, e := range all {
		if e.IP.Equal(net.ParseIP(addr)) && e.State&(netlink.NUD_FAILED|netlink.NUD_INCOMPLETE|netlink.NUD_NONE) == 0 && len(e.HardwareAddr) == 6 {
			return e.HardwareAddr
		}
	}
	return nil
}

// setEntry sets the neighbor's entry for addr to mac, as after traffic with another owner.
func (n *neighbor) setEntry(name, addr string, mac net.HardwareAddr) {
	n.T.Helper()
	l, err := n.NL.LinkByName(name)
	check(n.T, err)
	check(n.T, n.NL.NeighSet(&netlink.Neigh{LinkIndex: l.Attrs().Index, IP: net.ParseIP(addr), HardwareAddr: mac, State: netlink.NUD_STALE}))
}

// wire is a socket that sends and sees every frame at the neighbor's end of a link.
type wire struct {
	t      testing.TB
	conn   *packet.Conn
	mac    net.HardwareAddr
	frames chan []byte
	again  func() // what until does each second while it waits, if anything
}

func (n *neighbor) tap(name string) *wire {
	n.T.Helper()
	w := &wire{t: n.T, frames: make(chan []byte, 4096)}
	n.In(func() error {
		ifi, err := net.InterfaceByName(name)
		if err != nil {
			return err
		}
		w.mac = ifi.HardwareAddr
		w.conn, err = packet.Listen(ifi, packet.Raw, unix.ETH_P_ALL, nil)
		return err
	})
	n.T.Cleanup(func() { w.conn.Close() })
	go func() {
		for {
			buf := make([]byte, 2048)
			read, _, err := w.conn.ReadFrom(buf)
			if err != nil {
				return
			}
			if string(buf[6:12]) == string(w.mac) {
				continue // sent by this end
			}
			select {
			case w.frames <- buf[:read]:
			default: // a test that does not look misses frames
			}
		}
	}()
	return w
}

func (w *wire) send(frame []byte) {
	w.t.Helper()
	_, err := w.conn.WriteTo(frame, &packet.Addr{HardwareAddr: frame[:6]})
	check(w.t, err)
}

// until returns the frames that come up to the first that matches, which is the last of them.
func (w *wire) until(what string, match func(frame []byte) bool) [][]byte {
	w.t.Helper()
	var seen [][]byte
	deadline, again := time.After(patience), time.NewTicker(time.Second)
	defer again.Stop()
	for {
		select {
		case <-again.C:
			if w.again != nil {
				w.again()
			}
		case f := <-w.frames:
			seen = append(seen, f)
			if match(f) {
				return seen
			}
		case <-deadline:
			w.t.Fatalf("waited %v for %s; saw %d other frames", patience, what, len(seen))
		}
	}
}

// start runs an Announcer until the test ends.
func start(t testing.TB) *Announcer {
	t.Helper()
	return startWith(t, Config{})
}

func startWith(t testing.TB, c Config) *Announcer {
	t.Helper()
	a := New(c, log.NewNopLogger(), prometheus.NewRegistry())
	done := make(chan struct{})
	ctx := t.Context()
	go func() {
		defer close(done)
		a.Run(ctx)
	}()
	t.Cleanup(func() {
		select { // t.Context is done when cleanups run
		case <-done:
		case <-time.After(10 * time.Second):
			t.Error("the announcer did not stop")
		}
	})
	return a
}

// usesInterface waits until the announcer can announce on the interface, or cannot.
func usesInterface(t testing.TB, a *Announcer, name string, want bool) {
	t.Helper()
	wait.For(t, fmt.Sprintf("interface %s usable: %t", name, want), func() bool {
		for _, i := range a.Interfaces() {
			if i.Name == name {
				return want
			}
		}
		return !want
	})
}

// patience is long enough for a busy machine.
const patience = time.Minute

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func addrs(s ...string) []netip.Addr {
	var out []netip.Addr
	for _, a := range s {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

// onSubnet announces addresses on the interfaces whose subnets contain them.
func onSubnet(s ...string) map[netip.Addr]Scope {
	out := map[netip.Addr]Scope{}
	for _, a := range addrs(s...) {
		out[a] = Scope{BySubnet: true}
	}
	return out
}

// change announces some addresses and withdraws others.
func (a *Announcer) change(announce map[netip.Addr]Scope, withdraw []netip.Addr) {
	a.mu.Lock()
	all := map[netip.Addr]Scope{}
	maps.Copy(all, a.announced)
	a.mu.Unlock()
	maps.Copy(all, announce)
	for _, addr := range withdraw {
		delete(all, addr)
	}
	a.Set(all)
}
