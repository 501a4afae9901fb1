package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/probe"
)

// patience bounds every wait, for busy machines.
const patience = time.Minute

const secret = "0123456789abcdef0123456789abcdef"

// testNetwork connects members. Tests can cut its links.
type testNetwork struct {
	t       testing.TB
	next    byte
	listen  func(netip.AddrPort) (Port, error)
	answers func(time.Duration, ...netip.AddrPort) bool

	mu  sync.Mutex
	cut map[[2]netip.Addr]bool

	largest atomic.Int64 // size of the largest packet, in bytes
}

// newNetwork returns a network in memory, for tests in virtual time.
func newNetwork(t testing.TB) *testNetwork {
	return &testNetwork{t: t, listen: new(memory).listen, answers: always, cut: map[[2]netip.Addr]bool{}}
}

// newLoopback returns a network of sockets on loopback addresses.
func newLoopback(t testing.TB) *testNetwork {
	return &testNetwork{t: t, listen: listen, answers: probe.Answers, cut: map[[2]netip.Addr]bool{}}
}

// wrap changes the Port of a member.
func wrap(c *Config, with func(Port) Port) {
	inner := c.Listen
	c.Listen = func(bind netip.AddrPort) (Port, error) {
		l, err := inner(bind)
		if err != nil {
			return nil, err
		}
		return with(l), nil
	}
}

type member struct {
	*Ring
	peer  Peer
	crash func() // drops all further packets of its node
	kill  func() // ends its process without a message; its node stays up
	leave func() // stops it and waits until it has left
}

// start runs a member with a new address until the test ends.
func (n *testNetwork) start(node string, change func(*Config)) *member {
	n.t.Helper()
	n.next++
	pid := os.Getpid() // separates parallel runs, so that a member that returns finds its port free
	return n.startAt(node, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 128 | byte(pid>>8), byte(pid), n.next}), 0), change)
}

// startAt runs a member with a given address.
func (n *testNetwork) startAt(node string, bind netip.AddrPort, change func(*Config)) *member {
	n.t.Helper()
	addr := bind.Addr()
	key := filepath.Join(n.t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(secret), 0o600); err != nil {
		n.t.Fatal(err)
	}
	link := &link{network: n, addr: addr}
	cfg := Config{Node: node, Bind: bind, Secret: SecretFile(key), Label: "test", Listen: n.listen}
	wrap(&cfg, func(l Port) Port {
		link.Port = l
		return link
	})
	cfg.Answers = func(within time.Duration, to ...netip.AddrPort) bool {
		if !n.connected(addr, to[0]) {
			time.Sleep(within)
			return false
		}
		return n.answers(within, to...)
	}
	if change != nil {
		change(&cfg)
	}
	r := New(cfg, log.NewNopLogger(), prometheus.NewRegistry())
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.Run(ctx)
	}()
	m := &member{Ring: r}
	m.leave = func() { stop(); <-done }
	n.t.Cleanup(m.leave)
	m.crash = func() { n.partition([]*member{m}, nil) }
	m.kill = func() {
		link.killed.Store(true)
		link.Close()
	}
	wait.For(n.t, node+" listens", func() bool { return r.ml.Load() != nil })
	m.peer = Peer{Node: node, Addr: netip.AddrPortFrom(addr, r.ml.Load().LocalNode().Port)}
	return m
}

// partition cuts the links between a and b. If b is nil, it cuts all links of a.
func (n *testNetwork) partition(a, b []*member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range a {
		if b == nil {
			n.cut[[2]netip.Addr{x.peer.Addr.Addr()}] = true
		}
		for _, y := range b {
			n.cut[[2]netip.Addr{x.peer.Addr.Addr(), y.peer.Addr.Addr()}] = true
			n.cut[[2]netip.Addr{y.peer.Addr.Addr(), x.peer.Addr.Addr()}] = true
		}
	}
}

func (n *testNetwork) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
}

func (n *testNetwork) connected(from netip.Addr, to netip.AddrPort) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cut[[2]netip.Addr{from}] && !n.cut[[2]netip.Addr{to.Addr()}] && !n.cut[[2]netip.Addr{from, to.Addr()}]
}

// link drops packets while it is cut or after its process was killed.
type link struct {
	Port
	network *testNetwork
	addr    netip.Addr
	killed  atomic.Bool
}

func (l *link) carries(to netip.AddrPort) bool {
	return !l.killed.Load() && l.network.connected(l.addr, to)
}

func (l *link) Write(b []byte, to netip.AddrPort) error {
	for was := l.network.largest.Load(); int64(len(b)) > was && !l.network.largest.CompareAndSwap(was, int64(len(b))); was = l.network.largest.Load() {
	}
	if !l.carries(to) {
		return nil
	}
	return l.Port.Write(b, to)
}

func (l *link) Dial(to netip.AddrPort, d time.Duration) (net.Conn, error) {
	if !l.carries(to) {
		time.Sleep(d)
		return nil, errors.New("cut")
	}
	return l.Port.Dial(to, d)
}

func names(m *member) string {
	var out []string
	for _, x := range m.Members() {
		out = append(out, x.Node)
	}
	return strings.Join(out, " ")
}

// sees waits until the member sees exactly these members, and returns how long that took.
func sees(t testing.TB, m *member, want string) time.Duration {
	t.Helper()
	start := time.Now()
	until(t, m, "it sees "+want, func([]Member) bool { return names(m) == want })
	return time.Since(start)
}

func ready(t testing.TB, m *member) {
	t.Helper()
	until(t, m, "it is ready", func([]Member) bool { return m.Ready() == nil })
}

func (n *testNetwork) three() []*member {
	n.t.Helper()
	ms := []*member{n.start("n1", nil), n.start("n2", nil), n.start("n3", nil)}
	var all []Peer
	for _, m := range ms {
		all = append(all, m.peer)
	}
	for _, m := range ms {
		m.Want(all)
	}
	for _, m := range ms {
		sees(n.t, m, "n1 n2 n3")
		ready(n.t, m)
	}
	return ms
}

// reportInterfaces makes every member report an interface, and waits until all know that.
func reportInterfaces(t testing.TB, ms []*member) {
	t.Helper()
	for _, m := range ms {
		m.SetHealth(Health{Interfaces: eth0})
	}
	for _, m := range ms {
		until(t, m, "all report interfaces", func(all []Member) bool {
			return len(all) == len(ms) && !slices.ContainsFunc(all, func(x Member) bool { return !isAvailable(x) })
		})
	}
}

// until waits until cond is true for the members that m sees. It does not poll, so it fails if Changed misses a change.
func until(t testing.TB, m *member, what string, cond func([]Member) bool) {
	t.Helper()
	deadline := time.After(patience)
	for !cond(m.Members()) {
		select {
		case <-m.Changed():
		case <-deadline:
			t.Fatalf("%s: %s sees %+v; Ready returns %v", what, m.peer.Node, m.Members(), m.Ready())
		}
	}
}
