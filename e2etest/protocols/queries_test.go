package protocols

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"heraldlb.io/herald/e2etest/lab"
)

// queryTimeout is how long a client waits for an answer before its query counts as lost. No query is repeated.
const queryTimeout = 2 * time.Second

func (c *cluster) dnsServer() netip.AddrPort {
	return netip.AddrPortFrom(dns.address(c.network), uint16(dns.port))
}

// sendQuery sends a query for small.test, and returns its ID.
func sendQuery(conn net.Conn) (id uint16, err error) {
	id = uint16(rand.Uint32())
	question := dnsmessage.Question{Name: dnsmessage.MustNewName("small.test."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
	query, err := (&dnsmessage.Message{Header: dnsmessage.Header{ID: id}, Questions: []dnsmessage.Question{question}}).Pack()
	if err == nil {
		_, err = conn.Write(query)
	}
	return id, err
}

// readAnswer returns an error unless the answer to a query comes in time.
func readAnswer(conn net.Conn, id uint16) error {
	conn.SetReadDeadline(time.Now().Add(queryTimeout))
	datagram := make([]byte, 512)
	n, err := conn.Read(datagram)
	if err != nil {
		return err
	}
	var answer dnsmessage.Message
	if err := answer.Unpack(datagram[:n]); err != nil {
		return err
	}
	if answer.ID != id || len(answer.Answers) != 1 {
		return fmt.Errorf("query %d has the answer %v", id, answer.GoString())
	}
	return nil
}

// queryRate returns how many queries are answered per second, in a turn of some milliseconds. Each query has a source port of its own,
// so it is a new flow for the nodes. Turns use different ports, and their numbers go up to 200.
func (c *cluster) queryRate(turn int) (float64, error) {
	const queries, atOnce = 256, 64
	firstPort := 2000 + turn*queries
	began := time.Now()
	err := c.Lab.InNet(lab.Client, func() error {
		for port := firstPort; port < firstPort+queries; port += atOnce {
			if err := queryFromPorts(c.dnsServer(), port, atOnce); err != nil {
				return err
			}
		}
		return nil
	})
	return queries / time.Since(began).Seconds(), err
}

// queryFromPorts sends a query from each of n ports, and then reads the answers.
func queryFromPorts(server netip.AddrPort, first, n int) error {
	ids := map[net.Conn]uint16{}
	for port := first; port < first+n; port++ {
		conn, err := net.DialUDP("udp4", &net.UDPAddr{Port: port}, net.UDPAddrFromAddrPort(server))
		if err != nil {
			return err
		}
		defer conn.Close()
		if ids[conn], err = sendQuery(conn); err != nil {
			return err
		}
	}
	for conn, id := range ids {
		if err := readAnswer(conn, id); err != nil {
			return err
		}
	}
	return nil
}

// resolvers are clients on the LAN and behind the router that send up to 1,000 queries per second in all.
type resolvers struct {
	*cluster
	stop       func() // returns when each query has been answered or is lost
	sent, lost atomic.Int64
}

// startResolvers starts clients. Most use a new port for each query. Some keep theirs, so that their flows look like sessions.
func (c *cluster) startResolvers() *resolvers {
	const clients, keepingPorts = 20, 4
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(c.Context())
	r := &resolvers{cluster: c, stop: func() { cancel(); running.Wait() }}
	for i := range clients {
		running.Go(func() {
			for ctx.Err() == nil {
				r.useOnePort(ctx, c.clients[i%len(c.clients)], i < keepingPorts)
			}
		})
	}
	return r
}

// useOnePort sends a query from a new port. If the client keeps it, more queries follow until one is lost.
func (r *resolvers) useOnePort(ctx context.Context, host string, keep bool) {
	const interval = 20 * time.Millisecond
	conn, err := r.Lab.Dialer(host)(context.WithoutCancel(ctx), "udp", r.dnsServer().String())
	if err != nil {
		r.Error(err)
		<-ctx.Done()
		return
	}
	defer conn.Close()
	for ctx.Err() == nil {
		r.sent.Add(1)
		if err = exchange(conn); err != nil {
			r.lost.Add(1)
			r.Logf("at %s: %v", time.Now().Format(timeOfDay), err)
		}
		time.Sleep(interval)
		if err != nil || !keep {
			return
		}
	}
}

func exchange(conn net.Conn) error {
	id, err := sendQuery(conn)
	if err != nil {
		return err
	}
	return readAnswer(conn, id)
}
