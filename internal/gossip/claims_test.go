package gossip

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/internal/election"
)

// vip is an address that n1 wins if n1 and n2 claim it with the same epoch.
var vip = netip.MustParseAddr("192.0.2.79")

func claimOf(addr netip.Addr, node string, epoch uint64) Claim {
	return Claim{Addr: addr, Node: node, Epoch: epoch, Checked: true}
}

func held(t *registers) string {
	var out []byte
	for _, c := range t.all() {
		out = fmt.Appendf(out, "%s:%s@%d ", c.Addr, c.Node, c.Epoch)
	}
	return string(out)
}

// The steps are applied to one table in order.
func TestHighestClaimWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newRegisters()
		mine := func(node string, epoch uint64) func() { return func() { table.claim(claimOf(vip, node, epoch)) } }
		theirs := func(node string, epoch uint64) func() { return func() { table.merge(claimOf(vip, node, epoch)) } }
		for _, step := range []struct {
			name        string
			do          func()
			held, taken string
		}{
			{"the first claim", theirs("n2", 3), "n2@3", "n2@3"},
			{"a repeated claim changes nothing", theirs("n2", 3), "n2@3", ""},
			{"a lower epoch loses", theirs("n1", 2), "n2@3", ""},
			{"with equal epochs, the rank decides", theirs("n1", 3), "n1@3", "n1@3"},
			{"the loser does not return", theirs("n2", 3), "n1@3", ""},
			{"an own claim is not returned by takeChanged", mine("n9", 4), "n9@4", ""},
			{"if an own claim loses, the winner is returned", mine("n9", 3), "n9@4", "n9@4"},
			{"a higher epoch wins", theirs("n3", 5), "n3@5", "n3@5"},
			{"it is forgotten", func() { table.forget([]netip.Addr{vip}) }, "", ""},
			{"a forgotten claim does not return", theirs("n3", 5), "", ""},
			{"a higher epoch does", theirs("n2", 6), "n2@6", "n2@6"},
			{"it is forgotten again", func() { table.forget([]netip.Addr{vip}) }, "", ""},
			{"an own claim gets a higher epoch than the forgotten one", mine("n1", 1), "n1@7", "n1@7"},
			{"a claim is forgotten before takeChanged returns it", func() { theirs("n2", 8)(); table.forget([]netip.Addr{vip}) }, "", ""},
			{"forgetTime passes", func() { time.Sleep(forgetTime + time.Second) }, "", ""},
			{"any epoch wins", theirs("n2", 1), "n2@1", "n2@1"},
		} {
			step.do()
			var taken string
			for _, c := range table.takeChanged() {
				taken += fmt.Sprintf("%s@%d", c.Node, c.Epoch)
			}
			want := ""
			if step.held != "" {
				want = vip.String() + ":" + step.held + " "
			}
			if got := held(table); got != want || taken != step.taken {
				t.Fatalf("%s: the table has %q and takeChanged returns %q, want %q and %q", step.name, got, taken, want, step.taken)
			}
		}
	})
}

func TestOrderOfClaimsDoesNotMatter(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var claims []Claim
		for range 60 {
			claims = append(claims, Claim{
				Checked: rng.IntN(2) == 0,
				Addr:    netip.AddrFrom4([4]byte{192, 0, 2, byte(rng.IntN(5))}),
				Node:    fmt.Sprintf("n%d", rng.IntN(4)),
				Epoch:   1 + rng.Uint64N(4),
			})
		}
		var first string
		for range 3 {
			rng.Shuffle(len(claims), func(i, j int) { claims[i], claims[j] = claims[j], claims[i] })
			table := newRegisters()
			for _, c := range slices.Concat(claims, claims[:10]) {
				table.merge(c)
			}
			if got := held(table); first == "" {
				first = got
			} else if got != first {
				t.Fatalf("seed %d: %q and %q", seed, first, got)
			}
		}
	}
}

func TestInvalidClaimsAreRejected(t *testing.T) {
	for name, c := range map[string]Claim{
		"no address":                 {Node: "n1", Epoch: 1},
		"an address with a zone":     claimOf(netip.MustParseAddr("fe80::1%eth0"), "n1", 1),
		"IPv4 written as IPv6":       claimOf(netip.MustParseAddr("::ffff:192.0.2.1"), "n1", 1),
		"the unspecified address":    claimOf(netip.IPv6Unspecified(), "n1", 1),
		"a multicast address":        claimOf(netip.MustParseAddr("224.0.0.1"), "n1", 1),
		"no node":                    claimOf(vip, "", 1),
		"a name too long":            claimOf(vip, string(make([]byte, maxName+1)), 1),
		"no epoch":                   claimOf(vip, "n1", 0),
		"an epoch above the maximum": claimOf(vip, "n1", election.MaxEpoch+1),
	} {
		table := newRegisters()
		if v, _ := table.merge(c); v != claimInvalid || table.claim(c) != claimInvalid || table.len() != 0 {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestNumberOfClaimsIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newRegisters()
		addr := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}) }
		for i := range MaxClaims {
			if v, _ := table.merge(claimOf(addr(i), "n1", 1)); v != claimTaken {
				t.Fatalf("claim %d: %v", i, v)
			}
		}
		if v, _ := table.merge(claimOf(addr(MaxClaims), "n1", 1)); v != claimExcess {
			t.Errorf("one more: %v", v)
		}
		if v, _ := table.merge(claimOf(addr(0), "n2", 2)); v != claimTaken {
			t.Errorf("a higher epoch for a known address: %v", v)
		}
		table.forget([]netip.Addr{addr(1)})
		for table.next(1000) != nil {
		}
		time.Sleep(forgetTime + time.Second)
		if v, _ := table.merge(claimOf(addr(MaxClaims), "n1", 1)); v != claimTaken {
			t.Errorf("one more after another was forgotten: %v", v)
		}
	})
}

func TestMessagesOfClaimsRespectTheLimit(t *testing.T) {
	long := string(slices.Repeat([]byte{'n'}, maxName))
	table := newRegisters()
	for i := range 500 {
		addr := netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)})
		if i%2 == 0 {
			addr = netip.AddrFrom16([16]byte{0x20, 1, 14: byte(i >> 8), 15: byte(i)})
		}
		table.claim(claimOf(addr, []string{"n1", long}[i/3%2], uint64(1+i)))
	}
	want := held(table)
	sent := 0
	other := newRegisters()
	for limit, b := 1100, table.next(40); b != nil; b = table.next(limit) {
		if len(b) > limit || sent == 0 && len(b) > 40 {
			t.Fatalf("a message of %d bytes", len(b))
		}
		all, err := sections(b)
		if err != nil || len(all) != 1 {
			t.Fatalf("%d sections, %v", len(all), err)
		}
		if err := readClaims(all[0].b, func(c Claim) { sent++; other.merge(c) }); err != nil {
			t.Fatal(err)
		}
	}
	if got := held(other); got != want {
		t.Error("not all claims were received")
	}
	if n := table.len(); sent != n {
		t.Errorf("%d claims were sent %d times, want once each", n, sent)
	}
}

// ringWith returns a ring that received a message while it was joining.
func ringWith(b []byte) *Ring {
	silent := func(time.Duration, ...netip.AddrPort) bool { return false }
	r := New(Config{Node: "n1", Answers: silent}, log.NewNopLogger(), prometheus.NewRegistry())
	r.Want([]Peer{{Node: "n2"}})
	r.handleMessage(b)
	return r
}

func TestRejectedMessagesAreCounted(t *testing.T) {
	one := claims(claimOf(vip, "n2", 1))
	away := section{sectionAbsence, writeAbsence(record{Member: Member{Node: "n2", Addr: netip.MustParseAddrPort("192.0.2.12:7947"), Health: Health{Interfaces: eth0}}}, time.Minute)}
	for _, tc := range []struct {
		name    string
		b       []byte
		reason  string // of the rejection, if any
		claims  int
		members int
	}{
		{"a claim", message(one), "", 1, 0},
		{"an absence", message(away), "", 0, 1},
		{"with a section of a later version", message(section{99, []byte("news")}, one, away), "", 1, 1},
		{"of an unknown version", append([]byte{messageVersion + 1}, message(one)[1:]...), "version", 0, 0},
		{"nothing", nil, "malformed", 0, 0},
		{"cut off in a header", message(one)[:4], "malformed", 0, 0},
		{"cut off in a section", message(one, away)[:40], "malformed", 0, 0},
		{"a claim cut off behind another", message(section{sectionClaims, append(one.b, one.b[:4]...)}), "malformed", 1, 0},
		{"an epoch that takes too many bytes", message(section{sectionClaims, append(one.b[:len(one.b)-1], 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1)}), "malformed", 0, 0},
		{"an epoch above the maximum beside a valid claim", message(claims(claimOf(vip, "n2", election.MaxEpoch+1), claimOf(vip, "n2", 2))), "claim_invalid", 1, 0},
		{"an absence without a name", message(section{sectionAbsence, make([]byte, 30)}), "malformed", 0, 0},
		{"an absence of an unexpected member", message(section{sectionAbsence, writeAbsence(record{Member: Member{Node: "n3", Addr: netip.MustParseAddrPort("192.0.2.13:7947"), Health: Health{Interfaces: eth0}}}, time.Minute)}), "", 0, 0},
		{"an absence without remaining time", message(section{sectionAbsence, writeAbsence(record{Member: Member{Node: "n2", Addr: netip.MustParseAddrPort("192.0.2.12:7947"), Health: Health{Interfaces: eth0}}}, 0)}), "", 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := ringWith(tc.b)
			defer r.absences.endAll()
			for _, reason := range []string{"version", "malformed", "claim_invalid", "claims_full"} {
				want := map[bool]float64{true: 1}[reason == tc.reason]
				if got := testutil.ToFloat64(r.metrics.rejected.WithLabelValues(reason)); got != want {
					t.Errorf("%s: %v rejected as %s, want %v", tc.name, got, reason, want)
				}
			}
			if got := r.claims.len(); got != tc.claims {
				t.Errorf("%s: %d claims, want %d", tc.name, got, tc.claims)
			}
			if got := r.Members(); len(got) != tc.members {
				t.Errorf("%s: members %+v, want %d", tc.name, got, tc.members)
			}
		})
	}
}

func claims(all ...Claim) section {
	var w claimWriter
	for _, c := range all {
		w.append(c, 1<<20)
	}
	return section{sectionClaims, w.b}
}

func FuzzMessage(f *testing.F) {
	away := section{sectionAbsence, writeAbsence(record{Member: Member{Node: "n2", Addr: netip.MustParseAddrPort("[2001:db8::12]:7947"), Health: Health{Interfaces: eth0}}}, time.Minute)}
	f.Add(message(away, claims(claimOf(vip, "n1", 1), claimOf(netip.MustParseAddr("2001:db8::1"), "n2", 300))))
	f.Add(message(section{99, []byte("of a later version")}, section{sectionSuspect, []byte("n2")}))
	known := record{Member: Member{Node: "n3", Health: Health{Interfaces: []Interface{vlan(1), vlan(2)}}}, instance: 1, revision: 2}
	f.Add(message(writeHealth(known, 2*maxHealth)...))
	f.Add(message(writeHealth(known, 80)...))
	f.Add(message(section{sectionMACs, writeMACs("n3", vlan(1).MACs())}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := ringWith(b)
		defer r.absences.endAll()
		other := ringWith(r.fullState())
		defer other.absences.endAll()
		if got, want := held(other.claims), held(r.claims); got != want {
			t.Errorf("%q became %q", want, got)
		}
		if got, want := other.claims.digest.Load(), r.claims.digest.Load(); got != want {
			t.Errorf("the same claims have digests %x and %x", want, got)
		}
		if got, want := len(other.Members()), len(r.Members()); got != want {
			t.Errorf("of %d absences, %d were decoded", want, got)
		}
		// Health messages count only for live members.
		reportMeta(r, "n3", meta{instance: 1, revision: 1})
		r.handleMessage(b)
		reportMeta(other, "n3", r.members["n3"].meta())
		if got, want := other.members["n3"].Health, r.members["n3"].Health; !got.Equal(want) && !other.members["n3"].incomplete() {
			t.Errorf("%+v became %+v", want, got)
		}
	})
}
