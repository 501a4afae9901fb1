package probe

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/wait"
)

const (
	// patience limits every wait. Nothing takes nearly as long unless it is broken.
	patience = 10 * time.Second
	outage   = 300 * time.Millisecond
	// slack is how much longer than the real outage the measured one may be on a busy machine.
	slack = 500 * time.Millisecond
)

// loopback is an address that no outgoing connection and no other run of these tests uses. A port that a test releases
// for a while is therefore still free later.
var loopback = netip.AddrFrom4([4]byte{127, 77, byte(os.Getpid() >> 8), byte(os.Getpid())}).String()

// web is an HTTP server that answers like the test application.
type web struct {
	t       *testing.T
	node    string
	address string
	server  *http.Server
	hang    atomic.Pointer[chan struct{}] // if set, requests wait until it is closed
	open    atomic.Int32                  // pending requests
	limit   int32                         // the allowed number; 0: any
	over    atomic.Bool                   // whether there were more
}

func startWeb(t *testing.T, node string) *web {
	t.Helper()
	w := &web{t: t, node: node, address: loopback + ":0"}
	w.start()
	t.Cleanup(w.stop)
	return w
}

func (w *web) start() {
	w.t.Helper()
	l, err := net.Listen("tcp", w.address)
	if err != nil {
		w.t.Fatal(err)
	}
	w.address = l.Addr().String()
	w.server = &http.Server{Handler: w}
	go w.server.Serve(l)
}

func (w *web) stop() { w.server.Close() }

func (w *web) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	if n := w.open.Add(1); w.limit > 0 && n > w.limit {
		w.over.Store(true)
	}
	defer w.open.Add(-1)
	if hang := w.hang.Load(); hang != nil {
		select {
		case <-*hang:
		case <-r.Context().Done():
			return
		}
	}
	out.Write(app.Answer{Node: w.node, Pod: "p-" + w.node, ClientAddress: r.RemoteAddr, Protocol: r.Proto}.Line())
}

func waitForAttempts(t *testing.T, c *Connector, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.Wait(ctx, n); err != nil {
		t.Fatal(err)
	}
}

func TestConnectCountsAnswersByNode(t *testing.T) {
	w := startWeb(t, "n1")
	c := Connect(t.Context(), ConnectConfig{Address: w.address})
	waitForAttempts(t, c, 20)
	r := c.Stop()
	if r.Successes < 20 || len(r.Failures) > 0 || r.Attempts != r.Successes || len(r.Samples) != r.Attempts {
		t.Errorf("%s: %d attempts, %d successes, failures %v", r, r.Attempts, r.Successes, r.Failures)
	}
	if len(r.Nodes) != 1 || r.Nodes[0].Node != "n1" || r.Nodes[0].Count != r.Successes || r.Samples[0].Pod != "p-n1" {
		t.Errorf("answered by %+v", r.Nodes)
	}
	if again := c.Stop(); again.Attempts != r.Attempts {
		t.Errorf("after Stop, the number of attempts grew from %d to %d", r.Attempts, again.Attempts)
	}
}

func TestOutageIsReportedAsAGap(t *testing.T) {
	w := startWeb(t, "n1")
	c := Connect(t.Context(), ConnectConfig{Address: w.address})
	waitForAttempts(t, c, 5)
	began := time.Now()
	w.stop()
	time.Sleep(outage)
	w.node = "n2"
	w.start()
	lasted := time.Since(began)
	waitForAttempts(t, c, 5)
	r := c.Stop()
	showsOutage(t, r, began, lasted)
	// The first failed attempts may have been accepted before the server ended.
	if !slices.ContainsFunc(r.Failures, func(s Sample) bool { return errors.Is(s.Err, syscall.ECONNREFUSED) }) {
		t.Errorf("failures %v", r.Failures)
	}
	if len(r.Nodes) != 2 || r.Nodes[0].Node != "n1" || r.Nodes[1].Node != "n2" || r.Nodes[0].Last.After(r.Nodes[1].First) {
		t.Errorf("answered by %+v, want n1 and then n2", r.Nodes)
	}
	if window := r.FailureWindow().Length(); window <= 0 || window > lasted+slack {
		t.Errorf("failure window %s", r.FailureWindow())
	}
}

// showsOutage fails the test unless both gaps of a report match an outage that began then and lasted that long.
func showsOutage(t *testing.T, r Report, began time.Time, lasted time.Duration) {
	t.Helper()
	slack := slack + r.Pause // no attempts were made in that time
	for name, gap := range map[string]Gap{"completion": r.CompletionGap, "start": r.StartGap} {
		if gap.Length() > lasted+slack || gap.From.After(began.Add(slack)) {
			t.Errorf("%s gap %s, the outage began at %s and lasted %s", name, gap, began.Format("15:04:05.000"), lasted)
		}
	}
	// On a busy machine, an attempt of the outage may arrive after it, and succeed.
	if whole := (Gap{r.StartGap.From, r.CompletionGap.To}); whole.Length() < outage {
		t.Errorf("from the last success to the next: %s, the outage was %s", whole, outage)
	}
}

func TestPendingAttemptsDoNotDelayOthers(t *testing.T) {
	w := startWeb(t, "n1")
	c := Connect(t.Context(), ConnectConfig{Address: w.address, Timeout: 150 * time.Millisecond})
	waitForAttempts(t, c, 5)
	hang := make(chan struct{})
	w.hang.Store(&hang)
	began := time.Now()
	wait.AtMost(t, patience, "twenty attempts time out, each on its own", func() bool { return len(c.Report().Failures) >= 20 })
	lasted := time.Since(began)
	w.hang.Store(nil)
	waitForAttempts(t, c, 5)
	close(hang)
	r := c.Stop()
	if !r.Failures[0].TimedOut() {
		t.Errorf("failed with %v, want a timeout", r.Failures[0].Err)
	}
	if lasted > 20*150*time.Millisecond {
		t.Errorf("twenty attempts of 150 ms took %s: they waited for each other", lasted)
	}
	if r.CompletionGap.Length() < 150*time.Millisecond {
		t.Errorf("gap %s, no answer came for %s", r.CompletionGap, lasted)
	}
}

func TestPendingAttemptsAreLimited(t *testing.T) {
	w := startWeb(t, "n1")
	hang := make(chan struct{})
	w.hang.Store(&hang)
	w.limit = 3
	c := Connect(t.Context(), ConnectConfig{Address: w.address, InFlight: 3, Timeout: patience})
	wait.AtMost(t, patience, "attempts are skipped", func() bool { return c.Report().Skipped >= 10 })
	if w.over.Load() {
		t.Error("more than 3 attempts at once")
	}
	close(hang)
	if r := c.Stop(); r.Successes < 3 || len(r.Failures) > 0 {
		t.Errorf("%s: pending attempts were lost by Stop", r)
	}
}

func TestWaitReturnsTheLastFailure(t *testing.T) {
	w := startWeb(t, "n1")
	w.stop()
	c := Connect(t.Context(), ConnectConfig{Address: w.address})
	defer c.Stop()
	wait.AtMost(t, patience, "an attempt fails", func() bool { return len(c.Report().Failures) > 0 })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := c.Wait(ctx, 2)
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, syscall.ECONNREFUSED) || !strings.Contains(err.Error(), "0 of 2") {
		t.Errorf("error %v", err)
	}
	c.Stop()
	if err := c.Wait(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "has ended") {
		t.Errorf("after Stop: %v", err)
	}
}

func TestConnectEndsWithItsContext(t *testing.T) {
	w := startWeb(t, "n1")
	ctx, cancel := context.WithCancel(t.Context())
	c := Connect(ctx, ConnectConfig{Address: w.address})
	waitForAttempts(t, c, 1)
	cancel()
	select {
	case <-c.stopped:
	case <-time.After(patience):
		t.Fatal("it still runs after its context has ended")
	}
}

func TestHelloReadsTheGreeting(t *testing.T) {
	s := startStream(t, time.Millisecond)
	c := Connect(t.Context(), ConnectConfig{Address: s.address(), Exchange: Hello})
	waitForAttempts(t, c, 5)
	if r := c.Stop(); len(r.Failures) > 0 || r.Nodes[0].Node != "n1" {
		t.Errorf("%s: %v", r, r.Failures)
	}
}

func TestAnswersOfOtherServersAreFailures(t *testing.T) {
	l, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		t.Fatal(err)
	}
	other := &http.Server{Handler: http.NotFoundHandler()}
	go other.Serve(l)
	defer other.Close()
	c := Connect(t.Context(), ConnectConfig{Address: l.Addr().String()})
	wait.AtMost(t, patience, "an attempt fails", func() bool { return len(c.Report().Failures) > 0 })
	if r := c.Stop(); r.Successes > 0 || !strings.Contains(r.Failures[0].Err.Error(), "404") {
		t.Errorf("%s: %v", r, r.Failures[0].Err)
	}
}

func TestUnansweredDatagramsAreReportedAsAGap(t *testing.T) {
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(loopback+":0")))
	if err != nil {
		t.Fatal(err)
	}
	var silent atomic.Bool
	var serving sync.WaitGroup
	serving.Go(func() {
		buffer := make([]byte, 2048)
		for {
			n, from, err := socket.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			if silent.Load() {
				continue
			}
			line := app.Answer{Node: "n1", ClientAddress: from.String(), Protocol: "UDP"}.Line()
			socket.WriteToUDPAddrPort(append([]byte(nil), append(line, "stale"...)...), from)
			socket.WriteToUDPAddrPort(append(line, buffer[:n]...), from)
		}
	})
	t.Cleanup(func() { socket.Close(); serving.Wait() })
	c := Connect(t.Context(), ConnectConfig{Network: "udp", Address: socket.LocalAddr().String(), Timeout: 100 * time.Millisecond})
	waitForAttempts(t, c, 5)
	silent.Store(true)
	began := time.Now()
	time.Sleep(outage)
	silent.Store(false)
	lasted := time.Since(began)
	waitForAttempts(t, c, 5)
	r := c.Stop()
	showsOutage(t, r, began, lasted)
	if len(r.Failures) == 0 || !errors.Is(r.Failures[0].Err, os.ErrDeadlineExceeded) {
		t.Errorf("failures %v", r.Failures)
	}
}
