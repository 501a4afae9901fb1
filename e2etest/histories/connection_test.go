package histories

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/probe"
)

// connectTimeout allows for one retransmitted SYN.
const connectTimeout = 2 * time.Second

// connection is an established TCP connection or a UDP session to the test application. It receives the numbers from 1 on, one
// in each line: the echoes of those that it sends, or the lines of the stream.
type connection struct {
	plan.Connection
	conn   net.Conn
	addr   netip.Addr // to which it was opened
	name   string     // client, source port and address
	pod    string     // the name of the pod of the Services that is one of its ends
	port   uint16     // the source port; 0 for a connection from a pod
	opened time.Time

	sending  sync.Mutex
	sent     int64
	lastSent time.Time
	received atomic.Int64
	lastLine atomic.Pointer[time.Time] // when it was received
	ended    chan struct{}
	err      error // why it has ended; set before ended is closed
}

// kind is the protocol of a connection, and what the client does with it.
type kind struct {
	network string // tcp or udp
	use     plan.Use
}

func tcp(use plan.Use) kind { return kind{"tcp", use} }
func udp(use plan.Use) kind { return kind{"udp", use} }

var errCorrupted = errors.New("wrong data")

// open opens a connection, and returns it with the application's greeting.
func open(ctx context.Context, dial probe.DialFunc, to netip.AddrPort, k kind) (*connection, app.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := dial(ctx, k.network, to.String())
	if err != nil {
		return nil, app.Answer{}, err
	}
	c := &connection{conn: conn, addr: to.Addr(), opened: time.Now(), ended: make(chan struct{})}
	c.Use, c.UDP = k.use, k.network == "udp"
	c.lastLine.Store(new(time.Now()))
	begin := c.begin
	if c.UDP {
		begin = c.beginSession
	}
	answer, err := begin(ctx)
	if err != nil {
		c.abort()
		return nil, answer, err
	}
	return c, answer, nil
}

// begin reads the greeting, and starts to receive.
func (c *connection) begin(ctx context.Context) (app.Answer, error) {
	lines := bufio.NewScanner(c.conn)
	answer, err := c.prepare(lines)
	if err != nil {
		return answer, err
	}
	go c.receive(lines)
	// The first lines acknowledge the FIN. Otherwise the client would repeat it, and no other node answers a stray FIN.
	if c.Use == plan.HalfClosed && c.outcome(ctx) != plan.Alive {
		return answer, errors.New("the stream does not begin")
	}
	return answer, nil
}

// prepare reads the greeting, and prepares the connection for its use.
func (c *connection) prepare(lines *bufio.Scanner) (app.Answer, error) {
	if err := c.conn.SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		return app.Answer{}, err
	}
	if !lines.Scan() {
		return app.Answer{}, fmt.Errorf("no greeting: %v", lines.Err())
	}
	answer, _, err := app.ParseAnswer(lines.Bytes())
	err = errors.Join(err, c.conn.SetDeadline(time.Time{}))
	switch socket, direct := c.conn.(*net.TCPConn); {
	case !direct:
	case c.Use == plan.HalfClosed: // keepalives are its only way to notice that the server is gone
		keepAlive := net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 127}
		err = errors.Join(err, socket.SetKeepAliveConfig(keepAlive), socket.CloseWrite())
	default:
		err = errors.Join(err, socket.SetKeepAlive(false))
	}
	return answer, err
}

func (c *connection) receive(lines *bufio.Scanner) {
	defer close(c.ended)
	for lines.Scan() {
		if want := strconv.FormatInt(c.received.Load()+1, 10); lines.Text() != want {
			c.err = fmt.Errorf("%w: %q instead of %s", errCorrupted, lines.Text(), want)
			return
		}
		c.received.Add(1)
		c.lastLine.Store(new(time.Now()))
	}
	c.err = lines.Err()
}

// send sends the next number, and returns it. It ignores errors, because receive notices them too.
func (c *connection) send() int64 {
	c.sending.Lock()
	defer c.sending.Unlock()
	c.sent++
	c.lastSent = time.Now()
	fmt.Fprintln(c.conn, c.sent)
	return c.sent
}

// outcome waits until the connection has carried new data or has ended. If ctx is done before, it hangs.
func (c *connection) outcome(ctx context.Context) plan.Outcome {
	want := c.received.Load() + 2 // the next line of the stream may have been sent before now
	if !c.Use.Streams() {
		want = c.send()
	}
	return c.waitForLine(ctx, want)
}

// waitForEnd is like outcome, but sends nothing.
func (c *connection) waitForEnd(ctx context.Context) plan.Outcome {
	return c.waitForLine(ctx, math.MaxInt64)
}

func (c *connection) waitForLine(ctx context.Context, want int64) plan.Outcome {
	var repeat <-chan time.Time
	if c.UDP { // the kernel does not repeat what is lost
		repeat = time.Tick(busyInterval)
	}
	for c.received.Load() < want {
		select {
		case <-repeat:
			c.send()
		case <-c.ended:
			if errors.Is(c.err, errCorrupted) {
				return plan.Corrupted
			}
			return plan.Reset
		case <-ctx.Done():
			return plan.Hangs
		case <-time.After(50 * time.Millisecond):
		}
	}
	return plan.Alive
}

// nextRetransmission returns when the connection repeats lost data at the latest, after an outage that has ended at some time. TCP
// doubles its pauses, so the last one can be as long as the outage was.
func (c *connection) nextRetransmission(outageEnded time.Time) time.Time {
	if c.UDP || c.Use != plan.Busy && !c.Use.Streams() && c.Use != plan.Outgoing {
		return outageEnded // it has nothing to repeat
	}
	return outageEnded.Add(outageEnded.Sub(*c.lastLine.Load()))
}

// closeInOrder closes the connection by FIN in both directions. Nodes remember it for two minutes.
func (c *connection) closeInOrder() {
	if socket, direct := c.conn.(*net.TCPConn); direct && socket.CloseWrite() == nil {
		select {
		case <-c.ended:
		case <-time.After(connectTimeout):
		}
	}
	c.abort()
}

// abort closes the connection by a reset, so that the client's kernel sends no more packets for it.
func (c *connection) abort() {
	if socket, direct := c.conn.(*net.TCPConn); direct {
		socket.SetLinger(0)
	}
	c.conn.Close()
}
