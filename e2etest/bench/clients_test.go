package bench

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

const (
	// pause is the mean time between two lines of a client, and between two attempts to connect.
	pause = 500 * time.Millisecond
	// giveUp is how long a client waits for an answer.
	giveUp = 15 * time.Second
	// session is how long every second client keeps a connection. The others keep theirs until it ends.
	session = 20 * time.Second
	// followTime is how long after a change of its endpoints an address may still be following its pod.
	followTime = 5 * time.Second
)

// target is a Service with its clients.
type target struct {
	kind, service string
	from          string // the host of the clients
	addr          netip.Addr
	clients       int
}

// client holds one connection at a time, and reconnects.
type client struct {
	target
	podNode  string
	answered time.Time // when it sent the last line that was answered
}

// tally counts connections whose pods were not on the node that stopped.
type tally struct {
	open, ended    int           // open: when the fault began
	whileFollowing int           // of those that ended, the ones that were opened within followTime
	latest         time.Duration // how long after the change of endpoints the last of these was opened
}

func (t tally) report(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(t.open), "open")
	b.ReportMetric(float64(t.ended), "ended")
	b.ReportMetric(float64(t.whileFollowing), "of-them-opened-after-a-pod-changed")
	b.ReportMetric(t.latest.Seconds(), "within-s")
}

// clients are the clients of all targets.
type clients struct {
	mu      sync.Mutex
	all     []*client
	victim  string
	changes map[string][]time.Time // of the endpoints since the first fault, by Service
	tallies map[string]*tally      // by kind
}

func startClients(b *testing.B, c *cluster, targets []target) *clients {
	cs := &clients{changes: map[string][]time.Time{}, tallies: map[string]*tally{}}
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	endpoints := informers.NewSharedInformerFactory(c.kube, 0).Discovery().V1().EndpointSlices().Informer()
	_, err := endpoints.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: cs.endpointsChanged})
	check(b, err)
	ctx := b.Context()
	running.Go(func() { endpoints.RunWithContext(ctx) })
	for _, t := range targets {
		cs.tallies[t.kind] = &tally{}
		for range t.clients {
			cs.all = append(cs.all, &client{target: t})
		}
	}
	for i, one := range cs.all {
		running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(rand.N(2 * pause)) {
				cs.converse(ctx, c.Dialer(one.from), one, i%2 == 0)
			}
		})
	}
	return cs
}

func (cs *clients) endpointsChanged(_, slice any) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if service := slice.(*discoveryv1.EndpointSlice).Labels[discoveryv1.LabelServiceName]; cs.victim != "" {
		cs.changes[service] = append(cs.changes[service], time.Now())
	}
}

// converse opens a connection, and sends lines until it ends.
func (cs *clients) converse(ctx context.Context, dial probe.DialFunc, c *client, forEver bool) {
	connecting, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := dial(connecting, "tcp", netip.AddrPortFrom(c.addr, app.EchoPort).String())
	if err != nil {
		return
	}
	defer conn.Close()
	opened, lines := time.Now(), bufio.NewScanner(conn)
	conn.SetDeadline(opened.Add(giveUp))
	lines.Scan()
	greeting, _, err := app.ParseAnswer(lines.Bytes())
	if err != nil {
		return
	}
	for ; ctx.Err() == nil && (forEver || time.Since(opened) < session); time.Sleep(pause) {
		sent := time.Now()
		conn.SetDeadline(sent.Add(giveUp))
		if _, err := fmt.Fprintln(conn); err != nil || !lines.Scan() {
			cs.countEnd(c.target, greeting.Node, opened)
			return
		}
		cs.mu.Lock()
		c.podNode, c.answered = greeting.Node, sent
		cs.mu.Unlock()
	}
}

func (cs *clients) countEnd(to target, podNode string, opened time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if podNode == cs.victim {
		return
	}
	t, since := cs.tallies[to.kind], followTime
	for _, change := range cs.changes[to.service] {
		since = min(since, opened.Sub(change).Abs()) // kube-proxy may know of it before this process does
	}
	if t.ended++; since < followTime {
		t.whileFollowing, t.latest = t.whileFollowing+1, max(t.latest, since)
	}
}

// setVictim sets the node whose pods end next.
func (cs *clients) setVictim(node string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.victim = node
	for _, c := range cs.all {
		if c.podNode != node {
			cs.tallies[c.kind].open++
		}
	}
}

// waitUntilConnected waits until each client has had an answer. All connections that have ended are counted then.
func (cs *clients) waitUntilConnected(b *testing.B) {
	since := time.Now()
	wait.Within(b, patience, func(context.Context) error {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		for _, c := range cs.all {
			if c.answered.Before(since) {
				return fmt.Errorf("a client of %s gets no answer", c.service)
			}
		}
		return nil
	})
}

func (cs *clients) takeTally(kind string) tally {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	t := cs.tallies[kind]
	cs.tallies[kind] = &tally{}
	return *t
}
