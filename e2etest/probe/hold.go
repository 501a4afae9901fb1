package probe

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"heraldlb.io/herald/e2etest/app"
)

// Defaults of HoldConfig.
const (
	// DefaultStall is the time of fifty lines of the stream port. A busy machine delays a line by far less.
	DefaultStall = time.Second
	// DefaultHoldTimeout allows for one retransmitted SYN.
	DefaultHoldTimeout = 5 * time.Second

	// maxOpening is how many connections are established at a time.
	maxOpening = 16
)

// HoldConfig configures Hold. Address and Count are required.
type HoldConfig struct {
	Dial    DialFunc // nil: this process's own network
	Address string   // of the application's stream port, or of its echo port with Echo set
	Count   int
	Stall   time.Duration // the shortest silence that is reported
	Timeout time.Duration // for establishing one connection
	// Echo is the interval at which each connection sends a line to be echoed; zero sends nothing. A connection that
	// only receives notices a reset when it acknowledges data, but never notices a peer that has vanished.
	Echo time.Duration
}

// Held is an established connection.
type Held struct {
	Node, Pod     string
	Local, Remote string
}

// Break is the unexpected end of an established connection.
type Break struct {
	Held
	At  time.Time
	Err error // io.EOF: the peer closed it
}

// Stall is a period in which an established connection received nothing.
type Stall struct {
	Held
	From, To time.Time // To is zero if it has not ended, or if the connection broke
}

// HoldReport is what a Holder recorded. Breaks and Stalls are in chronological order.
type HoldReport struct {
	Connections []Held
	Breaks      []Break
	Stalls      []Stall
	Silence     time.Duration // the longest time without data on any connection
}

// String returns a short summary.
func (r HoldReport) String() string {
	return fmt.Sprintf("%d established connections held, %d broken, %d stalls, longest silence %s",
		len(r.Connections), len(r.Breaks), len(r.Stalls), r.Silence.Round(time.Millisecond))
}

// Holder keeps connections established until it is stopped.
type Holder struct {
	config  HoldConfig
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	held    []*connection

	mu     sync.Mutex // guards what follows, and last, silence and broken of each connection
	breaks []Break
	stalls []Stall // those that have ended
	ended  time.Time
}

type connection struct {
	Held
	conn    net.Conn
	reader  *bufio.Reader
	last    time.Time // when data was last received
	silence time.Duration
	broken  bool
}

// Hold establishes all connections, or none, and monitors them. The caller stops the Holder, or ends ctx. Both close
// the connections.
func Hold(ctx context.Context, config HoldConfig) (*Holder, error) {
	if config.Dial == nil {
		config.Dial = new(net.Dialer).DialContext
	}
	if config.Stall <= 0 {
		config.Stall = DefaultStall
	}
	if config.Timeout <= 0 {
		config.Timeout = DefaultHoldTimeout
	}
	ctx, cancel := context.WithCancel(ctx)
	h := &Holder{config: config, ctx: ctx, cancel: cancel, held: make([]*connection, config.Count)}
	if err := h.establish(); err != nil {
		cancel()
		return nil, fmt.Errorf("hold %d connections to %s: %w", config.Count, config.Address, err)
	}
	now := time.Now()
	for _, c := range h.held {
		c.last = now
		h.running.Go(func() { h.watch(c) })
		if config.Echo > 0 {
			h.running.Go(func() { h.sendLines(c) })
		}
	}
	return h, nil
}

func (h *Holder) establish() error {
	var all sync.WaitGroup
	slots := make(chan struct{}, maxOpening)
	failures := make([]error, h.config.Count)
	for i := range h.held {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			h.held[i], failures[i] = h.open()
		})
	}
	all.Wait()
	for _, err := range failures {
		if err == nil {
			continue
		}
		for _, c := range h.held {
			if c != nil {
				c.conn.Close()
			}
		}
		return err // the others are similar
	}
	return nil
}

func (h *Holder) open() (*connection, error) {
	ctx, cancel := context.WithTimeout(h.ctx, h.config.Timeout)
	defer cancel()
	conn, err := h.config.Dial(ctx, "tcp", h.config.Address)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	r := bufio.NewReaderSize(conn, 512)
	line, err := r.ReadSlice('\n')
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("greeting: %w", err)
	}
	answer, _, err := app.ParseAnswer(line)
	if err != nil {
		conn.Close()
		return nil, err
	}
	conn.SetDeadline(time.Time{})
	held := Held{Node: answer.Node, Pod: answer.Pod, Local: conn.LocalAddr().String(), Remote: conn.RemoteAddr().String()}
	return &connection{Held: held, conn: conn, reader: r}, nil
}

// watch reads until the connection breaks or the Holder ends. The read deadline only limits how long a Read blocks.
func (h *Holder) watch(c *connection) {
	defer c.conn.Close()
	closing := context.AfterFunc(h.ctx, func() { c.conn.Close() })
	defer closing()
	buffer := make([]byte, 512)
	for {
		c.conn.SetReadDeadline(time.Now().Add(h.config.Stall))
		n, err := c.reader.Read(buffer)
		if h.ctx.Err() != nil {
			return
		}
		h.mu.Lock()
		if n > 0 {
			h.received(c)
		}
		broken := err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
		if broken {
			h.recordBreak(c, err)
		}
		h.mu.Unlock()
		if broken {
			return
		}
	}
}

// sendLines sends lines to be echoed. It ignores errors, because watch also notices them, at the latest as silence.
func (h *Holder) sendLines(c *connection) {
	tick := time.NewTicker(h.config.Echo)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-h.ctx.Done():
			return
		case <-tick.C:
		}
		c.conn.SetWriteDeadline(time.Now().Add(h.config.Stall))
		if _, err := fmt.Fprintf(c.conn, "%d\n", n); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}

func (h *Holder) received(c *connection) {
	now := time.Now()
	silence := now.Sub(c.last)
	c.silence = max(c.silence, silence)
	if silence >= h.config.Stall {
		h.stalls = append(h.stalls, Stall{Held: c.Held, From: c.last, To: now})
	}
	c.last = now
}

func (h *Holder) recordBreak(c *connection, err error) {
	now := time.Now()
	silence := now.Sub(c.last)
	c.silence, c.broken = max(c.silence, silence), true
	if silence >= h.config.Stall {
		h.stalls = append(h.stalls, Stall{Held: c.Held, From: c.last})
	}
	h.breaks = append(h.breaks, Break{Held: c.Held, At: now, Err: err})
}

// Wait waits until each connection has received data that was sent from now on, or has broken.
func (h *Holder) Wait(ctx context.Context) error {
	since := time.Now().Add(h.config.Echo) // earlier data can be on its way
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		h.mu.Lock()
		silent := slices.DeleteFunc(slices.Clone(h.held), func(c *connection) bool { return c.broken || c.last.After(since) })
		h.mu.Unlock()
		if len(silent) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d of %d connections to %s receive nothing, one of them from %s: %w", len(silent), len(h.held), h.config.Address, silent[0].Node, ctx.Err())
		case <-tick.C:
		}
	}
}

// Stop closes every connection, which does not count as a break, and returns the report. It may be called again.
func (h *Holder) Stop() HoldReport {
	h.mu.Lock()
	if h.ended.IsZero() {
		h.ended = time.Now()
	}
	h.mu.Unlock()
	h.cancel()
	h.running.Wait()
	return h.Report()
}

// Report returns what the Holder has recorded so far.
func (h *Holder) Report() HoldReport {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.ended
	if now.IsZero() {
		now = time.Now()
	}
	r := HoldReport{Breaks: slices.Clone(h.breaks), Stalls: slices.Clone(h.stalls)}
	for _, c := range h.held {
		r.Connections = append(r.Connections, c.Held)
		r.Silence = max(r.Silence, c.silence)
		if c.broken {
			continue
		}
		silence := now.Sub(c.last)
		r.Silence = max(r.Silence, silence)
		if silence >= h.config.Stall {
			r.Stalls = append(r.Stalls, Stall{Held: c.Held, From: c.last})
		}
	}
	slices.SortStableFunc(r.Stalls, func(a, b Stall) int { return a.From.Compare(b.From) })
	return r
}

// WithoutKeepAlive returns a DialFunc whose TCP connections send nothing by themselves.
func WithoutKeepAlive(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if tcp, is := conn.(*net.TCPConn); is {
			_ = tcp.SetKeepAlive(false) // it fails only if the connection is closed
		}
		return conn, err
	}
}
