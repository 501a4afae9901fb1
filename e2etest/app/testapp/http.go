package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/coder/websocket"

	"heraldlb.io/herald/e2etest/app"
)

// streamInterval is the time between two lines of /stream, which shows stalls of a few hundred milliseconds.
const streamInterval = 100 * time.Millisecond

func (a *application) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", a.answer)
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok\n") })
	mux.HandleFunc("GET /readyz", a.readyz)
	mux.HandleFunc("POST /ready", a.setReady)
	mux.HandleFunc("GET /get", proxy)
	mux.HandleFunc("GET /stream", a.httpStream)
	mux.HandleFunc("GET /linger", a.linger)
	mux.HandleFunc("GET /ws", a.webSocket)
	mux.HandleFunc("GET /download", download)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			tunnel(w, r)
			return
		}
		w.Header().Set(app.NodeHeader, a.node)
		w.Header().Set(app.PodHeader, a.pod)
		mux.ServeHTTP(w, r)
	})
}

func (a *application) answer(w http.ResponseWriter, r *http.Request) {
	answer := app.Answer{Node: a.node, Pod: a.pod, ClientAddress: r.RemoteAddr, Protocol: r.Proto}
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		answer.ServerAddress = local.String()
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(answer.Line())
}

func (a *application) readyz(w http.ResponseWriter, _ *http.Request) {
	if !a.ready() {
		http.Error(w, "not ready", http.StatusServiceUnavailable)
		return
	}
	io.WriteString(w, "ok\n")
}

// setReady lets a test remove this pod from its Services and add it again. A terminating pod stays not ready.
func (a *application) setReady(w http.ResponseWriter, r *http.Request) {
	state, err := strconv.ParseBool(r.FormValue("state"))
	if err != nil {
		http.Error(w, "state must be true or false, as in POST /ready?state=false", http.StatusBadRequest)
		return
	}
	a.wanted.Store(state)
	a.publishReadiness()
	json.NewEncoder(w).Encode(map[string]bool{"ready": a.ready()})
}

// httpStream sends a chunk with a numbered line in every interval, until the client or the server ends.
func (a *application) httpStream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain")
	tick := time.NewTicker(streamInterval)
	defer tick.Stop()
	for n := 1; ; n++ {
		if _, err := fmt.Fprintf(w, "%d %s %s\n", n, a.node, a.pod); err != nil {
			return
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-tick.C:
		}
	}
}

// linger is a request that a terminating pod has to finish. It lasts until the client disconnects.
func (a *application) linger(w http.ResponseWriter, r *http.Request) {
	a.unfinished.RLock()
	defer a.unfinished.RUnlock()
	if http.NewResponseController(w).Flush() == nil {
		<-r.Context().Done()
	}
}

// webSocket echoes messages, of either kind, from any origin.
func (a *application) webSocket(w http.ResponseWriter, r *http.Request) {
	c, err := websocket.Accept(w, r, &websocket.AcceptOptions{InsecureSkipVerify: true})
	if err != nil {
		return // Accept has sent a response
	}
	defer c.CloseNow()
	for {
		kind, message, err := c.Read(r.Context())
		if err == nil {
			err = c.Write(r.Context(), kind, message)
		}
		if err != nil {
			if closed := (websocket.CloseError{}); !errors.As(err, &closed) {
				c.Close(websocket.StatusGoingAway, "the pod is going")
			}
			return
		}
	}
}

// download sends zeros until the client disconnects.
func download(w http.ResponseWriter, _ *http.Request) {
	block := make([]byte, 64<<10)
	for {
		if _, err := w.Write(block); err != nil {
			return
		}
	}
}

// tunnel opens a connection from this pod to the host of a CONNECT request (RFC 9110, section 9.3.6), and copies data in both directions. With the
// header Network: udp it sends a datagram for each segment that it receives.
func tunnel(w http.ResponseWriter, r *http.Request) {
	to, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(r.Context(), cmp.Or(r.Header.Get(app.NetworkHeader), "tcp"), r.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer to.Close()
	w.WriteHeader(http.StatusOK)
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	go func() {
		defer client.Close()
		io.Copy(client, to)
	}()
	io.Copy(to, client)
}

// proxy sends a request from this pod to the url in the query.
func proxy(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL.Query().Get("url"), nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer resp.Body.Close()
	w.WriteHeader(resp.StatusCode)
	io.Copy(w, resp.Body)
}
