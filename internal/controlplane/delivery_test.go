package controlplane

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/nftables"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/agent"
)

// unsteered is a kernel that does not distribute connections. Each node serves those that it receives.
type unsteered struct{ agent.Kernel }

func (unsteered) Apply(steering.Table) error              { return errors.New("not in this test") }
func (unsteered) Returns() bool                           { return true }
func (unsteered) Return(steering.Table) ([]string, error) { return nil, nil }
func (unsteered) Flushed() bool                           { return false }
func (unsteered) Steers() bool                            { return true }
func (unsteered) Inherits() bool                          { return false }

func TestConnectionsReachAReadyAPIServer(t *testing.T) {
	n := newNetwork(t)
	var code atomic.Int32
	code.Store(http.StatusInternalServerError)
	health := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(code.Load())) }))
	defer health.Close()
	key := filepath.Join(t.TempDir(), "key")
	n.check(os.WriteFile(key, []byte("key"), 0o600))
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		o := Options{Addresses: virtual, Nodes: []string{"192.0.2.11"}, GossipPort: 7948, KeyFiles: []string{key}, Health: health.URL}
		ended <- Run(ctx, o, unsteered{}, log.NewNopLogger(), prometheus.NewRegistry(), func(func() error) {})
	}()

	n.serves("the API server is not ready", "first", n.client.In)
	n.serves("the API server is not ready", "second", here)
	n.serves("the API server is not ready", "second", n.pod.In)
	code.Store(http.StatusOK)
	n.serves("the API server is ready", "first", here)
	n.serves("the API server is ready", "first", n.pod.In)
	var established []net.Conn
	for _, a := range virtual {
		c, _, err := connect(n.client.In, a)
		n.check(err)
		defer c.Close()
		established = append(established, c)
	}
	conn, err := nftables.New()
	n.check(err)
	conn.FlushRuleset()
	n.check(conn.Flush())
	n.serves("the firewall has been reloaded", "first", n.client.In)
	n.serves("the firewall has been reloaded", "first", here)
	end()
	n.check(<-ended)
	for _, host := range []on{n.client.In, n.pod.In, here} {
		n.serves("the program has ended", "second", host)
	}
	for _, c := range established {
		n.check(c.SetDeadline(time.Now().Add(patience)))
		_, err := io.WriteString(c, "x")
		n.check(err)
		if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
			t.Errorf("an established connection broke when the program ended: %v", err)
		}
	}
}
