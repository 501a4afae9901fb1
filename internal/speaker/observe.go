package speaker

import (
	"context"
	"net/netip"
	"time"

	"github.com/go-kit/log"

	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/layer2"
)

// Speakers that only observe elect owners among themselves, and report in their own objects what they would announce. They do nothing else,
// because they use the drivers of this file.

// silentLayer2 reads the interfaces, and sends nothing.
type silentLayer2 struct{ Layer2 }

func (silentLayer2) Set(map[netip.Addr]layer2.Scope)          {}
func (silentLayer2) Quiesce()                                 {}
func (silentLayer2) Ask([]layer2.Question)                    {}
func (silentLayer2) Watch(map[layer2.Neighbor]layer2.Suspect) {}
func (silentLayer2) FollowRouters(bool)                       {}
func (silentLayer2) Answers() map[netip.Addr]layer2.Answer    { return nil }

type silentBGP struct {
	sessions []bgp.Session
	since    time.Time
}

func (s *silentBGP) Set(peers []bgp.Peer, _ map[netip.Prefix][]bgp.Route) {
	s.sessions = nil
	for _, p := range peers {
		s.sessions = append(s.sessions, bgp.Session{Peer: p.Name, Address: p.Address, State: bgp.Disabled, Since: s.since, Families: p.Families,
			OnNode: p.OnNode, LastError: "not attempted: the speaker runs with --observe"})
	}
}

func (s *silentBGP) Change(map[netip.Prefix][]bgp.Route)                 {}
func (s *silentBGP) Sessions() []bgp.Session                             { return s.sessions }
func (s *silentBGP) Changed() <-chan struct{}                            { return nil }
func (s *silentBGP) Leave(context.Context, bgp.Departure, time.Duration) {}

type silentEvents struct{}

func (silentEvents) Record(kube.Event) {}

// observe makes the loop only report what it would do.
func (l *Loop) observe() {
	l.observes = true
	l.announcer = silentLayer2{l.announcer}
	l.owner.Harmless = true
	l.events = silentEvents{}
	l.logger = log.With(l.logger, "observes", true)
	l.SpeakBGP(&silentBGP{since: time.Now()}, 0)
}
