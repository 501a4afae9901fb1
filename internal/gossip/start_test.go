package gossip

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
)

// counting returns a logger that counts the lines of a level.
func counting(of level.Value) (log.Logger, *atomic.Int32) {
	var lines atomic.Int32
	return log.LoggerFunc(func(line ...any) error {
		if slices.Contains(line, any(of)) {
			lines.Add(1)
		}
		return nil
	}), &lines
}

func TestSecretIsAnErrorIfItIsInvalidOrStaysMissing(t *testing.T) {
	for _, c := range []struct {
		name    string
		secret  func() ([]byte, error)
		atFirst int32 // errors that are logged at the start
	}{
		{"missing", func() ([]byte, error) { return nil, errors.New("not found") }, 0},
		{"too short", func() ([]byte, error) { return []byte("short"), nil }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			logger, logged := counting(level.ErrorValue())
			r := New(Config{Node: "n1", Secret: c.secret}, logger, prometheus.NewRegistry())
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go r.Run(ctx)
			time.Sleep(startPatience - openInterval/2)
			if n := logged.Load(); n != c.atFirst || r.Ready() == nil {
				t.Errorf("%s: %d errors at the start, want %d; Ready returns %v", c.name, n, c.atFirst, r.Ready())
			}
			time.Sleep(time.Hour)
			if n := logged.Load(); n != 1 {
				t.Errorf("%s: %d errors within an hour, want 1", c.name, n)
			}
		})
	}
}

func TestPeerWithoutSpeakerIsAWarningOnlyAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger, logged := counting(level.WarnValue())
		var r *Ring
		r = New(Config{Node: "n1", contact: func(node, _ string) error {
			r.joiner.handleDial(node, true)
			return errors.New("connection refused")
		}}, logger, prometheus.NewRegistry())
		r.setReady(errors.New("starting"))
		r.Want([]Peer{{Node: "n2", Addr: netip.MustParseAddrPort("127.0.8.2:7947")}})
		r.joiner.joinAbsent(t.Context())
		if n := logged.Load(); n != 0 {
			t.Errorf("%d warnings at the start", n)
		}
		time.Sleep(startPatience)
		r.joiner.joinAbsent(t.Context())
		r.joiner.joinAbsent(t.Context())
		if n := logged.Load(); n != 1 {
			t.Errorf("%d warnings after the start, want 1", n)
		}
	})
}
