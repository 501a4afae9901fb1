package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

func TestFailureIsDetectedWithMemberlist(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms)
		ms[2].crash()
		for _, m := range ms[:2] {
			if took := sees(t, m, "n1 n2"); took > 1500*time.Millisecond {
				t.Errorf("%s detected it after %v, usual are 0.3 s", m.peer.Node, took)
			}
		}
	})
}

// Memberlist, too, asks others about a member that it does not reach.
func TestMemberThatOneOtherReachesStaysInMemberlist(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.ring(3, func(c *Config) { c.Detection = DetectDefault })
		n.partition(ms[:1], ms[2:])
		time.Sleep(7 * time.Second) // each has probed both others, and suspected members had their time to object
		for _, m := range ms {
			if lost := testutil.ToFloat64(m.metrics.leaves); lost != 0 || len(m.Members()) != 3 {
				t.Errorf("%s has lost %v members, and sees %q", m.peer.Node, lost, names(m))
			}
		}
	})
}

// seesAway reports whether n3 is away and its interfaces are still known.
func seesAway(all []Member) bool {
	return slices.ContainsFunc(all, func(x Member) bool { return x.Node == "n3" && x.Away && len(x.Health.Interfaces) > 0 })
}

func TestKilledSpeakerIsAwayForOldAndNewMembers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms)
		ms[2].kill()
		for _, m := range ms[:2] {
			until(t, m, "it was killed", seesAway)
		}
		late := n.start("n4", nil)
		late.Want([]Peer{ms[0].peer, ms[1].peer, ms[2].peer})
		ready(t, late)
		if !seesAway(late.Members()) {
			t.Errorf("when it is ready, the new member sees %+v", late.Members())
		}
		n.partition([]*member{ms[2]}, nil) // now its node dies too
		for _, m := range []*member{ms[0], ms[1], late} {
			until(t, m, "its node died", func(all []Member) bool { return len(all) == 3 })
		}
	})
}

// A member that was considered dead by mistake returns before another node stands in for it.
func TestWronglySuspectedMemberIsNotAway(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		var a *member
		started := make(chan struct{})
		a = n.start("n1", func(c *Config) {
			c.Answers = func(time.Duration, ...netip.AddrPort) bool {
				<-started
				for a.joined("n2") { // until it is considered dead
					time.Sleep(time.Millisecond)
				}
				n.heal()
				return true
			}
		})
		close(started)
		b := n.start("n2", nil)
		for _, m := range []*member{a, b} {
			m.Want([]Peer{a.peer, b.peer})
		}
		reportInterfaces(t, []*member{a, b})
		n.partition([]*member{a}, []*member{b})
		deadline := time.After(patience)
		for testutil.ToFloat64(a.metrics.falseAlarms) == 0 {
			if all := a.Members(); len(all) != 2 || all[1].Away {
				t.Fatalf("during the check, n1 sees %+v", all)
			}
			select {
			case <-a.Changed():
			case <-time.After(time.Millisecond):
			case <-deadline:
				t.Fatal("no false alarm was counted")
			}
		}
		if all := a.Members(); len(all) != 2 || !isAvailable(all[1]) || testutil.ToFloat64(a.metrics.leaves) != 0 {
			t.Errorf("afterwards, n1 sees %+v and has lost %v members", all, testutil.ToFloat64(a.metrics.leaves))
		}
	})
}

func TestHangingMemberIsAway(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.start("n1", func(c *Config) { c.Answers = always })
		b := n.start("n2", nil)
		for _, m := range []*member{a, b} {
			m.Want([]Peer{a.peer, b.peer})
		}
		reportInterfaces(t, []*member{a, b})
		n.partition([]*member{a}, []*member{b})
		until(t, a, "it is silent", func(all []Member) bool { return len(all) == 2 && all[1].Away })
		if lost, alarms := testutil.ToFloat64(a.metrics.leaves), testutil.ToFloat64(a.metrics.falseAlarms); lost != 1 || alarms != 0 {
			t.Errorf("%v members lost and %v false alarms, want 1 and 0", lost, alarms)
		}
	})
}

// Neither side has seen what happened on the other one.
func TestAbsencesAreKnownAfterAPartition(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms)
		n.partition(ms[:1], ms[1:])
		sees(t, ms[0], "n1")
		sees(t, ms[1], "n2 n3")
		ms[2].kill()
		until(t, ms[1], "it was killed", seesAway)
		n.heal()
		until(t, ms[0], "the network is whole", func(all []Member) bool { return len(all) == 3 && isAvailable(all[1]) && seesAway(all) })
	})
}

// It returns with the same name and address before anybody has noticed.
func TestFastRestartIsAnAbsence(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms)
		ms[2].kill()
		back := n.startAt("n3", ms[2].peer.Addr, nil)
		back.Want([]Peer{ms[0].peer, ms[1].peer})
		ready(t, back)
		for _, m := range ms[:2] {
			until(t, m, "it has joined without interfaces", seesAway)
		}
		back.SetHealth(Health{Interfaces: eth0})
		for _, m := range ms[:2] {
			until(t, m, "it has reported its interfaces", func(all []Member) bool { return len(all) == 3 && isAvailable(all[2]) && !all[2].Away })
		}
	})
}

// Nobody knows the owners of the addresses. The first speaker that returns waits for the others, whose nodes are up.
func TestFirstSpeakerWaitsForOthersAfterAllWereKilled(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a, b := n.start("n1", nil), n.start("n2", nil)
		b.kill()
		a.Want([]Peer{b.peer})
		waits := func() bool { err := a.Ready(); return err != nil && strings.Contains(err.Error(), "speakers of n2") }
		until(t, a, "alone", func([]Member) bool { return waits() })
		back := n.startAt("n2", b.peer.Addr, nil)
		back.Want([]Peer{a.peer})
		ready(t, a)
		if got := names(a); got != "n1 n2" {
			t.Errorf("when it is ready, the first member sees %q", got)
		}
	})
}

func TestMemberCanLeaveAndReturnWithAnotherAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		ms[2].leave()
		for _, m := range ms[:2] {
			sees(t, m, "n1 n2")
		}
		// The node was created again with another address.
		back := n.start("n3", nil)
		back.Want([]Peer{ms[0].peer, back.peer})
		for _, m := range append(ms[:2], back) {
			sees(t, m, "n1 n2 n3")
		}
	})
}

// Its node was created again with the same name and another address.
func TestDeadMemberCanReturnWithAnotherAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms)
		ms[2].crash()
		for _, m := range ms[:2] {
			sees(t, m, "n1 n2")
		}
		back := n.start("n3", nil)
		all := []Peer{ms[0].peer, ms[1].peer, back.peer}
		for _, m := range append(ms[:2], back) {
			m.Want(all)
		}
		for _, m := range append(ms[:2], back) {
			sees(t, m, "n1 n2 n3")
		}
		until(t, ms[0], "it has its new address", func(all []Member) bool { return len(all) == 3 && all[2].Addr == back.peer.Addr })
	})
}

// Packets are measured as they are sent, with label, encryption and checksum. Names have the maximum length.
func TestPacketsFitIntoTheMinimumMTU(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const room = 1280 - 40 - 8 // RFC 8200 section 5, less the headers of IPv6 and UDP
		n := newNetwork(t)
		ms := n.ring(3, func(c *Config) { c.Label = strings.Repeat("l", MaxLabel) })
		var h Health
		for i := range 100 {
			h.Interfaces = append(h.Interfaces, vlan(i))
		}
		for _, m := range ms {
			m.SetHealth(h)
		}
		addrs := addresses(3000)
		for i, m := range ms {
			var claims []Claim
			for j, addr := range addrs[i*1000 : (i+1)*1000] {
				claims = append(claims, claimOf(addr, strings.Repeat("n", 1+j%maxName), 1))
			}
			m.Claim(claims)
		}
		for _, m := range ms {
			m.waitForEpoch(t, addrs, 1)
		}
		if got := n.largest.Load(); got > room || got < room/2 {
			t.Errorf("the largest packet has %d bytes, want at most %d and at least half of that", got, room)
		}
	})
}

func TestPartitionHeals(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		n.partition(ms[:1], ms[1:])
		sees(t, ms[0], "n1")
		sees(t, ms[1], "n2 n3")
		n.heal()
		for _, m := range ms {
			sees(t, m, "n1 n2 n3")
		}
	})
}

// The members have forgotten each other, as after a long partition. Only repeated attempts to join expected members
// connect them.
func TestAbsentMembersAreContactedUntilTheyJoin(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a, b := n.start("n1", nil), n.start("n2", nil)
		n.partition([]*member{a}, []*member{b})
		a.Want([]Peer{b.peer})
		ready(t, a) // unreachable peers do not prevent this
		b.Want(nil)
		ready(t, b)
		n.heal()
		sees(t, b, "n1 n2")
		sees(t, a, "n1 n2")
	})
}

// Two speakers start at the same time. One learns from the other that a third is alive, and has no reason left to join it.
// If it became ready without the claims, it would take addresses from their owner.
func TestMemberKnowsTheClaimsWhenItIsReady(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		slow := func(c *Config) { c.Detection = DetectWAN } // neither heartbeats nor a failure cause an exchange of states meanwhile
		owner, late := n.start("n1", slow), n.start("n2", slow)
		owner.Want([]Peer{})
		ready(t, owner)
		owner.Claim([]Claim{claimOf(vip, "n1", 1)})

		late.membership.NotifyUpdate(&memberlist.Node{Name: "n1", Addr: owner.peer.Addr.Addr().AsSlice(), Port: owner.peer.Addr.Port(),
			Meta: meta{Health: Health{Interfaces: eth0}}.encode(memberlist.MetaMaxSize)})
		late.Want([]Peer{owner.peer})
		ready(t, late)
		if got, want := late.TakeClaims(), []Claim{claimOf(vip, "n1", 1)}; !slices.Equal(got, want) {
			t.Errorf("when it is ready, the new member knows the claims %v, want %v", got, want)
		}
	})
}

// Peers can return by heartbeats and gossip, without an exchange of states. If the member became ready without their claims, it
// would answer for the addresses that they have taken over.
func TestMemberFetchesTheClaimsAfterAnOutage(t *testing.T) {
	var contacted []string
	r := New(Config{Node: "n1", contact: func(node, _ string) error {
		contacted = append(contacted, node)
		return nil
	}}, log.NewNopLogger(), prometheus.NewRegistry())
	r.Want([]Peer{{Node: "n2"}})
	r.setReady(nil)
	r.Recheck()
	reportMeta(r, "n2", meta{Health: Health{Interfaces: eth0}})
	r.joiner.joinAbsent(t.Context())
	if err := r.Ready(); err != nil || !slices.Equal(contacted, []string{"n2"}) {
		t.Errorf("it has exchanged states with %v, and its readiness is %v", contacted, err)
	}
}

func TestRecheckContactsAbsentPeersBeforeReady(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms)
		ms[0].Recheck()
		if err := ms[0].Ready(); err != nil {
			t.Fatalf("without absent peers, it is not ready: %v", err)
		}
		n.partition(ms[:1], ms[1:])
		sees(t, ms[0], "n1")
		if err := ms[0].Ready(); err != nil {
			t.Fatalf("alone, it is not ready: %v", err)
		}
		n.heal()
		ms[0].Recheck()
		// In between, the member is not ready or sees its peers.
		ready(t, ms[0])
		if got := names(ms[0]); got != "n1 n2 n3" {
			t.Errorf("ready again, it sees %q", got)
		}
	})
}

// n3 reaches n1 while n1's own connections, which it opened before its network returned, are still failing. If n1 were
// ready now, it would take the addresses of n2.
func TestRecheckContactsPeersAgainIfTheNetworkReturnsDuringARound(t *testing.T) {
	var r *Ring
	r = New(Config{Node: "n1", contact: func(string, string) error {
		reportMeta(r, "n3", r.self.meta())
		return errors.New("timeout")
	}}, log.NewNopLogger(), prometheus.NewRegistry())
	r.Want([]Peer{{Node: "n2"}, {Node: "n3"}})
	r.setReady(nil)
	r.Recheck()
	r.joiner.joinAbsent(t.Context())
	if r.Ready() == nil {
		t.Error("it is ready, although it has not contacted n2 since its network returned")
	}
	r.joiner.joinAbsent(t.Context())
	if err := r.Ready(); err != nil {
		t.Errorf("it is not ready after a whole round with a working network: %v", err)
	}
}

// The first connections fail although the network works again, or almost.
func TestRecheckToleratesFailedConnections(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		reportInterfaces(t, ms) // only such members are checked if a suspicion from the partition ends after it
		n.partition(ms[:1], ms[1:])
		sees(t, ms[0], "n1")
		ms[0].Recheck()
		failed := func() bool {
			ms[0].mu.Lock()
			defer ms[0].mu.Unlock()
			return ms[0].joiner.rounds > ms[0].joiner.readyRound // the first round is over
		}
		wait.AtMost(t, 5*time.Second, "it contacts its peers", failed)
		if ms[0].Ready() == nil {
			t.Error("it is ready without its peers after one round")
		}
		n.heal()
		ready(t, ms[0])
		if got := names(ms[0]); got != "n1 n2 n3" {
			t.Errorf("ready again, it sees %q", got)
		}
		// If the peers remain unreachable, the member becomes ready without them.
		n.partition(ms[:1], ms[1:])
		sees(t, ms[0], "n1")
		ms[0].Recheck()
		ready(t, ms[0])
		if got := names(ms[0]); got != "n1" {
			t.Errorf("ready again, it sees %q", got)
		}
	})
}

func TestMembersWithOtherKeysOrLabelsDoNotJoin(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(c *Config)
	}{
		{"with another key", func(c *Config) {
			c.Secret = func() ([]byte, error) { return []byte(strings.Repeat("another secret ", 3)), nil }
		}},
		{"with another label", func(c *Config) { c.Label = "other" }},
	} {
		virtual.Run(t, tc.name, func(t *testing.T) {
			n := newNetwork(t)
			a := n.start("n1", nil)
			b := n.start("n2", tc.change)
			peers := []Peer{a.peer, b.peer}
			a.Want(peers)
			b.Want(peers)
			// When they are ready, both have contacted each other.
			ready(t, a)
			ready(t, b)
			if names(a) != "n1" || names(b) != "n2" {
				t.Errorf("they see %q and %q", names(a), names(b))
			}
		})
	}
}

func TestHealthReachesAllMembers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		h := Health{Interfaces: []Interface{{Name: "eth0", ARP: true, Subnets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}}}
		reaches := func(want Health) {
			t.Helper()
			for _, m := range ms {
				until(t, m, "it knows the health of n1", func(all []Member) bool {
					return slices.ContainsFunc(all, func(x Member) bool { return x.Node == "n1" && x.Health.Equal(want) })
				})
			}
		}
		ms[0].SetHealth(h)
		reaches(h)
		h.Draining = true
		ms[0].SetHealth(h)
		reaches(h)
	})
}

// The interfaces need three packets, and the metadata has room for some of them. All members know all of them, also
// after changes.
func TestHealthWithManyInterfacesReachesAllMembers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		alike := func(when string, h Health) {
			t.Helper()
			ms[0].SetHealth(h)
			for _, m := range ms {
				until(t, m, when, func(all []Member) bool { return len(all) == 3 && all[0].Health.Equal(h) })
			}
		}
		var h Health
		for i := range 100 {
			h.Interfaces = append(h.Interfaces, vlan(i))
		}
		alike("it reports them", h)
		h.Interfaces = slices.Clone(h.Interfaces)
		h.Interfaces[99].Link = network.LinkSilent
		alike("the last one is silent", h)
		h.Interfaces = h.Interfaces[:99]
		alike("the last one is removed", h)
		late := n.start("n4", nil)
		late.Want([]Peer{ms[1].peer})
		until(t, late, "a new member joins", func(all []Member) bool { return len(all) == 4 && all[0].Health.Equal(h) })
	})
}

// eth0 is the interface of a healthy member.
var eth0 = []Interface{{Name: "eth0", MAC: network.MAC{2, 0, 0, 0, 1, 0x13}, ARP: true, Subnets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}}

func TestRestartingMemberIsAwayUntilItReportsInterfaces(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		others := func(what string, cond func(*member) bool) {
			t.Helper()
			for _, m := range ms[:2] {
				until(t, m, what, func([]Member) bool { return cond(m) })
			}
		}
		sees3 := func(away bool, h Health) func(*member) bool {
			return func(m *member) bool {
				return slices.ContainsFunc(m.Members(), func(x Member) bool { return x.Node == "n3" && x.Away == away && x.Health.Equal(h) })
			}
		}
		alive := func(m *member) bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			_, ok := m.members["n3"]
			return ok
		}
		dead := func(m *member) bool { return !alive(m) }

		offer := Health{Interfaces: eth0}
		ms[2].SetHealth(offer)
		others("it reports an interface", sees3(false, offer))
		ms[2].SetHealth(Health{Restarting: true, Interfaces: eth0})
		others("it reports that it restarts", sees3(true, offer))
		ms[2].leave()
		others("it left", dead)
		others("it left, and is away", sees3(true, offer))

		back := n.start("n3", nil)
		back.Want([]Peer{ms[0].peer, ms[1].peer, back.peer})
		ready(t, back)
		others("it is back", alive)
		others("it has returned without interfaces", sees3(true, offer))
		back.SetHealth(offer)
		others("it reports an interface again", sees3(false, offer))
	})
}

func TestRunWaitsForTheKey(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		key := filepath.Join(t.TempDir(), "key")
		r := New(Config{Node: "n1", Bind: netip.MustParseAddrPort("127.0.8.1:0"), Secret: SecretFile(key), Label: "test",
			Listen: new(memory).listen}, log.NewNopLogger(), prometheus.NewRegistry())
		r.Want(nil)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); r.Run(ctx) }()
		defer func() { stop(); <-done }()
		waitsFor := func(what string) {
			t.Helper()
			deadline := time.After(patience)
			for {
				if err := r.Ready(); fmt.Sprint(err) == what || err != nil && what != "<nil>" && strings.Contains(err.Error(), what) {
					return
				}
				select {
				case <-r.Changed():
				case <-deadline:
					t.Fatalf("Ready returns %v, want %s", r.Ready(), what)
				}
			}
		}
		waitsFor("no such file")
		if err := os.WriteFile(key, []byte("short"), 0o600); err != nil {
			t.Fatal(err)
		}
		waitsFor("has 5 bytes")
		if err := os.WriteFile(key, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		waitsFor("<nil>")
	})
}
