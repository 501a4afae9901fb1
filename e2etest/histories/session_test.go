package histories

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
)

// How long a UDP session may send nothing. conntrack forgets it after 30 s, or after 120 s if it has lasted for two seconds.
const (
	youngTimeout   = 25 * time.Second
	lastingTimeout = 110 * time.Second
	youngAge       = 3 * time.Second
)

// beginSession is begin for a UDP session. A flow with a single datagram is no session, so it has two exchanges.
func (c *connection) beginSession(ctx context.Context) (app.Answer, error) {
	c.send()
	err := c.conn.SetDeadline(time.Now().Add(connectTimeout))
	first, _, readErr := c.readDatagram()
	if err := errors.Join(err, readErr, c.conn.SetDeadline(time.Time{})); err != nil {
		return first, err
	}
	go c.receiveDatagrams(first)
	if got := c.outcome(ctx); got != plan.Alive {
		return first, fmt.Errorf("the UDP session is %v at its second datagram", got)
	}
	return first, nil
}

// readDatagram returns the next answer, and the number that it echoes.
func (c *connection) readDatagram() (app.Answer, int64, error) {
	buffer := make([]byte, 512)
	n, err := c.conn.Read(buffer)
	if err != nil {
		return app.Answer{}, 0, err
	}
	answer, echo, err := app.ParseAnswer(buffer[:n])
	number, numberErr := strconv.ParseInt(strings.TrimSpace(string(echo)), 10, 64)
	if err != nil || numberErr != nil {
		return answer, 0, fmt.Errorf("%w: %q", errCorrupted, buffer[:n])
	}
	return answer, number, nil
}

// receiveDatagrams is receive for a UDP session. It ends when another pod answers, or the pod sees another source. The session
// outlives lost datagrams and ICMP errors.
func (c *connection) receiveDatagrams(first app.Answer) {
	defer close(c.ended)
	for c.err == nil {
		switch answer, number, err := c.readDatagram(); {
		case errors.Is(err, net.ErrClosed), errors.Is(err, errCorrupted):
			c.err = err
		case err == nil:
			if c.err = sameClient(first, answer); c.err == nil {
				c.received.Store(max(number, c.received.Load()))
				c.lastLine.Store(new(time.Now()))
			}
		}
	}
}

// sameClient returns an error unless two answers are from the same pod, which has seen the same source.
func sameClient(first, now app.Answer) error {
	if now.Pod == first.Pod && now.ClientAddress == first.ClientAddress {
		return nil
	}
	return fmt.Errorf("it reached the pod on %s from %s, and now that on %s from %s",
		first.Node, first.ClientAddress, now.Node, now.ClientAddress)
}

// hasExpired reports whether c is a UDP session that has sent nothing for so long that its node may have forgotten it.
func (c *connection) hasExpired() bool {
	c.sending.Lock()
	defer c.sending.Unlock()
	timeout := youngTimeout
	if c.lastSent.Sub(c.opened) > youngAge {
		timeout = lastingTimeout
	}
	return c.UDP && time.Since(c.lastSent) > timeout
}
