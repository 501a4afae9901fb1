package e2etest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/probe"
)

// traffic uses addresses from the client during a test: it opens new connections, holds established ones, and sends ARP
// requests or Neighbor Solicitations.
type traffic struct {
	addrs      []netip.Addr
	connectors []*probe.Connector
	holders    []*probe.Holder
	watchers   []*probe.Watcher
	resumed    time.Time // when a speaker resumed after it had lost the addresses; zero if none did
}

// startTraffic uses addresses until the end of the test, with a number of established connections to each.
func startTraffic(t *testing.T, addrs []netip.Addr, established int) *traffic {
	t.Helper()
	tr := &traffic{addrs: addrs}
	for _, a := range addrs {
		reachable(t, "client", a)
		reachable(t, "client", a) // kube-proxy on a new owner may not have the rules of the Service yet
		tr.watchers = append(tr.watchers, watchOwner(t, a))
		c := probe.Connect(t.Context(), probe.ConnectConfig{Dial: cluster.Dialer("client"), Address: hostPort(a, 80), Interval: 10 * time.Millisecond})
		t.Cleanup(func() { c.Stop() })
		tr.connectors = append(tr.connectors, c)
		if established > 0 {
			h, err := probe.Hold(t.Context(), probe.HoldConfig{Dial: cluster.Dialer("client"), Address: hostPort(a, app.StreamPort), Count: established})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { h.Stop() })
			tr.holders = append(tr.holders, h)
		}
	}
	tr.waitForConnections(t, 20)
	return tr
}

// watchOwner sends ARP requests or Neighbor Solicitations for an address from the client until the end of the test.
func watchOwner(t *testing.T, a netip.Addr) *probe.Watcher {
	t.Helper()
	var w *probe.Watcher
	err := cluster.InNet("client", func() (err error) {
		w, err = probe.Watch(t.Context(), "eth0", a, 0)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Stop() })
	return w
}

// waitForConnections waits until n further new connections to each address have succeeded.
func (tr *traffic) waitForConnections(t *testing.T, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for _, c := range tr.connectors {
		if err := c.Wait(ctx, n); err != nil {
			t.Fatal(err)
		}
	}
}

// waitForMove waits until a node answers for none of the addresses any more.
func (tr *traffic) waitForMove(t *testing.T, node string) {
	t.Helper()
	within(t, 30*time.Second, func(context.Context) error {
		for i, w := range tr.watchers {
			r, err := w.Report()
			if err != nil {
				return err
			}
			if last := r.Tenures[len(r.Tenures)-1]; cluster.HostOf(last.MAC) == node {
				return fmt.Errorf("%s still answers for %s", node, tr.addrs[i])
			}
		}
		return nil
	})
	owners(t, tr.addrs) // in a planned move, the previous owner stops only after the next one has begun
}

// addressReport contains the results of the traffic to one address.
type addressReport struct {
	addr        netip.Addr
	connections probe.Report
	watch       probe.WatchReport
	nodes       []string // owners, the first one first
	resumed     time.Time
	rerouted    time.Time // when a router changed the next hops of the address; zero if none did
}

// stop stops the traffic and returns its results. It fails the test if an established connection broke.
func (tr *traffic) stop(t *testing.T) (out []addressReport) {
	t.Helper()
	for i, a := range tr.addrs {
		s := addressReport{addr: a, connections: tr.connectors[i].Stop(), resumed: tr.resumed}
		s.watch, s.nodes = stopWatcher(t, tr.watchers[i])
		t.Logf("%s: %v; %v; %v", a, s.nodes, s.connections, s.watch)
		out = append(out, s)
	}
	for _, h := range tr.holders {
		r := h.Stop()
		t.Log(r)
		checkUnbroken(t, r)
	}
	return out
}

// stopWatcher stops a watcher and returns its report, and the owners of the address, the first one first.
func stopWatcher(t *testing.T, w *probe.Watcher) (r probe.WatchReport, nodes []string) {
	t.Helper()
	r, err := w.Stop()
	if err != nil {
		t.Fatal(err)
	}
	for _, tenure := range r.Tenures {
		nodes = append(nodes, cluster.HostOf(tenure.MAC))
	}
	return r, nodes
}

// stopAndCheck stops the traffic and returns the owners of each address, the first one first. It fails the test if a new
// connection failed, if an established one broke, or if two nodes answered at once for longer than a planned move may take.
func (tr *traffic) stopAndCheck(t *testing.T) (nodes [][]string) {
	t.Helper()
	for _, s := range tr.stop(t) {
		s.checkFailures(t)
		if double := s.watch.Double.Length(); double > time.Second {
			t.Errorf("two nodes answered for %s at once for %v", s.addr, double)
		}
		nodes = append(nodes, s.nodes)
	}
	return nodes
}

// staleNeighborLimit is how long a client may send packets to the old owner after its speaker resumed. The speaker rejoins
// within two seconds, and the new owner announces the address again up to two seconds later.
const staleNeighborLimit = 5 * time.Second

// checkFailures fails the test if new connections failed, except for these:
//   - the address moved while the connection was opened, so that a node got packets of a connection that another one accepted
//   - a speaker resumed after it had lost the addresses: its late answers direct clients to the wrong node for a short time
//   - the machine paused for so long that connections timed out
func (s *addressReport) checkFailures(t *testing.T) {
	t.Helper()
	paused := s.connections.Pause > probe.DefaultTimeout/2
	if paused {
		t.Logf("the machine paused for %v, so timeouts are ignored", s.connections.Pause)
	}
	misdirected := func(f probe.Sample) bool {
		since := f.End.Sub(s.resumed)
		return !s.resumed.IsZero() && since > 0 && since < staleNeighborLimit && errors.Is(f.Err, syscall.ECONNRESET)
	}
	failures := slices.DeleteFunc(slices.Clone(s.connections.Failures), func(f probe.Sample) bool {
		return s.duringMove(f) || misdirected(f) || paused && f.TimedOut()
	})
	for i, f := range failures {
		if i == 3 {
			t.Errorf("and %d more", len(failures)-i)
			return
		}
		t.Errorf("a new connection to %s failed %v after the start: %v", s.addr, f.Start.Sub(s.connections.Started), f.Err)
	}
}

// duringMove reports whether a connection was being opened when a node started or stopped answering for the address, or
// when a router chose other nodes. If it had been opened for 100 ms or longer, it must have been reset: a timeout has another cause.
func (s *addressReport) duringMove(f probe.Sample) bool {
	during := func(at time.Time) bool {
		return f.Start.Before(at.Add(probe.DefaultWatchInterval)) && f.End.After(at.Add(-2*probe.DefaultWatchInterval)) &&
			(at.Sub(f.Start) < 100*time.Millisecond || errors.Is(f.Err, syscall.ECONNRESET))
	}
	if !s.rerouted.IsZero() && during(s.rerouted) && errors.Is(f.Err, syscall.ECONNRESET) {
		return true
	}
	return len(s.watch.Tenures) > 1 && slices.ContainsFunc(s.watch.Tenures, func(x probe.Tenure) bool { return during(x.From) || during(x.To) })
}

// checkUnbroken fails the test if a connection broke, or receives nothing any more.
func checkUnbroken(t *testing.T, r probe.HoldReport) {
	t.Helper()
	if len(r.Breaks) > 0 {
		t.Errorf("%d of %d established connections broke, the first with %v", len(r.Breaks), len(r.Connections), r.Breaks[0].Err)
	}
	for _, s := range r.Stalls {
		if s.To.IsZero() {
			t.Errorf("an established connection to %s has received nothing since %v", s.Node, s.From)
		}
	}
}

// checkStayed fails the test unless the only owner of each address was this node. It takes the result of stopAndCheck.
func checkStayed(t *testing.T, nodes [][]string, node string) {
	t.Helper()
	for _, owners := range nodes {
		if !slices.Equal(owners, []string{node}) {
			t.Errorf("an address had the owners %v, want only %s", owners, node)
		}
	}
}

// checkMoved fails the test unless each address moved once, from this node to another, and returns the new owners. It takes
// the result of stopAndCheck.
func checkMoved(t *testing.T, nodes [][]string, from string) (to []string) {
	t.Helper()
	for _, owners := range nodes {
		if len(owners) != 2 || owners[0] != from || owners[1] == from {
			t.Fatalf("an address had the owners %v, want %s and then one other", owners, from)
		}
		to = append(to, owners[1])
	}
	return to
}
