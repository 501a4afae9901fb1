package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// kernel records the calls.
type kernel struct {
	mu         sync.Mutex
	applied    []steering.Table
	renewed    int
	fails      error
	flushed    bool
	off        bool
	removed    bool
	ended      bool // all connections
	inherits   bool
	outcome    steering.Outcome // of each round of probes
	lost       []steering.Path
	findings   steering.Preflight
	untestable error // of Preflight
	flows      network.AddressFilter
	podEnds    bool          // a pod with kept connections is ending
	orphans    int           // the calls of ResetOrphans
	forgot     bool          // connections without an answer
	wasReset   bool          // before a shutdown
	slowness   time.Duration // of Apply
	reading    chan struct{} // PortUse receives twice, when it begins and when it ends; nil if it does not wait

	connections int
	uncountable error
	countTakes  time.Duration
}

func (k *kernel) Flows() network.AddressFilter { return k.flows }

func (k *kernel) Flushed() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.flushed
}

func (k *kernel) Apply(t steering.Table) error {
	time.Sleep(k.slowness)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.applied = append(k.applied, t.Clone())
	return k.fails
}

func (k *kernel) Inherits() bool { return k.inherits }

func (k *kernel) Asks(steering.Path) bool { return k.inherits }

func (k *kernel) Probe(steering.Table) (steering.Outcome, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.outcome, nil
}

func (k *kernel) ProbePaths(steering.Table, []steering.Path) (lost []steering.Path, err error) {
	k.change(func() { lost = k.lost })
	return lost, nil
}

func (k *kernel) Preflight(steering.Table, steering.Leaving) (out steering.Preflight, err error) {
	k.change(func() { out, err = k.findings, k.untestable })
	return out, err
}

func (k *kernel) ResetOrphans(steering.Table) (done steering.Resets, again bool, err error) {
	k.change(func() { k.orphans, again = k.orphans+1, k.podEnds })
	return done, again, nil
}

func (k *kernel) ResetAll(t steering.Table) (steering.Resets, error) { return k.ResetBeforeShutdown(t) }

func (k *kernel) ResetBeforeShutdown(steering.Table) (done steering.Resets, err error) {
	k.change(func() { k.wasReset = true })
	return done, nil
}

func (k *kernel) change(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
}

func (k *kernel) Renew() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.renewed++
	return k.fails
}

func (k *kernel) Packets() (steering.Packets, error) {
	return steering.Packets{Steered: map[string]uint64{"n2": 7}}, nil
}

func (k *kernel) Count(steering.Table, network.AddressFilter) (n int, err error) {
	var takes time.Duration
	k.change(func() { n, err, takes = k.connections, k.uncountable, k.countTakes })
	time.Sleep(takes)
	return n, err
}

// Lingering has connections to all addresses until they end.
func (k *kernel) Lingering(t steering.Table) (f network.AddressFilter, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for addr := range t.Addresses {
		if t.Lingers(addr) && !k.ended {
			f.Add(addr)
		}
	}
	return f, nil
}

func (k *kernel) Unanswered(steering.Table) error {
	k.change(func() { k.forgot = true })
	return nil
}

func (k *kernel) Remove() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.removed = true
	return nil
}

func (k *kernel) isRemoved() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.removed
}

func (k *kernel) Steers() bool  { return !k.off }
func (k *kernel) Returns() bool { return true }

func (k *kernel) Return(t steering.Table) ([]string, error) {
	if slices.Contains(t.Return.Interfaces, "full0") {
		return nil, errors.New("no memory")
	}
	return t.Return.Interfaces, nil
}

func (k *kernel) PortUse(steering.Table) (steering.PortUse, error) {
	if k.reading != nil {
		<-k.reading
		<-k.reading
	}
	return steering.PortUse{Used: 950, Ports: 1000, Destination: "198.51.100.1:443", Elsewhere: &network.PortRanges{7}}, nil
}

func (k *kernel) last() (steering.Table, int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.applied) == 0 {
		return steering.Table{}, 0
	}
	return k.applied[len(k.applied)-1], len(k.applied)
}

func TestKernelThatLacksAnOptionIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missing := steering.Fault{Reason: v1beta1.ReasonKernelOptionMissing, Message: "the kernel lacks the option FUTURE"}
		k := &kernel{fails: missing}
		s := newServer(k, log.NewNopLogger())
		ask := func() steering.Fault { return s.handle(request{Table: &steering.Table{Self: "n1"}}, nil).Fault }
		ask()
		k.fails = nil // its module is installed
		time.Sleep(optionPause - time.Second)
		if got := ask(); got != missing {
			t.Errorf("before the pause ends, the fault is %+v", got)
		}
		time.Sleep(time.Second)
		if got := ask(); got.Exists() {
			t.Errorf("after the pause, the fault is %+v", got)
		}
	})
}

func TestEarlyRequestRepeatsAChangeThatHasFailed(t *testing.T) {
	k := &kernel{}
	s := newServer(k, log.NewNopLogger())
	s.handle(request{Table: &steering.Table{Self: "n1"}}, nil)
	k.fails = errors.New("no memory")
	_ = s.applyTable() // as after a round of probes
	k.fails = nil
	_, before := k.last()
	for range 2 {
		s.handle(request{Early: true}, nil)
		if _, n := k.last(); n != before+1 {
			t.Errorf("the change was repeated %d times, want once", n-before)
		}
	}
}

func TestUnansweredConnectionsBeginAgainWhenTheRulesOfKubeProxyReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{}
		s := newServer(k, log.NewNopLogger())
		go s.forget(t.Context())
		s.handle(request{Table: &steering.Table{Self: "n1"}}, nil)
		for i, step := range []struct{ flushed, forgets bool }{{false, false}, {true, false}, {false, true}, {false, false}} {
			k.change(func() { k.flushed, k.forgot = step.flushed, false })
			s.handle(request{}, nil)
			time.Sleep(2 * forgetTime)
			k.change(func() {
				if last := k.applied[len(k.applied)-1]; last.Flushed != step.flushed {
					t.Errorf("request %d: the rules are for a node without those of kube-proxy: %t", i+1, last.Flushed)
				}
				if k.forgot != step.forgets {
					t.Errorf("request %d: connections were removed: %t, want %t", i+1, k.forgot, step.forgets)
				}
			})
		}
	})
}

func TestClientAndServer(t *testing.T) {
	leaveTime = 100 * time.Millisecond
	defer func() { leaveTime = 8 * time.Second }()
	t.Chdir(t.TempDir()) // the path of the temporary directory may be too long for a socket
	const path = "steering.sock"
	k := &kernel{inherits: true}
	serve := func() (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- Serve(ctx, path, k, log.NewNopLogger()) }()
		return func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	}
	stop := serve()
	c := NewClient(path, log.NewNopLogger(), prometheus.NewRegistry())
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { c.Run(ctx) })
	defer running.Wait()
	defer cancel()

	table := steering.Table{Self: "n1", Nodes: []string{"n1", "n2"}, Addresses: map[netip.Addr]string{netip.MustParseAddr("192.0.2.1"): steering.EntryNode}}
	c.Steer(table)
	wait.AtMost(t, 10*time.Second, "the kernel steers", func() bool { return c.Status().Steers() })
	if got, _ := k.last(); !reflect.DeepEqual(got, table) {
		t.Errorf("the kernel received %+v, want %+v", got, table)
	}
	c.Steer(table)
	table.Nodes = append(table.Nodes, "n3")
	c.Steer(table)
	wait.AtMost(t, 10*time.Second, "a change arrives", func() bool { got, _ := k.last(); return len(got.Nodes) == 3 })
	if _, n := k.last(); n != 2 {
		t.Errorf("%d tables were applied, want 2: the second one was the same as the first", n)
	}

	returned := func(want steering.Returned) func() bool {
		return func() bool { return c.Status().Steers() && reflect.DeepEqual(c.Status().Returned, want) }
	}
	table.Return.Interfaces = []string{"eth0", "eth1"}
	c.Steer(table)
	wait.AtMost(t, 10*time.Second, "answers leave by the way that the requests came", returned(steering.Returned{Interfaces: []string{"eth0", "eth1"}}))
	table.Return.Interfaces = []string{"full0"}
	c.Steer(table)
	noMemory := steering.Fault{Reason: v1beta1.ReasonPacketFilterNotChanged, Message: "no memory"}
	wait.AtMost(t, 10*time.Second, "answers follow the routes", returned(steering.Returned{Fault: noMemory}))

	if c.Status().Counted {
		t.Error("connections are counted without a call of Count")
	}
	k.change(func() { k.connections = 5 })
	c.Count(true)
	wait.AtMost(t, 10*time.Second, "connections are counted", func() bool { return c.Status().Counted && c.Status().Connections == 5 })
	k.mu.Lock()
	k.flushed = true
	k.mu.Unlock()
	c.Count(false)
	wait.AtMost(t, 10*time.Second, "the missing rules of kube-proxy are reported", func() bool { return c.Status().Flushed })
	wait.AtMost(t, 10*time.Second, "connections are no longer counted", func() bool { return !c.Status().Counted })

	// The server is restarted, and receives the Table again.
	stop()
	defer serve()()
	wait.AtMost(t, 10*time.Second, "the new server applies the Table", func() bool { _, n := k.last(); return n == 5 })

	k.mu.Lock()
	k.fails = errors.New("no such module")
	k.mu.Unlock()
	c.Count(true) // this also renews the rules
	wait.AtMost(t, 10*time.Second, "the Table is applied again after Renew has failed", func() bool { _, n := k.last(); return n > 5 })
	table.Nodes = append(table.Nodes, "n4")
	c.Steer(table)
	wait.AtMost(t, 10*time.Second, "the kernel's error is reported", func() bool {
		s := c.Status()
		return s.Phase == steering.Refusing && s.Fault.Message == "no such module"
	})
}

// A speaker and its server are stopped at the same time, and the speaker still hands over its addresses.
func TestServerLeavesAfterItsSpeaker(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of the temporary directory may be too long for a socket
	for _, last := range []bool{false, true} {
		k := &kernel{}
		stopped, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- Serve(stopped, "steering.sock", k, log.NewNopLogger()) }()
		c := NewClient("steering.sock", log.NewNopLogger(), prometheus.NewRegistry())
		speaks, leave := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.Run(speaks) })
		c.Steer(steering.Table{Self: "n1"})
		wait.AtMost(t, 10*time.Second, "the kernel steers", func() bool { return c.Status().Steers() })

		stop()
		c.Steer(steering.Table{Self: "n1", Nodes: []string{"n1"}})
		wait.AtMost(t, 10*time.Second, "a change arrives after the server was stopped", func() bool { _, n := k.last(); return n == 2 })
		if last {
			c.Leave(t.Context(), steering.Removal)
		}
		if k.isRemoved() {
			t.Error("the rules are removed before the speaker has left")
		}
		leave()
		running.Wait()
		if err := <-served; err != nil || k.isRemoved() != last {
			t.Errorf("it is the last server on this node: %t. The rules were removed: %t (%v)", last, !last, err)
		}
	}
}

// connected returns the Client of a server for a kernel. Both run until the end of the test.
func connected(t *testing.T, k *kernel) *Client {
	t.Helper()
	t.Chdir(t.TempDir()) // the path of the temporary directory may be too long for a socket
	const path = "steering.sock"
	c := NewClient(path, log.NewNopLogger(), prometheus.NewRegistry())
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := Serve(ctx, path, k, log.NewNopLogger()); err != nil {
			t.Error(err)
		}
	})
	running.Go(func() { c.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return c
}

// Without steering, answers can still leave by the way that the requests came.
func TestOnlyAnswersAreSent(t *testing.T) {
	k := &kernel{off: true}
	c := connected(t, k)
	c.Steer(steering.Table{Self: "n1", Return: steering.Return{Interfaces: []string{"eth0"}}})
	wait.AtMost(t, 10*time.Second, "the kernel has the table", func() bool { return len(c.Status().Returned.Interfaces) == 1 })
	if _, n := k.last(); n > 0 || c.Status().Fault != disabled {
		t.Errorf("%d tables were applied, and the node is not ready because of %v, want %v", n, c.Status().Fault, disabled)
	}
}

func TestExitsAreThoseThatTheKernelHas(t *testing.T) {
	k := &kernel{}
	c := connected(t, k)
	pod := netip.MustParseAddr("10.244.1.2")
	before := map[netip.Addr]steering.Exit{pod: {Address: netip.MustParseAddr("192.0.2.1")}}
	after := map[netip.Addr]steering.Exit{pod: {Address: netip.MustParseAddr("192.0.2.2")}}
	c.Steer(steering.Table{Egress: steering.Egress{Pods: before}})
	wait.AtMost(t, 10*time.Second, "the pod uses the first address", func() bool { return c.Status().Translated(before) == 1 })
	k.change(func() { // the kernel accepts no Table in the meantime
		c.Steer(steering.Table{Egress: steering.Egress{Pods: after}})
		if got := c.Status().Exits; !maps.Equal(got, before) {
			t.Errorf("while the kernel is busy, the pods leave by %v, want %v", got, before)
		}
	})
	wait.AtMost(t, 10*time.Second, "the pod uses the second address", func() bool { return c.Status().Translated(after) == 1 })
}

// The kernel's table can be large. Meanwhile, the agent follows changes, such as the death of a node.
func TestChangesDoNotWaitForTheUseOfPorts(t *testing.T) {
	k := &kernel{reading: make(chan struct{})}
	c := connected(t, k)
	table := steering.Table{Self: "n1", Egress: steering.Egress{Addresses: map[netip.Addr][]netip.Prefix{netip.MustParseAddr("192.0.2.1"): nil}}}
	for i := range 3 {
		table.Nodes = append(table.Nodes, fmt.Sprint("n", i))
		table.Egress.Open.Add(100 + i)
		c.Steer(table)
		wait.AtMost(t, 10*time.Second, "a change arrives", func() bool { got, _ := k.last(); return len(got.Nodes) == i+1 })
		if i == 0 {
			k.reading <- struct{}{}
		}
	}
	if c.Status().PortsElsewhere != nil {
		t.Error("the use of ports is known before it was read")
	}
	k.reading <- struct{}{}
	defer close(k.reading) // the next reading does not end before
	c.Count(true)          // this also renews the rules
	wait.AtMost(t, 10*time.Second, "ports are almost used up", func() bool { return c.Status().PortsFull != "" })
	if c.Status().PortsElsewhere != nil {
		t.Error("ports are known to be free that pods may have used before the last Table")
	}
}

// busyKernel makes the container wait for a core.
type busyKernel struct{ *kernel }

func (k busyKernel) PortUse(t steering.Table) (steering.PortUse, error) {
	time.Sleep(time.Second)
	return k.kernel.PortUse(t)
}

// Until then, the pods of other nodes have no source ports.
func TestUseOfPortsIsSoonKnownOnABusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(busyKernel{&kernel{}}, log.NewNopLogger())
		go s.updatePortUse(t.Context())
		table := steering.Table{Egress: steering.Egress{Addresses: map[netip.Addr][]netip.Prefix{netip.MustParseAddr("192.0.2.1"): nil}}}
		for i := range 2 {
			table.Egress.Open.Add(100 + i)
			s.handle(request{Table: &table}, nil)
			time.Sleep(2 * renewInterval)
			table.Self += "other changes do not matter"
			if s.handle(request{Table: &table}, nil).PortUse.Elsewhere == nil {
				t.Errorf("after change %d of the ports, their use is unknown", i+1)
			}
		}
		time.Sleep(time.Second) // the reading that is under way ends
	})
}

func TestUseOfPortsIsReadWithAHundredthOfACore(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{time.Millisecond: renewInterval, 400 * time.Millisecond: 40 * time.Second} {
		if got := pauseAfter(renewInterval, took); got != want {
			t.Errorf("after %v, the next time is %v later, want %v", took, got, want)
		}
	}
}

func TestOtherWorkOfTheProcessDoesNotLengthenAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cost := startMeter()
		go func() {
			for began := cpuTime(); cpuTime()-began < 20*time.Millisecond; { // the test's clock stands still
			}
		}()
		time.Sleep(time.Millisecond)
		if got := cost(); got != time.Millisecond {
			t.Errorf("a reading of 1ms beside other work costs %v", got)
		}
	})
}

func TestLingeringConnectionsAreReportedUntilTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, addr := &kernel{}, netip.MustParseAddr("192.0.2.1")
		s := newServer(k, log.NewNopLogger())
		go s.updateLingering(t.Context())
		table := func(serves bool) *steering.Table {
			return &steering.Table{Addresses: map[netip.Addr]string{addr: steering.EntryNode}, Served: map[netip.Addr]bool{addr: serves}}
		}
		for _, step := range []struct {
			story   string
			table   *steering.Table
			ended   bool
			after   time.Duration
			lingers bool
		}{
			{"the container starts, and has not looked yet", table(false), true, 0, true},
			{"it finds no connections", nil, true, 2 * time.Second, false},
			{"the node gets the address", table(true), false, time.Hour, false},
			{"the address moves away", table(false), false, 0, true},
			{"the connections go on", nil, false, time.Hour, true},
			{"they end", nil, true, time.Minute, false},
			{"a client with an outdated ARP cache connects", nil, false, time.Minute, true},
		} {
			k.mu.Lock()
			k.ended = step.ended
			k.mu.Unlock()
			s.handle(request{Table: step.table}, nil)
			time.Sleep(step.after)
			synctest.Wait()
			if got := s.handle(request{}, nil).Lingering; got.MayHave(addr) != step.lingers {
				t.Errorf("%s: connections linger: %t, want %t", step.story, got.MayHave(addr), step.lingers)
			}
		}
	})
}

func TestLastingFlowsReachTheSpeaker(t *testing.T) {
	k := &kernel{flows: network.AddressFilter{1}}
	c := connected(t, k)
	c.Steer(steering.Table{Self: "n1"})
	wait.For(t, "the status has the flows", func() bool { return c.Status().Flows == k.flows })
}

// largeKernel has rules for 100 nodes.
type largeKernel struct {
	*kernel
	reads int
}

func (k *largeKernel) Packets() (steering.Packets, error) {
	k.reads++
	time.Sleep(40 * time.Millisecond)
	return k.kernel.Packets()
}

func TestCountersOfManyRulesAreReadSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &largeKernel{kernel: &kernel{}}
		s := &server{kernel: k, renewed: time.Now()}
		for range 12 { // a minute
			if answer, err := s.apply(request{}, difference{}); err != nil || answer.Packets.Steered["n2"] != 7 {
				t.Errorf("%+v, %v", answer, err)
			}
			time.Sleep(renewInterval)
		}
		if k.reads != 3 || k.renewed != 12 {
			t.Errorf("the counters were read %d times and the rules renewed %d times, want 3 and 12", k.reads, k.renewed)
		}
	})
}

// From 80 % on, connections wait for a free port.
func TestPortsAreFullFromTwoThirdsOn(t *testing.T) {
	for used, want := range map[int]string{0: "", 666: "", 667: "198.51.100.1:443", 900: "198.51.100.1:443"} {
		if got := portsFull(steering.PortUse{Used: used, Ports: 1000, Destination: "198.51.100.1:443"}); got != want {
			t.Errorf("%d of 1000 ports are used: full for %q, want %q", used, got, want)
		}
	}
	if got := portsFull(steering.PortUse{Used: 1, Destination: "198.51.100.1:443"}); got != "" {
		t.Errorf("the node waits for its ports, and they are full for %q", got)
	}
}
