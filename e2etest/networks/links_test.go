package networks

import (
	"context"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/long"
)

// failure is a fault of links.
type failure struct {
	name    string
	target  string // what is cut or blocked; NODE is replaced with the node with the most addresses
	carrier bool   // whether the interfaces keep their carrier, because the switch drops all frames instead
	moves   bool   // whether the node's addresses move
	dark    bool   // whether clients cannot reach any node
}

var failures = []failure{
	{"a node's management link is blocked", "NODE/mgmt0", true, true, false},
	{"a node's management link is cut", "NODE/mgmt0", false, true, false},
	{"a node's client link is blocked", "NODE/eth0", true, true, false},
	{"a node's client link is cut", "NODE/eth0", false, true, false},
	{"both links of a node are blocked", "NODE", true, true, false},
	{"both links of a node are cut", "NODE", false, true, false},
	{"the switch of the management network forwards nothing", lab.Management, true, false, false},
	{"the switch of the management network loses its power", lab.Management, false, false, false},
	{"the clients' switch forwards nothing", lab.LAN, true, false, true},
	{"the clients' switch loses its power", lab.LAN, false, false, true},
}

// breakable is something with links.
type breakable interface {
	Cut(ctx context.Context, target string) error
	Block(ctx context.Context, target string) error
	Heal(ctx context.Context, target string) error
}

// happens causes the failure for a while, ends it, and checks the owners of the addresses. It calls connect as soon as
// the client must be able to reach an address continuously.
func (f failure) happens(v *view, links breakable, node string, connect func()) {
	v.Helper()
	target := strings.ReplaceAll(f.target, "NODE", node)
	fail := links.Cut
	if f.carrier {
		fail = links.Block
	}
	if !f.dark {
		connect()
	}
	w := v.watch().waitForReplies()
	if err := fail(v.Context(), target); err != nil {
		v.Fatal(err)
	}
	<-time.After(*lasts)
	switch {
	case f.moves:
		w.check(leaves(node))
	case f.dark:
		w.survey.Stop()
		connect()
	default:
		w.check(stays)
	}
	w = v.watch()
	if err := links.Heal(v.Context(), target); err != nil {
		v.Fatal(err)
	}
	v.waitForRing()
	<-time.After(*lasts)
	if f.moves {
		w.check(staysDespite(node))
	} else {
		w.check(stays)
	}
}

func TestLinksAndSwitchesFail(t *testing.T) {
	t.Parallel()
	for _, f := range failures {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			s := startScene(t, setting{})
			f.happens(s.view, s.Hosts, s.busiestNode(), func() {})
		})
	}
}

// The ring needs up to 0.3 s to give a node up, and a question for an address 0.5 s more. Other load only adds time, so the best of
// some attempts counts.
func TestDeadOwnerIsReplacedWithoutAQuestionForItsAddresses(t *testing.T) {
	long.Only(t)
	const most = 550 * time.Millisecond
	s := startScene(t, setting{})
	var gaps []time.Duration
	for range 5 {
		node := s.busiestNode()
		w := s.watch().waitForReplies()
		if err := s.Cut(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		w.waitUntilGone(node)
		var longest time.Duration
		w.check(func(at seen) string {
			longest = max(longest, at.Silence.Length())
			return leaves(node)(at)
		})
		if gaps = append(gaps, longest); longest <= most {
			return
		}
		if err := s.Heal(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		s.waitForRing()
		<-time.After(*lasts)
		s.findOwners()
	}
	t.Errorf("nobody replied for an address for %v, want at most %v", gaps, most)
}
