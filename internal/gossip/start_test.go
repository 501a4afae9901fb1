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

	"heraldlb.io/herald/e2etest/virtual"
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

// unattendedNames returns the names of the nodes that a member takes for unattended.
func unattendedNames(m *member) (names []string) {
	_, nodes := m.Nodes()
	for _, n := range nodes {
		names = append(names, n.Node)
	}
	return names
}

func TestFirstSpeakerRecallsTheNodesThatStillAnswer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		var reads atomic.Int32
		withReports := func(c *Config) {
			c.LastReports = func(context.Context) map[string]Health {
				reads.Add(1)
				h := Health{Interfaces: eth0}
				return map[string]Health{"first": h, "slow": h, "dead": h, "deleted": h}
			}
		}
		slow, dead, unreported := n.start("slow", nil), n.start("dead", nil), n.start("unreported", nil)
		slow.kill()
		unreported.kill()
		dead.crash()
		first := n.start("first", withReports)
		all := []Peer{first.peer, slow.peer, dead.peer, unreported.peer}
		first.Want(all)
		ready(t, first)
		if got := unattendedNames(first); !slices.Equal(got, []string{"slow"}) {
			t.Errorf("when the first member is ready, the unattended nodes are %v, want slow", got)
		}
		first.SetHealth(Health{Interfaces: eth0})

		second := n.start("second", withReports)
		second.Want(all)
		ready(t, second)
		if got := unattendedNames(second); !slices.Equal(got, []string{"slow"}) || reads.Load() != 1 {
			t.Errorf("the second member knows of %v after %d readings of the reports, want slow after one", got, reads.Load())
		}

		back := n.startAt("slow", slow.peer.Addr, nil)
		back.Want(all)
		back.SetHealth(Health{Interfaces: eth0})
		until(t, first, "the speaker is back", func([]Member) bool { return len(unattendedNames(first)) == 0 })
	})
}

func TestFirstSpeakerDoesNotWaitLongForTheLastReports(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		other := n.start("n2", nil)
		other.kill()
		first := n.start("n1", func(c *Config) {
			c.LastReports = func(ctx context.Context) map[string]Health {
				<-ctx.Done()
				return nil
			}
		})
		began := time.Now()
		first.Want([]Peer{other.peer})
		ready(t, first)
		if took := time.Since(began); took > coldStart+2*recallTimeout {
			t.Errorf("it is ready after %v", took)
		}
	})
}
