package bfd

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

func TestMain(m *testing.M) {
	nettest.Main(m, func() { parts.FetchRouters(os.Stderr) })
}

// The addresses of a link: the node's, and the router's.
var (
	node4, router4   = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	node6, router6   = netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2")
	nodeLL, routerLL = netip.MustParseAddr("fe80::1%rt"), netip.MustParseAddr("fe80::2%rt")
)

// router is a host at the other end of the link rt.
type router struct {
	*nettest.Host
	link netlink.Link // our end
}

func newRouter(t testing.TB) *router {
	t.Helper()
	r := &router{Host: nettest.NewHost(t)}
	r.Connect(nettest.Wire{Name: "rt", Here: onLink(node4, node6, nodeLL), There: onLink(router4, router6, routerLL)})
	var err error
	r.link, err = netlink.LinkByName("rt")
	check(t, err)
	r.Reaches(node4.String(), node6.String())
	return r
}

// onLink gives addresses the prefix lengths of their subnets.
func onLink(addrs ...netip.Addr) (out []string) {
	for _, a := range addrs {
		bits := 24
		if a.Is6() {
			bits = 64
		}
		out = append(out, netip.PrefixFrom(a.WithZone(""), bits).String())
	}
	return out
}

// cut takes the router off the link, or gives it back.
func (r *router) cut(off bool) {
	r.T.Helper()
	there, err := r.NL.LinkByName("rt")
	check(r.T, err)
	if off {
		check(r.T, r.NL.LinkSetDown(there))
	} else {
		check(r.T, r.NL.LinkSetUp(there))
	}
}

// watcher is a Monitor with the changes that it has reported.
type watcher struct {
	*Monitor
	t   testing.TB
	reg *prometheus.Registry

	mu      sync.Mutex
	changes []Change
}

// watch runs a Monitor on this side of the link.
func watch(t testing.TB) *watcher { return watchIn(t, preferLatency) }

// watch runs a Monitor on the router's side.
func (r *router) watch() *watcher {
	return watchIn(r.T, func() {
		r.Enter()
		preferLatency()
	})
}

func watchIn(t testing.TB, prepare func()) *watcher {
	t.Helper()
	w := &watcher{t: t, reg: prometheus.NewRegistry()}
	m, err := start(log.NewNopLogger(), w.reg, func(c Change) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.changes = append(w.changes, c)
	}, prepare)
	check(t, err)
	w.Monitor = m
	t.Cleanup(func() { check(t, m.Close()) })
	return w
}

// agrees waits until both sides of a session use this interval, with the tests' multiplier.
func (w *watcher) agrees(t *testing.T, d daemon, peer netip.Addr, interval time.Duration) {
	t.Helper()
	wait.Within(t, 10*time.Second, func(context.Context) error {
		if now, _ := w.State(peer); now.State != Up || now.Interval != interval || now.DetectionTime != multiplier*interval {
			state, details := d.sees()
			return fmt.Errorf("%v has not negotiated %v: %+v; the router sees %s, %s", peer, interval, now, state, details)
		}
		return nil
	})
}

// is waits until the session with a peer is in a state, and returns its status.
func (w *watcher) is(peer netip.Addr, want State) Status {
	w.t.Helper()
	var s Status
	wait.Within(w.t, 10*time.Second, func(context.Context) error {
		if s, _ = w.State(peer); s.State != want {
			return fmt.Errorf("the session with %v has the status %+v, want %v", peer, s, want)
		}
		return nil
	})
	return s
}

// reported waits until exactly these changes were reported since the last call.
func (w *watcher) reported(want ...State) []Change {
	w.t.Helper()
	var got []Change
	wait.Within(w.t, 10*time.Second, func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !slices.EqualFunc(w.changes, want, func(c Change, s State) bool { return c.State == s }) {
			return fmt.Errorf("reported %+v, want %v", w.changes, want)
		}
		got, w.changes = w.changes, nil
		return nil
	})
	return got
}

// Set calls Monitor.Set, with the peers' addresses as names.
func (w *watcher) Set(sessions []Session) {
	for i := range sessions {
		sessions[i].Name = sessions[i].Peer.String()
	}
	w.Monitor.Set(sessions)
}

// metric adds up the values of a counter or gauge whose label has one of these values.
func (w *watcher) metric(name string, label ...string) float64 {
	w.t.Helper()
	families, err := w.reg.Gather()
	check(w.t, err)
	sum := 0.0
	for _, f := range families {
		if f.GetName() == name {
			for _, m := range f.GetMetric() {
				if !slices.Contains(label, m.GetLabel()[0].GetValue()) {
					continue
				}
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// The intervals of the tests are fast, but slow enough for a busy machine.
const (
	quick      = 100 * time.Millisecond
	multiplier = 10
)

// every returns a profile with the same interval in both directions.
func every(d time.Duration) Profile {
	return Profile{ReceiveInterval: d, TransmitInterval: d, DetectMultiplier: multiplier, MinimumTTL: 254}
}

// failed checks the time and the reason of a failure after the peer's last packet at silent.
func (c Change) failed(t testing.TB, silent time.Time) {
	t.Helper()
	// On a busy machine, both sides may be late.
	const slack = time.Second
	if took := c.Time.Sub(silent); took < multiplier*quick/2 || took > multiplier*quick+slack || c.Diagnostic != DetectionTimeExpired {
		t.Errorf("%v is down after %v with %v, want %v with %v", c.Peer, took, c.Diagnostic, multiplier*quick, DetectionTimeExpired)
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Linux before 5.7 requires NET_RAW to bind a socket to an interface. Later kernels require it only if the socket is
// bound to one already. The speaker's capability is permitted, but not effective.
func TestBindingToAnInterfaceUsesNetRaw(t *testing.T) {
	newRouter(t)
	fd, err := openUDP(ipv6)
	check(t, err)
	defer unix.Close(fd)
	check(t, unix.BindToDevice(fd, "lo"))

	runtime.LockOSThread() // never unlocked, so that the thread ends with the test
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	check(t, unix.Capget(&header, &data[0]))
	data[0].Effective &^= 1 << unix.CAP_NET_RAW
	check(t, unix.Capset(&header, &data[0]))
	check(t, (&sender{fd: fd}).bind(ipv6, Session{Peer: routerLL}))
}
