package metrics

import (
	"context"
	"net"
	"net/http"
	"time"

	"heraldlb.io/herald/internal/clients"
)

// This file limits what clients can cost the process. Any host can reach the port of a speaker, and any pod that of a controller.

const (
	// maxConnections is the limit for clients on other hosts, and again for those on this one, such as the kubelet.
	maxConnections = 128
	// maxHeader has room for any token.
	maxHeader = 32 << 10
	// maxRequestBytes is the size of all requests that are not complete yet.
	maxRequestBytes = 1 << 20
	// maxScrapes is how many clients can read the metrics at once. Each holds a copy until it has read it.
	maxScrapes = 8
)

// Serve serves HTTP within the limits until the server is closed. It uses TLS if the server has a configuration for it.
func Serve(srv *http.Server, l net.Listener) error {
	srv.MaxHeaderBytes = maxHeader
	srv.ReadHeaderTimeout = 5 * time.Second
	srv.Protocols = new(http.Protocols)
	srv.Protocols.SetHTTP1(true) // with HTTP/2, one connection has hundreds of requests
	srv.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, conn)
	}
	l = &listener{
		Listener: l,
		local:    clients.Budget{Places: maxConnections, Bytes: maxRequestBytes},
		remote:   clients.Budget{Places: maxConnections, Bytes: maxRequestBytes},
	}
	if srv.TLSConfig != nil {
		return srv.ServeTLS(l, "", "")
	}
	return srv.Serve(l)
}

// connKey is the key of a request's connection in its context.
type connKey struct{}

// listener has a budget of its own for clients on this host, so that no other host can fail a speaker's probes.
type listener struct {
	net.Listener
	local, remote clients.Budget
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if clients.Host(conn.RemoteAddr().String()) == clients.Host(conn.LocalAddr().String()) {
		return l.local.Admit(conn), nil
	}
	return l.remote.Admit(conn), nil
}

// limitScrapes passes at most maxScrapes requests to next at once.
func limitScrapes(next http.Handler) http.Handler {
	budget, turns := &clients.Budget{Places: maxScrapes}, make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		waiting, cancel := context.WithCancel(r.Context())
		defer cancel()
		share := budget.Join(clients.Host(r.RemoteAddr), func() {
			cancel()
			if conn, ok := r.Context().Value(connKey{}).(net.Conn); ok {
				go conn.Close() // with TLS, this waits for a client that does not read
			}
		})
		defer share.Leave()
		select {
		case turns <- struct{}{}: // a displaced request keeps its copy until it has noticed that
			defer func() { <-turns }()
			next.ServeHTTP(w, r)
		case <-waiting.Done():
		}
	})
}
