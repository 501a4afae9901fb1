package agent

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/steering"
)

// pod is a speaker and its container, in a test that drives the time.
type pod struct {
	*Client
	kernel *kernel
	server *server

	mu      sync.Mutex
	stopped bool          // the container does not start
	thawed  chan struct{} // the container hangs until this is closed
	conn    net.Conn
}

// frozenConn is the container's end of a connection.
type frozenConn struct {
	net.Conn
	pod *pod
}

func (c frozenConn) Write(b []byte) (int, error) {
	c.pod.mu.Lock()
	thawed := c.pod.thawed
	c.pod.mu.Unlock()
	<-thawed
	return c.Conn.Write(b)
}

func newPod(t *testing.T, k *kernel) *pod {
	p := &pod{Client: NewClient("", log.NewNopLogger(), prometheus.NewRegistry()), kernel: k, thawed: make(chan struct{})}
	close(p.thawed)
	s := newServer(k, log.NewNopLogger())
	p.server = s
	p.dial = func(ctx context.Context) (net.Conn, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.stopped {
			return nil, errors.New("connection refused")
		}
		client, server := net.Pipe()
		p.conn = server
		go s.serve(ctx, frozenConn{server, p})
		return client, nil
	}
	go s.probe(t.Context())
	go s.probePaths(t.Context())
	go s.testLeaving(t.Context())
	go s.resetKept(t.Context())
	go s.updateCount(t.Context())
	go p.Run(t.Context())
	return p
}

// freeze makes the container hang until the result is called.
func (p *pod) freeze() (thaw func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	thawed := make(chan struct{})
	p.thawed = thawed
	return func() { close(thawed) }
}

// kill ends the container, which does not start again until the result is called.
func (p *pod) kill() (start func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	p.conn.Close()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.stopped = false
	}
}

func (p *pod) after(d time.Duration) steering.Status {
	time.Sleep(d)
	synctest.Wait()
	return p.Status()
}

func (p *pod) withholds() bool {
	applied, _ := p.kernel.last()
	return applied.Withheld
}

var lan = steering.Subnet{Interface: "eth0", IPv4: true}

func tableWith(peers ...string) steering.Table {
	link := steering.Link{Interface: lan.Interface}
	for _, node := range peers {
		link.Peers = append(link.Peers, steering.Peer{Node: node})
	}
	return steering.Table{
		Links: []steering.Link{link}, Neighbors: []steering.Neighbors{{Subnet: lan, Nodes: peers}},
		Addresses: map[netip.Addr]string{netip.MustParseAddr("192.0.2.100"): steering.EntryNode},
	}
}

func TestContainerThatDoesNotAnswerIsKnownWithinSeconds(t *testing.T) {
	for name, fail := range map[string]func(*pod) func(){"it hangs": (*pod).freeze, "it is gone": (*pod).kill} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPod(t, &kernel{})
				p.Steer(tableWith("n2", "n3"))
				p.after(time.Minute)
				mend := fail(p)
				if s := p.after(time.Second); !s.Steers() {
					t.Errorf("a restart takes as long, but: %+v", s)
				}
				if s := p.after(7 * time.Second); s.Steers() || s.Fault.Reason != v1beta1.ReasonContainerNotAnswering || s.Outdated {
					t.Errorf("after 8 s: %+v", s)
				}
				if s := p.after(27 * time.Second); !s.Outdated {
					t.Errorf("after 35 s, the rules expire soon, but: %+v", s)
				}
				mend()
				if s := p.after(2 * time.Second); !s.Steers() || s.Outdated {
					t.Errorf("it answers again, but: %+v", s)
				}

				defer fail(p)()
				p.Steer(tableWith("n2"))
				if s := p.after(silentAfter); !s.Outdated {
					t.Errorf("the rules send packets to a dead node, but: %+v", s)
				}
			})
		})
	}
}

func TestContainerThatHasHungSteersAgainOnlyWithTheLastTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPod(t, &kernel{})
		p.Steer(tableWith("n2"))
		p.after(time.Minute)
		thaw := p.freeze()
		p.after(2 * renewInterval)
		p.Steer(tableWith("n2", "n3"))
		p.thawed <- struct{}{} // one answer passes
		if s := p.after(0); s.Steers() {
			t.Errorf("it has only answered the old request, but: %+v", s)
		}
		thaw()
		if s := p.after(0); !s.Steers() {
			t.Errorf("it has the last table, but: %+v", s)
		}
	})
}

func TestNodeSteersOnlyWhileProbesComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := steering.Outcome{Lost: &tableWith("n2").Neighbors[0]}
		back := steering.Outcome{Returned: []steering.Subnet{lan}}
		skipped := steering.Outcome{Fault: steering.Fault{Reason: v1beta1.ReasonKernelSkipsWrites, Message: "so it is"}}
		k := &kernel{outcome: lost}
		p := newPod(t, k)
		p.Steer(tableWith("n2"))
		for _, step := range []struct {
			story   string
			outcome steering.Outcome
			after   time.Duration
			steers  bool
			reason  string
			echoes  bool
		}{
			{"the first probes are lost: the neighbor may not know this node yet", lost, time.Second, false, "", true},
			{"it does now", back, time.Second, true, "", true},
			{"the neighbor's firewall is reloaded", lost, renewInterval + time.Second, true, "", true},
			{"its rules are back", back, time.Second, true, "", true},
			{"the switch begins to filter", lost, 13 * time.Second, false, v1beta1.ReasonSourceFiltered, true},
			{"it goes on", lost, time.Hour, false, v1beta1.ReasonSourceFiltered, true},
			{"the filter is removed", back, renewInterval, true, "", true},
			{"the kernel skips a write", skipped, renewInterval, false, v1beta1.ReasonKernelSkipsWrites, false},
		} {
			k.change(func() { k.outcome = step.outcome })
			s := p.after(step.after)
			reported := s.Steers() == step.steers && s.SteeringFault().Reason == step.reason && s.Verdict.Echoes == step.echoes
			if !reported || p.withholds() == step.steers {
				t.Errorf("%s: the kernel withholds: %t, and the speaker knows %+v", step.story, p.withholds(), s)
			}
		}
	})
}

func TestHolderIsAskedOnlyWhileProbesComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := tableWith("n2", "n3")
		table.Paths = []steering.Path{{Subnet: lan, Node: "n2"}, {Subnet: lan, Node: "n3"}}
		n2 := table.Paths[:1]
		k := &kernel{lost: n2}
		p := newPod(t, k)
		p.Steer(table)
		for _, step := range []struct {
			story  string
			lost   []steering.Path
			after  time.Duration
			silent []steering.Path
		}{
			{"n2 may not know this node yet", n2, time.Second, nil},
			{"it has never answered", n2, 2 * time.Second, n2},
			{"it answers", nil, time.Second, nil},
			{"its firewall is reloaded", n2, steering.Patience - time.Second, nil},
			{"its rules do not return", n2, 2 * renewInterval, n2},
		} {
			k.change(func() { k.lost = step.lost })
			s := p.after(step.after)
			applied, _ := k.last()
			if !slices.Equal(applied.Skipped, step.silent) || !s.Steers() || s.NotAsked != steering.NotAsked(step.silent) {
				t.Errorf("%s: the kernel skips %v, and the speaker knows %+v", step.story, applied.Skipped, s)
			}
		}
	})
}

// No new table says that the holder n2 has died. n3 is only a neighbor.
func TestContainerWithoutASpeakerSkipsAHolderThatHasDied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := tableWith("n2", "n3")
		all := table.PathsToNeighbors()
		n2 := all[:1]
		table.Paths = n2
		k := &kernel{inherits: true}
		s := newServer(k, log.NewNopLogger())
		go s.probePaths(t.Context())
		s.handle(request{Table: &table}, nil)
		began := time.Now()
		for _, step := range []struct {
			story  string
			lost   []steering.Path
			after  time.Duration
			silent []steering.Path
		}{
			{"the speaker hangs", nil, 2 * overdue, nil},
			{"this node is cut off", all, 2 * steering.Patience, nil},
			{"n2 dies", n2, retryInterval, n2},
			{"it was only paused", nil, retryInterval, nil},
			{"the searches end", nil, steering.SearchesLast, nil},
			{"nothing is probed any more", n2, time.Hour, nil},
		} {
			before, _ := k.last()
			k.change(func() { k.lost = step.lost })
			time.Sleep(step.after)
			synctest.Wait()
			applied, _ := k.last()
			if !slices.Equal(applied.Skipped, step.silent) {
				t.Errorf("%s: the kernel skips %v, want %v", step.story, applied.Skipped, step.silent)
			}
			if changed := !slices.Equal(applied.Skipped, before.Skipped); changed && applied.Age != time.Since(began) {
				t.Errorf("%s: the new rules have the age %v, want %v", step.story, applied.Age, time.Since(began))
			}
		}
	})
}

// The cluster has two nodes, so no third one shows whether this one is cut off.
func TestContainerWithoutASpeakerSkipsAnUnattendedHolderThatHasLostItsRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := tableWith("n2")
		table.Paths, table.Unattended = table.PathsToNeighbors(), []string{"n2"}
		k := &kernel{inherits: true}
		s := newServer(k, log.NewNopLogger())
		go s.probePaths(t.Context())
		s.handle(request{Table: &table}, nil)
		time.Sleep(2 * overdue)
		k.change(func() { k.lost = table.Paths })
		time.Sleep(2 * retryInterval)
		if applied, _ := k.last(); !slices.Equal(applied.Skipped, table.Paths) {
			t.Errorf("the kernel skips %v", applied.Skipped)
		}
	})
}

func TestRestartedContainerGoesOnSteering(t *testing.T) {
	for _, inherits := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newPod(t, &kernel{inherits: inherits})
			p.Steer(tableWith("n2"))
			p.after(time.Millisecond)
			p.kernel.change(func() {
				if first := p.kernel.applied[0]; first.Withheld == inherits {
					t.Errorf("an earlier container steered: %t, and the first rules withhold: %t", inherits, first.Withheld)
				}
			})
			if !p.Status().Steers() || p.withholds() {
				t.Errorf("the probes are back, but: %+v", p.Status())
			}
		})
	}
}

// The other nodes would not ask it for the connections that it has from before, and would reset them.
func TestNewContainerDistributesOnlyWhenOthersKnowOfIt(t *testing.T) {
	for _, inherits := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p, table := newPod(t, &kernel{inherits: inherits}), tableWith("n2")
			table.Sets = map[string]steering.Set{"both": {Nodes: []steering.Node{{Name: "n1"}, {Name: "n2"}}}}
			p.Steer(table)
			p.after(becomingKnown - time.Millisecond)
			if got, _ := p.kernel.last(); got.Withheld || len(got.Sets) > 0 != inherits {
				t.Errorf("an earlier container steered: %t, and at first the kernel has %+v", inherits, got)
			}
			p.after(2 * time.Millisecond)
			if got, _ := p.kernel.last(); len(got.Sets) == 0 {
				t.Errorf("an earlier container steered: %t, and later the kernel has %+v", inherits, got)
			}
		})
	}
}

// The other nodes learn of it only when the rules are written.
func TestSlowContainerDistributesWhenOthersKnowOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{slowness: becomingKnown + time.Second}
		s := newServer(k, log.NewNopLogger())
		s.table = tableWith("n2")
		s.table.Sets = map[string]steering.Set{"both": {Nodes: []steering.Node{{Name: "n1"}, {Name: "n2"}}}}
		go s.probe(t.Context())
		s.unprobed <- struct{}{}
		time.Sleep(2*k.slowness + becomingKnown - time.Millisecond)
		if got, n := k.last(); n != 1 || got.Withheld || len(got.Sets) > 0 {
			t.Errorf("at first, the kernel has got %d Tables, the last being %+v", n, got)
		}
		time.Sleep(2 * time.Millisecond)
		if got, _ := k.last(); len(got.Sets) == 0 {
			t.Errorf("later, the kernel has %+v", got)
		}
	})
}

func TestContainerThatCannotWriteRulesLogsOnceAndEndsAtOnce(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of the temporary directory may be too long for a socket
	k, lines := &kernel{fails: errors.New("no nf_tables")}, make(chan struct{}, 100)
	stopped, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- Serve(stopped, "steering.sock", k, log.LoggerFunc(func(...any) error { lines <- struct{}{}; return nil }))
	}()
	c := NewClient("steering.sock", log.NewNopLogger(), prometheus.NewRegistry())
	go c.Run(t.Context())
	for i, peer := range []string{"n2", "n3", "n4"} {
		c.Steer(tableWith(peer))
		wait.AtMost(t, 10*time.Second, "the kernel refuses", func() bool { _, n := k.last(); return n > i })
	}
	if err := Ping(t.Context(), "steering.sock"); err != nil {
		t.Errorf("a restart would not help, but the liveness probe fails: %v", err)
	}
	stop()
	select {
	case err := <-served:
		if err != nil || len(lines) != 1 {
			t.Errorf("it has logged %d lines, and ends with %v", len(lines), err)
		}
	case <-time.After(leaveTime / 2):
		t.Error("it waits for its speaker")
	}
}

func TestLivenessProbeFailsWhileARequestHangs(t *testing.T) {
	k := &kernel{}
	c := connected(t, k)
	c.Steer(tableWith("n2"))
	wait.AtMost(t, 10*time.Second, "the kernel steers", func() bool { return c.Status().Steers() })
	k.mu.Lock()
	defer k.mu.Unlock()
	c.Steer(tableWith("n3"))
	wait.AtMost(t, 10*time.Second, "the probe fails", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		return Ping(ctx, "steering.sock") != nil
	})
}

func TestSpeakerThatWasSuspendedDoesNotBlameItsContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPod(t, &kernel{})
		p.Steer(tableWith("n2"))
		p.after(time.Second)
		p.update(func() { p.owed = time.Now().Add(-time.Minute) }) // it had just sent a request
		if s := p.Status(); !s.Steers() {
			t.Errorf("before it has read the answer: %+v", s)
		}
	})
}
