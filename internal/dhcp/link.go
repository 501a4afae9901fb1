package dhcp

import (
	"context"
	"crypto/rand"
	"iter"
	"net/netip"
	"sync"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"heraldlb.io/herald/internal/network"
)

// Conn sends and receives Ethernet frames on one interface.
type Conn interface {
	// Receive waits for a frame to the clients' port. It is valid until the next call.
	Receive() ([]byte, error)
	Send(frame []byte) error
	// MAC returns the MAC address of the interface, and Gateway its default router or the zero Addr.
	MAC() network.MAC
	Gateway() netip.Addr
	// Close ends Receive.
	Close() error
}

// links are the interfaces on which exchanges run. The filter of a socket costs each packet of the node some time, so
// there is only one for an interface, and none between renewals.
type links struct {
	dial func(name string) (Conn, error)

	mu   sync.Mutex
	open map[string]*link
}

// link passes the replies on an interface to their transactions.
type link struct {
	Conn
	name    string
	users   int // guarded by links.mu
	reading sync.WaitGroup

	mu           sync.Mutex
	transactions map[dhcpv4.TransactionID]*transaction
}

// use returns the link of an interface. The caller must pass it to done.
func (all *links) use(name string) (*link, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.open[name]
	if l == nil {
		c, err := all.dial(name)
		if err != nil {
			return nil, err
		}
		l = &link{Conn: c, name: name, transactions: map[dhcpv4.TransactionID]*transaction{}}
		all.open[name] = l
		l.reading.Go(func() {
			l.read()
			all.remove(l) // if the socket has failed, the next attempt opens another one
		})
	}
	l.users++
	return l, nil
}

func (all *links) remove(l *link) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open[l.name] == l {
		delete(all.open, l.name)
	}
}

// done closes a link if nobody else uses it.
func (all *links) done(l *link) {
	all.mu.Lock()
	l.users--
	last := l.users == 0
	if last && all.open[l.name] == l {
		delete(all.open, l.name)
	}
	all.mu.Unlock()
	if last {
		l.Close()
		l.reading.Wait()
	}
}

// read passes on replies until the socket fails or is closed.
func (l *link) read() {
	for {
		frame, err := l.Receive()
		if err != nil {
			return
		}
		r := parseReply(frame)
		if r == nil {
			continue
		}
		l.mu.Lock()
		if t := l.transactions[r.id]; t != nil {
			select {
			case t.replies <- r:
			default: // a flood
			}
		}
		l.mu.Unlock()
	}
}

// transaction sends messages with one transaction ID, and receives their replies.
type transaction struct {
	link    *link
	id      dhcpv4.TransactionID
	began   time.Time
	replies chan *reply

	deadline time.Time // of the current exchange
	err      error     // of the last message that was sent
}

// unread is how many replies wait for a transaction.
const unread = 16

// begin starts a transaction. The caller must end it.
func (l *link) begin() *transaction {
	t := &transaction{link: l, began: time.Now(), replies: make(chan *reply, unread)}
	rand.Read(t.id[:]) // it cannot fail
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transactions[t.id] = t
	return t
}

func (t *transaction) end() {
	t.link.mu.Lock()
	defer t.link.mu.Unlock()
	delete(t.link.transactions, t.id)
}

var (
	broadcast    = netip.AddrFrom4([4]byte{255, 255, 255, 255})
	broadcastMAC = network.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
)

// send sends a message to all servers.
func (t *transaction) send(m *dhcpv4.DHCPv4) { t.sendTo(m, broadcast, broadcastMAC) }

func (t *transaction) sendTo(m *dhcpv4.DHCPv4, server netip.Addr, via network.MAC) {
	m.TransactionID, m.NumSeconds = t.id, uint16(time.Since(t.began).Seconds())
	var frame []byte
	if frame, t.err = frameOf(m, t.link.MAC(), via, server); t.err == nil {
		t.err = t.link.Send(frame)
	}
}

// exchange calls send at the times of a schedule, with the number of earlier calls. It returns the replies until the
// schedule ends or ctx is done.
func (t *transaction) exchange(ctx context.Context, times schedule, send func(n int)) iter.Seq[*reply] {
	return func(yield func(*reply) bool) {
		began := time.Now()
		t.deadline = began.Add(times[len(times)-1])
		for sent := 0; ctx.Err() == nil && time.Now().Before(t.deadline); {
			next := min(time.Until(began.Add(times[sent])), time.Until(t.deadline))
			if next <= 0 && sent < len(times)-1 {
				send(sent)
				sent++
				continue
			}
			select {
			case <-ctx.Done():
			case <-time.After(next):
			case r := <-t.replies:
				if !yield(r) {
					return
				}
			}
		}
	}
}

// endWithin shortens the current exchange.
func (t *transaction) endWithin(d time.Duration) {
	if soon := time.Now().Add(d); soon.Before(t.deadline) {
		t.deadline = soon
	}
}
