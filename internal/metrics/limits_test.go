package metrics

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"

	"heraldlb.io/herald/internal/cmdline"
)

var (
	ownHost    = netip.MustParseAddr("192.0.2.11")
	scrapeHost = netip.MustParseAddr("192.0.2.12")
)

func hostAt(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}) }

// port is a listener in memory on ownHost, with a Server behind it.
type port struct {
	t        *testing.T
	incoming chan net.Conn
}

func newPort(t *testing.T, auth string, api Reviewer) *port {
	s := Server{Options: cmdline.Metrics{Auth: auth}, Registry: NewRegistry(), Reviewer: api, Logger: log.NewNopLogger()}
	h, err := s.handler()
	if err != nil {
		t.Fatal(err)
	}
	p, srv := &port{t, make(chan net.Conn)}, &http.Server{Handler: h}
	go func() { _ = Serve(srv, p) }()
	t.Cleanup(func() {
		srv.Close()
		time.Sleep(time.Minute) // until all turns are over
	})
	return p
}

func (p *port) Addr() net.Addr { return tcpAddr(ownHost) }

func (p *port) Accept() (net.Conn, error) {
	if conn, open := <-p.incoming; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p *port) Close() error {
	close(p.incoming)
	return nil
}

func tcpAddr(host netip.Addr) net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(host, 7481))
}

type incoming struct {
	net.Conn
	from netip.Addr
}

func (c incoming) LocalAddr() net.Addr  { return tcpAddr(ownHost) }
func (c incoming) RemoteAddr() net.Addr { return tcpAddr(c.from) }

// send opens a connection, and returns when the server has read as much of a text as it wants.
func (p *port) send(from netip.Addr, text string) net.Conn {
	client, server := net.Pipe()
	p.t.Cleanup(func() { client.Close() })
	p.incoming <- incoming{server, from}
	go func() { _, _ = io.WriteString(client, text) }()
	synctest.Wait()
	return client
}

// flood sends a text from each of several hosts, and reads no answer. It returns how many connections stay open.
func (p *port) flood(hosts int, text string) (open int) {
	var all []net.Conn
	for i := range hosts {
		all = append(all, p.send(hostAt(i), text))
	}
	for _, conn := range all {
		if conn.SetDeadline(time.Time{}) == nil {
			open++
		}
	}
	return open
}

func (p *port) wantOK(what string, conn net.Conn) {
	p.t.Helper()
	if answer, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || answer.StatusCode != http.StatusOK {
		p.t.Errorf("%s: %v, %v", what, answer, err)
	}
}

func request(path, token string) string {
	return fmt.Sprintf("GET %s HTTP/1.1\r\nHost: n1\r\nAuthorization: Bearer %s\r\n\r\n", path, token)
}

func TestClientsHaveATotalLimitAndLockNobodyOut(t *testing.T) {
	const header = 30 << 10
	for _, c := range []struct {
		name, text string
		most       int
	}{
		{"silent clients", "", maxConnections},
		{"unfinished headers", "GET /healthz HTTP/1.1\r\nX: " + strings.Repeat("x", header), maxRequestBytes / header},
		{"clients that do not read the metrics", request("/metrics", ""), maxScrapes},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t, "none", nil)
			kubelet := p.send(ownHost, request("/healthz", ""))
			if open := p.flood(2*c.most, c.text); open > c.most || open < c.most-1 {
				t.Errorf("%s: %d connections stay open, want %d", c.name, open, c.most)
			}
			p.wantOK(c.name+": a probe that began before", kubelet)
			p.wantOK(c.name+": Prometheus", p.send(scrapeHost, request("/metrics", "")))
		})
	}
}

// counting is a Reviewer that answers at once, and knows one token.
type counting struct{ asked atomic.Int64 }

func (c *counting) Review(_ context.Context, token, _ string) (string, bool, error) {
	if c.asked.Add(1); token == "good" {
		return "reader", true, nil
	}
	return "", false, nil
}

func TestGuessedTokensFloodNoAPIServerAndLockNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &counting{}
		p := newPort(t, "token", api)
		var prometheus net.Conn
		for i := range 1000 { // in 5 s
			if p.send(hostAt(0), request("/metrics", fmt.Sprint("guess", i))); i == 200 {
				prometheus = p.send(scrapeHost, request("/metrics", "good"))
			}
			time.Sleep(5 * time.Millisecond)
		}
		if asked := api.asked.Load(); asked > 5*20+maxReviews {
			t.Errorf("the API server was asked %d times in 5 s", asked)
		}
		p.wantOK("Prometheus", prometheus)
	})
}
