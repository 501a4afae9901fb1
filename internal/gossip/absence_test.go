package gossip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
)

// reportHealth passes a member's metadata to the ring, as memberlist does.
func reportHealth(r *Ring, node string, h Health) { reportMeta(r, node, meta{Health: h}) }

func reportMeta(r *Ring, node string, m meta) {
	r.membership.NotifyUpdate(&memberlist.Node{Name: node, Addr: net.IPv4(192, 0, 2, 12), Port: 7947, Meta: m.encode(512)})
}

func memberLeaves(r *Ring, node string) {
	r.membership.NotifyLeave(&memberlist.Node{Name: node, Addr: net.IPv4(192, 0, 2, 12), Port: 7947})
}

// The steps of a story are applied to one ring in order, in simulated time.
func TestAbsence(t *testing.T) {
	const grace = 10 * time.Second
	eth1 := []Interface{{Name: "eth1", NDP: true, Subnets: []netip.Prefix{netip.MustParsePrefix("2001:db8::/64")}}}
	type step struct {
		name string
		do   func(r *Ring)
		want string // "away", "alive" or "gone", interfaces, and "unattended" with the previous interfaces
	}
	after := func(d time.Duration) func(*Ring) { return func(*Ring) { time.Sleep(d); synctest.Wait() } }
	report := func(h Health) func(*Ring) { return func(r *Ring) { reportHealth(r, "n2", h) } }
	leave := func(r *Ring) { memberLeaves(r, "n2"); synctest.Wait() }
	starting := func(r *Ring) { reportMeta(r, "n2", meta{starting: true}) }
	var nodeDown atomic.Bool // n2's node
	die := func(r *Ring) { nodeDown.Store(true); leave(r) }
	offer, restarting := Health{Interfaces: eth0}, Health{Restarting: true, Interfaces: eth0}
	for name, story := range map[string][]step{
		"a member whose node dies is gone": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"its node dies", die, "gone"},
		},
		"a member that restarts is away until it reports interfaces": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"it leaves", leave, "away eth0"},
			{"almost too long", after(grace - time.Millisecond), "away eth0"},
			{"it joins without interfaces", report(Health{}), "away eth0"},
			{"it reports another interface", report(Health{Interfaces: eth1}), "alive eth1"},
			{"the grace would be over", after(grace), "alive eth1"},
			{"its node dies this time", die, "gone"},
		},
		"a member that does not return in time leaves an unattended node": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"it leaves", leave, "away eth0"},
			{"too long", after(grace), "gone, unattended eth0"},
			{"much longer", after(time.Hour), "gone, unattended eth0"},
			{"it is starting", starting, "alive, unattended eth0"},
			{"it returns late", report(offer), "alive eth0"},
		},
		"an unattended node may die": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"it leaves", leave, "away eth0"},
			{"too long", after(grace), "gone, unattended eth0"},
			{"its node dies", func(*Ring) { nodeDown.Store(true) }, "gone, unattended eth0"},
			{"a second", after(time.Second), "gone"},
		},
		"a member that returns without interfaces loses its addresses after the grace": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"it leaves", leave, "away eth0"},
			{"it joins", report(Health{}), "away eth0"},
			{"too long", after(grace), "alive, unattended eth0"},
		},
		"a member that reports a restart but does not stop loses its addresses after the grace": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"too long", after(grace), "alive, unattended eth0"},
			{"it leaves", leave, "gone, unattended eth0"},
		},
		"a member that drains during an absence ends it": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"it joins and drains", report(Health{Draining: true, Interfaces: eth0}), "alive eth0"},
			{"it leaves", leave, "gone, unattended eth0"},
		},
		"repeated restarts have one grace together": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"it leaves", leave, "away eth0"},
			{"half the time", after(grace / 2), "away eth0"},
			{"it joins", report(Health{}), "away eth0"},
			{"it restarts before it has reported interfaces", report(Health{Restarting: true}), "away eth0"},
			{"it leaves again", leave, "away eth0"},
			{"the other half", after(grace / 2), "gone, unattended eth0"},
		},
		"a restart after a return has its own grace": {
			{"it reports that it restarts", report(restarting), "away eth0"},
			{"half the time", after(grace / 2), "away eth0"},
			{"it returns", report(offer), "alive eth0"},
			{"it restarts again", report(restarting), "away eth0"},
			{"more than the rest of the first", after(grace - time.Millisecond), "away eth0"},
			{"all of its own", after(time.Millisecond), "alive, unattended eth0"},
		},
		"a member that crashes is away while its node answers": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it stops", leave, "away eth0"},
			{"almost too long", after(grace - time.Millisecond), "away eth0"},
			{"it is starting", starting, "away eth0"},
			{"it reports an interface again", report(offer), "alive eth0"},
		},
		"repeated crashes have one grace together": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it stops", leave, "away eth0"},
			{"half the time", after(grace / 2), "away eth0"},
			{"it is starting", starting, "away eth0"},
			{"it crashes again", leave, "away eth0"},
			{"the other half", after(grace / 2), "gone, unattended eth0"},
			{"it returns late", report(offer), "alive eth0"},
		},
		"a member whose node dies during an absence is gone soon": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it stops", leave, "away eth0"},
			{"its node dies", func(*Ring) { nodeDown.Store(true) }, "away eth0"},
			{"a second", after(time.Second), "gone"},
		},
		"a member that restarts before anybody notices is away": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it is starting", starting, "away eth0"},
			{"it crashes again", leave, "away eth0"},
			{"it reports an interface again", report(offer), "alive eth0"},
		},
		"a member without interfaces is not away": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it has none", report(Health{}), "alive"},
			{"it stops", leave, "gone"},
		},
		"a drained member that stops is not away": {
			{"it reports an interface", report(offer), "alive eth0"},
			{"it drains", report(Health{Draining: true, Interfaces: eth0}), "alive eth0"},
			{"it stops", leave, "gone, unattended eth0"},
		},
		"a drained member whose node dies is gone": {
			{"it drains", report(Health{Draining: true, Interfaces: eth0}), "alive eth0"},
			{"its node dies", die, "gone"},
		},
		"a member that had no interfaces is not away": {
			{"it reports that it restarts", report(Health{Restarting: true}), "alive"},
			{"it leaves", leave, "gone"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodeDown.Store(false)
				up := func(time.Duration, ...netip.AddrPort) bool { return !nodeDown.Load() }
				r := New(Config{Node: "n1", RestartGrace: grace, Answers: up}, log.NewNopLogger(), prometheus.NewRegistry())
				defer r.absences.endAll()
				last := "gone"
				for _, s := range story {
					select {
					case <-r.Changed():
					default:
					}
					s.do(r)
					got := "gone"
					members, unattended := r.Nodes()
					for _, m := range members {
						got = map[bool]string{true: "away", false: "alive"}[m.Away]
						for _, i := range m.Health.Interfaces {
							got += " " + i.Name
						}
					}
					for _, m := range unattended {
						got += ", unattended"
						for _, i := range m.Health.Interfaces {
							got += " " + i.Name
						}
					}
					if got != s.want {
						t.Fatalf("%s: it is %q, want %q", s.name, got, s.want)
					}
					select {
					case <-r.Changed():
					default:
						if got != last {
							t.Errorf("%s: it is %q, but Changed has no value", s.name, got)
						}
					}
					last = got
				}
			})
		})
	}
}

// reportAbsence passes a report of another member to the ring: this instance of node is away.
func reportAbsence(r *Ring, node string, instance uint32, left time.Duration) {
	m := record{Member: Member{Node: node, Addr: netip.MustParseAddrPort("192.0.2.12:7947"), Health: Health{Interfaces: eth0}}, instance: instance}
	r.handleMessage(message(section{sectionAbsence, writeAbsence(m, left)}))
}

// The reports of other members can be older than what a member knows itself.
func TestReportedAbsence(t *testing.T) {
	const grace, probeTime = 10 * time.Second, 50 * time.Millisecond
	type step struct {
		name string
		do   func(r *Ring)
		want string // "away", "alive" or "gone"
	}
	var nodeDown atomic.Bool // n2's node
	report := func(instance uint32) func(*Ring) {
		return func(r *Ring) { reportAbsence(r, "n2", instance, grace); time.Sleep(2 * probeTime) }
	}
	returns := func(instance uint32) func(*Ring) {
		return func(r *Ring) { reportMeta(r, "n2", meta{Health: Health{Interfaces: eth0}, instance: instance}) }
	}
	reportUnattended := func(r *Ring) { reportAbsence(r, "n2", 1, 0); time.Sleep(2 * probeTime) }
	dies := func(r *Ring) { nodeDown.Store(true); memberLeaves(r, "n2"); time.Sleep(2 * probeTime) }
	joinsCutOff := func(r *Ring) { nodeDown.Store(true); r.setReady(errors.New("joining")) }
	answersLate := func(*Ring) { time.Sleep(time.Second); nodeDown.Store(false); time.Sleep(2 * probeTime) } // ARP is repeated
	after := func(d time.Duration) func(*Ring) { return func(*Ring) { time.Sleep(d) } }
	for name, story := range map[string][]step{
		"a report after a partition begins an absence": {
			{"it reports an interface", returns(1), "alive"},
			{"it is cut off", dies, "gone"},
			{"the partition heals", func(*Ring) { nodeDown.Store(false) }, "gone"},
			{"others report it", report(1), "away"},
			{"others report it again", report(1), "away"},
			{"too long", after(grace), "gone, unattended"},
			{"others report it late", report(1), "gone, unattended"},
		},
		"the absence ends after the reported time": {
			{"others report it", func(r *Ring) { reportAbsence(r, "n2", 1, grace/2); time.Sleep(grace/2 - time.Millisecond) }, "away"},
			{"the time is over", after(time.Millisecond), "gone, unattended"},
		},
		"a report of an unattended node counts unless the node is dead or its speaker alive": {
			{"others report it", reportUnattended, "gone, unattended"},
			{"its speaker returns", returns(2), "alive"},
			{"an old report arrives", reportUnattended, "alive"},
			{"its node dies", dies, "gone"},
			{"an old report arrives", reportUnattended, "gone"},
			{"the probe ends", after(linkSettles), "gone"},
		},
		"a report of an unattended node counts if it arrives before this member reaches the node again": {
			{"it reports an interface", returns(1), "alive"},
			{"it is cut off", dies, "gone"},
			{"others report it", reportUnattended, "gone"},
			{"its node answers a second later", answersLate, "gone, unattended"},
		},
		"a joining member keeps an unattended node that it does not reach at once": {
			{"this member joins, and reaches no node yet", joinsCutOff, "gone"},
			{"others report it", reportUnattended, "gone, unattended"},
			{"its node answers a second later", answersLate, "gone, unattended"},
			{"the probe would have ended", after(linkSettles), "gone, unattended"},
		},
		"a joining member drops an unattended node that it never reaches": {
			{"this member joins, and reaches no node yet", joinsCutOff, "gone"},
			{"others report it", reportUnattended, "gone, unattended"},
			{"the probe ends", after(linkSettles), "gone"},
		},
		"the absence ends after the restart grace": {
			{"others report it", func(r *Ring) { reportAbsence(r, "n2", 1, time.Hour); time.Sleep(grace - time.Millisecond) }, "away"},
			{"the time is over", after(time.Millisecond), "gone, unattended"},
		},
		"a report about a dead node is ignored": {
			{"it reports an interface", returns(1), "alive"},
			{"its node dies", dies, "gone"},
			{"an old report arrives", report(1), "gone"},
		},
		"a report about an available member is ignored": {
			{"it reports an interface", returns(2), "alive"},
			{"an old report arrives", report(1), "alive"},
		},
		"a report does not undo the warning of a shutdown": {
			{"it restarts", func(r *Ring) {
				reportMeta(r, "n2", meta{Health: Health{Interfaces: eth0, Restarting: true}, instance: 1})
			}, "away"},
			{"it shuts down", func(r *Ring) {
				reportMeta(r, "n2", meta{Health: Health{Interfaces: eth0, Draining: true}, instance: 1})
			}, "alive"},
			{"an old report arrives", report(1), "alive"},
		},
		"a report is ignored if the member returns while its node is probed": {
			{"others report it, and it reports an interface", func(r *Ring) { reportAbsence(r, "n2", 1, grace); returns(2)(r); time.Sleep(2 * probeTime) }, "alive"},
		},
		"a report about a member that starts begins an absence": {
			{"it starts", func(r *Ring) { reportMeta(r, "n2", meta{starting: true, instance: 2}) }, "alive"},
			{"others report it", report(1), "away"},
			{"it reports an interface", returns(2), "alive"},
		},
		"an absence that has ended does not begin again": {
			{"others report it", report(1), "away"},
			{"it returns", returns(2), "alive"},
			{"its node dies", dies, "gone"},
			{"its node starts without a speaker", func(*Ring) { nodeDown.Store(false) }, "gone"},
			{"an old report about the first instance arrives", report(1), "gone"},
			{"others report the second instance", report(2), "away"},
		},
		"a report of an earlier version, without an instance, is ignored": {
			{"others report it", report(0), "gone"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodeDown.Store(false)
				probe := func(within time.Duration, _ ...netip.AddrPort) bool {
					for range within / probeTime {
						if time.Sleep(probeTime); !nodeDown.Load() {
							return true
						}
					}
					return false
				}
				r := New(Config{Node: "n1", RestartGrace: grace, Answers: probe}, log.NewNopLogger(), prometheus.NewRegistry())
				r.Want([]Peer{{Node: "n2"}})
				r.setReady(nil)
				defer time.Sleep(linkSettles) // until the last probe has ended
				defer r.absences.endAll()
				for _, s := range story {
					s.do(r)
					synctest.Wait()
					got := "gone"
					members, unattended := r.Nodes()
					for _, m := range members {
						got = map[bool]string{true: "away", false: "alive"}[m.Away]
					}
					if len(unattended) > 0 {
						got += ", unattended"
					}
					if got != s.want {
						t.Fatalf("%s: it is %s, want %s", s.name, got, s.want)
					}
				}
			})
		})
	}
}

func TestMemberIsNotAwayToItself(t *testing.T) {
	r := New(Config{Node: "n1"}, log.NewNopLogger(), prometheus.NewRegistry())
	h := Health{Restarting: true, Interfaces: eth0}
	r.SetHealth(h)
	reportHealth(r, "n1", h)
	ms := r.Members()
	if len(ms) != 1 || ms[0].Away || !ms[0].Health.Equal(h) {
		t.Errorf("it sees itself as %+v", ms)
	}
}

func TestDefaultRestartGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Config{Node: "n1", Answers: always}, log.NewNopLogger(), prometheus.NewRegistry())
		defer r.absences.endAll()
		reportHealth(r, "n2", Health{Restarting: true, Interfaces: eth0})
		memberLeaves(r, "n2")
		time.Sleep(DefaultRestartGrace - time.Millisecond)
		synctest.Wait()
		if ms := r.Members(); len(ms) != 1 || !ms[0].Away || !strings.HasPrefix(ms[0].Addr.String(), "192.0.2.12") {
			t.Errorf("shortly before the end of the grace: %+v", ms)
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if ms := r.Members(); len(ms) != 0 {
			t.Errorf("afterwards: %+v", ms)
		}
	})
}

// always replaces probe.Answers for nodes that are all up.
func always(time.Duration, ...netip.AddrPort) bool { return true }

func TestAbsenceEndsWhenTheNodeDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gone atomic.Bool
		answers := func(time.Duration, ...netip.AddrPort) bool { return !gone.Load() }
		r := New(Config{Node: "n1", Answers: answers}, log.NewNopLogger(), prometheus.NewRegistry())
		defer r.absences.endAll()
		reportHealth(r, "n2", Health{Restarting: true, Interfaces: eth0})
		memberLeaves(r, "n2")
		time.Sleep(10*time.Second + monitorInterval/2)
		gone.Store(true)
		time.Sleep((monitorMisses - 1) * monitorInterval)
		synctest.Wait()
		if ms := r.Members(); len(ms) != 1 || !ms[0].Away {
			t.Errorf("before the last probe: %+v", ms)
		}
		time.Sleep(monitorInterval)
		synctest.Wait()
		if ms := r.Members(); len(ms) != 0 {
			t.Errorf("afterwards: %+v", ms)
		}
	})
}

// The speaker of n3 stops answering. If this node is cut off, the absent n2 must not count toward its majority either.
func TestMembersAreSuspectedUntilTheirNodesAnswer(t *testing.T) {
	for isCutOff, want := range map[bool]string{false: "[]", true: "[n2 n3]"} {
		synctest.Test(t, func(t *testing.T) {
			answers := func(within time.Duration, _ ...netip.AddrPort) bool {
				if isCutOff {
					time.Sleep(within)
				}
				return !isCutOff
			}
			r := New(Config{Node: "n1", Answers: answers}, log.NewNopLogger(), prometheus.NewRegistry())
			defer time.Sleep(time.Second) // for the probes to end
			defer r.absences.endAll()
			reportHealth(r, "n2", Health{Restarting: true, Interfaces: eth0})
			memberLeaves(r, "n2")
			health := meta{Health: Health{Interfaces: eth0}, instance: 1}.encode(512)
			r.membership.NotifyJoin(&memberlist.Node{Name: "n3", Addr: net.IPv4(192, 0, 2, 13), Port: 7947, DMax: speaksHeartbeats, Meta: health})
			r.membership.handleSuspicion("n3")
			synctest.Wait()
			if got := fmt.Sprint(r.Suspected()); got != want {
				t.Errorf("cut off: %t. It suspects %s, want %s", isCutOff, got, want)
			}
		})
	}
}

// A busy member is late, answers, and then its node dies.
func TestProbeOfAnEarlierSuspicionDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodeDown atomic.Bool
		up := func(time.Duration, ...netip.AddrPort) bool { return !nodeDown.Load() }
		r := New(Config{Node: "n1", Answers: up}, log.NewNopLogger(), prometheus.NewRegistry())
		defer r.absences.endAll()
		health := meta{Health: Health{Interfaces: eth0}, instance: 1}.encode(512)
		r.membership.NotifyJoin(&memberlist.Node{Name: "n2", Addr: net.IPv4(192, 0, 2, 12), Port: 7947, DMax: speaksHeartbeats, Meta: health})
		r.membership.handleSuspicion("n2")
		synctest.Wait()
		r.handleMessage(message(heartbeat{node: "n2", instance: 1, count: 1}.section()))

		nodeDown.Store(true)
		r.mu.Lock()
		r.membership.lose("n2")
		r.mu.Unlock()
		synctest.Wait()
		if ms := r.Members(); len(ms) != 0 {
			t.Errorf("the member keeps its addresses: %+v", ms)
		}
	})
}

// Each connection needs a place in the accept queue of a speaker that hangs, and entries in the tables of the network.
func TestOnlyMonitorsContactAnAbsentMember(t *testing.T) {
	const size, absent = 40, "n0"
	synctest.Test(t, func(t *testing.T) {
		var contacts, probes atomic.Int64
		contact := func(string, string) error { contacts.Add(1); return errors.New("its speaker hangs") }
		var nodeDown atomic.Bool
		probe := func(within time.Duration, _ ...netip.AddrPort) bool {
			probes.Add(1)
			if nodeDown.Load() {
				time.Sleep(within)
			}
			return !nodeDown.Load()
		}
		var rings []*Ring
		for i := range size {
			r := New(Config{Node: fmt.Sprintf("n%d", i+1), Answers: probe, contact: contact}, log.NewNopLogger(), prometheus.NewRegistry())
			r.setReady(nil)
			rings = append(rings, r)
		}
		defer func() {
			for _, r := range rings {
				r.absences.endAll()
			}
			time.Sleep(time.Second) // until the last probes have ended
		}()
		for _, r := range rings {
			for _, o := range rings {
				reportMeta(r, o.cfg.Node, o.self.meta())
			}
			reportMeta(r, absent, meta{Health: Health{Interfaces: eth0}, instance: 1, revision: 1})
			memberLeaves(r, absent)
		}
		// spend lets time pass and delivers the rings' messages.
		spend := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Millisecond) {
				for _, from := range rings {
					for b := from.outbox.takeSuspected(); b != nil; b = from.outbox.takeSuspected() {
						for _, to := range rings {
							if to != from {
								to.handleMessage(b)
							}
						}
					}
				}
			}
			synctest.Wait()
		}
		see := func() (n int) {
			for _, r := range rings {
				if slices.ContainsFunc(r.Members(), func(m Member) bool { return m.Node == absent && m.Away }) {
					n++
				}
			}
			return n
		}
		spend(time.Second)
		if got := contacts.Load(); got != monitors {
			t.Errorf("%d of %d members tried to connect to the speaker, want %d", got, size, monitors)
		}
		probes.Store(0)
		spend(10 * time.Second)
		if got, want := probes.Load(), int64(monitors*10*time.Second/monitorInterval); got > want || got < want/monitors || see() != size {
			t.Errorf("%d members probed the node %d times in 10 s, want %d; for %d it is away", size, got, want, see())
		}
		nodeDown.Store(true)
		spend(monitorInterval)
		if see() != size {
			t.Errorf("for %d members, one failed probe ended the absence", size-see())
		}
		spend(monitorMisses*monitorInterval + 10*time.Millisecond)
		if see() != 0 {
			t.Errorf("a second after the node died, it is still away for %d members", see())
		}
	})
}

// Members that are not ready contact all absent peers. Others contact only those that they monitor.
func TestFewMembersContactEachAbsentPeer(t *testing.T) {
	const size = 40
	var rings []*Ring
	var wanted []Peer
	for i := range size {
		rings = append(rings, New(Config{Node: fmt.Sprintf("n%d", i)}, log.NewNopLogger(), prometheus.NewRegistry()))
		wanted = append(wanted, Peer{Node: fmt.Sprintf("gone%d", i), Ready: i%2 == 0})
	}
	calls := map[string]int{}
	for _, r := range rings {
		r.Want(wanted)
		for _, o := range rings {
			reportMeta(r, o.cfg.Node, o.self.meta())
		}
		first := r.joiner.peersToJoin()
		if len(first) != size || slices.ContainsFunc(first[:size/2], func(p Peer) bool { return !p.Ready }) {
			t.Fatalf("a member that starts contacts %v", first)
		}
		r.setReady(nil)
		for _, p := range r.joiner.peersToJoin() {
			calls[p.Node]++
		}
	}
	for _, p := range wanted {
		if calls[p.Node] != monitors {
			t.Errorf("%d members contact %s, want %d", calls[p.Node], p.Node, monitors)
		}
	}
}
