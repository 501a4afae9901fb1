package election

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"heraldlb.io/herald/e2etest/property"
)

// owners has the claimant of each address.
type owners map[netip.Addr]string

func nodes(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("node-%d", i+1))
	}
	return names
}

// steered returns a fit candidate whose addresses can move without breaking connections.
func steered(n string) Candidate {
	c := fit(n)
	c.Steers = true
	return c
}

// spreadOf returns a Spread of these addresses. All alive nodes may own them.
func spreadOf(claims owners, alive []string, candidate func(string) Candidate) *Spread {
	s := NewSpread()
	var cs []Candidate
	for _, n := range alive {
		cs = append(cs, candidate(n))
	}
	for addr, owner := range claims {
		s.Set(addr, Judge(cs, owner, false), "")
	}
	s.Share()
	return s
}

// settle makes every heir claim its addresses.
func settle(claims owners, alive []string) owners { return settleAs(claims, alive, fit) }

func settleAs(claims owners, alive []string, candidate func(string) Candidate) owners {
	s, out := spreadOf(claims, alive, candidate), maps.Clone(claims)
	for addr := range claims {
		if heir := s.Heir(addr); heir != "" {
			out[addr] = heir
		}
	}
	return out
}

func unclaimed(first string, n int) owners {
	out := owners{}
	for a := netip.MustParseAddr(first); n > 0; n-- {
		out[a] = ""
		a = a.Next()
	}
	return out
}

// unevenness returns the greatest number of addresses of a node, divided by the mean.
func unevenness(o owners, n int) float64 {
	counts := map[string]int{}
	most := 0
	for _, node := range o {
		counts[node]++
		most = max(most, counts[node])
	}
	return float64(most) * float64(n) / float64(len(o))
}

const bar = 1.25

func TestAddressesAreSpreadEvenly(t *testing.T) {
	for _, first := range []string{"192.0.2.0", "2001:db8:ffff:ffff:ffff:ffff:ff00:0"} {
		for _, addresses := range []int{100, 1000} {
			for _, n := range []int{3, 10, 50} {
				all := nodes(n)
				o := settle(unclaimed(first, addresses), all)
				atOnce := unevenness(o, n)
				// A node leaves: only its addresses move.
				gone := settle(o, all[1:])
				for addr, owner := range gone {
					if owner == all[0] || o[addr] != all[0] && owner != o[addr] {
						t.Fatalf("%s moved from %s to %s when %s left", addr, o[addr], owner, all[0])
					}
				}
				// It returns: no address moves.
				if back := settle(gone, all); !maps.Equal(back, gone) {
					t.Errorf("%s came back and addresses moved", all[0])
				}
				// Unless a move breaks no connection.
				shared := settleAs(gone, all, steered)
				if u := unevenness(shared, n); u > max(bar, 1+float64(n)/float64(addresses)) {
					t.Errorf("%s came back to %d nodes with %d addresses, and the most over the mean is %.2f", all[0], n, addresses, u)
				}
				if again := settleAs(shared, all, steered); !maps.Equal(again, shared) {
					t.Error("what is even moves on")
				}
				left := unevenness(gone, n-1)
				t.Logf("%d addresses on %d nodes: most over mean %.2f, when one has left %.2f", addresses, n, atOnce, left)
				if mean := float64(addresses) / float64(n-1); atOnce > bar || left > max(bar, 1+1/mean) {
					t.Errorf("%d addresses from %s on %d nodes: most over mean %.2f, when one has left %.2f; want at most %.2f", addresses, first, n, atOnce, left, bar)
				}
			}
		}
	}
}

func TestAddressesThatComeOneByOneAreSpreadEvenly(t *testing.T) {
	for _, n := range []int{3, 10, 50} {
		s, o := NewSpread(), owners{}
		var cs []Candidate
		for _, node := range nodes(n) {
			cs = append(cs, fit(node))
		}
		for addr := range unclaimed("192.0.2.0", 1000) {
			s.Set(addr, Judge(cs, "", false), "")
			s.Share()
			o[addr] = s.Heir(addr)
			s.Set(addr, Judge(cs, o[addr], false), "")
			if u := unevenness(o, n); u > bar && len(o) >= 10*n {
				t.Fatalf("%d nodes, %d addresses: most over mean %.2f", n, len(o), u)
			}
		}
		if len(s.groups) != 1 || len(s.groups[s.seats[netip.MustParseAddr("192.0.2.0")].group.key].open) != 0 {
			t.Errorf("something is left open: %v", s.groups)
		}
		for addr := range o {
			s.Delete(addr)
		}
		s.Share()
		if len(s.groups)+len(s.seats)+len(s.stale) != 0 {
			t.Errorf("something is left of no address: %v %v", s.groups, s.seats)
		}
	}
}

// Speakers receive claims one by one. Those that are still on their way do not change the heirs of other addresses, so that no two nodes claim one.
func TestSpreadDoesNotDependOnClaimsOnTheirWay(t *testing.T) {
	property.Check(t, 100, func(t *rapid.T) {
		all := nodes(rapid.IntRange(2, 6).Draw(t, "nodes"))
		claims := unclaimed("192.0.2.0", rapid.IntRange(1, 40).Draw(t, "addresses"))
		as := fit
		if rapid.Bool().Draw(t, "steered") {
			as = steered
		}
		for addr := range claims {
			if rapid.Bool().Draw(t, "claimed "+addr.String()) {
				claims[addr] = rapid.SampledFrom(append([]string{"dead"}, all...)).Draw(t, "by")
			}
		}
		settled := settleAs(claims, all, as)
		heard := maps.Clone(claims)
		for addr, owner := range settled {
			if rapid.Bool().Draw(t, "heard of "+addr.String()) {
				heard[addr] = owner
			}
		}
		if got := settleAs(heard, all, as); !maps.Equal(got, settled) {
			t.Fatalf("with the claims %v all nodes compute\n%v, and one that has received some of them\n%v", claims, settled, got)
		}
	})
}

// After any changes, a Spread equals a new one of the last state.
func TestSpreadEqualsOneFromScratch(t *testing.T) {
	property.Check(t, 100, func(t *rapid.T) {
		s, last := NewSpread(), map[netip.Addr]Result{}
		addrs := slices.SortedFunc(maps.Keys(unclaimed("192.0.2.0", 8)), netip.Addr.Compare)
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			addr := rapid.SampledFrom(addrs).Draw(t, "addr")
			if rapid.IntRange(0, 4).Draw(t, "delete") == 0 {
				s.Delete(addr)
				delete(last, addr)
			} else {
				var cs []Candidate
				for _, n := range nodes(3) {
					if rapid.Bool().Draw(t, n) {
						cs = append(cs, steered(n))
					}
				}
				last[addr] = Judge(cs, rapid.SampledFrom(append(nodes(3), "")).Draw(t, "claimant"), false)
				s.Set(addr, last[addr], "")
			}
			if rapid.Bool().Draw(t, "share") {
				s.Share()
			}
		}
		s.Share()
		fresh := NewSpread()
		for addr, r := range last {
			fresh.Set(addr, r, "")
		}
		fresh.Share()
		for _, addr := range addrs {
			if s.Heir(addr) != fresh.Heir(addr) || s.Heir(addr) == "" && last[addr].Open() {
				t.Fatalf("the heir of %s is %q, from scratch %q, and what is known %+v", addr, s.Heir(addr), fresh.Heir(addr), last[addr])
			}
		}
		if len(s.groups) != len(fresh.groups) {
			t.Fatalf("%d groups, from scratch %d", len(s.groups), len(fresh.groups))
		}
	})
}

// The cost of an address that needs an owner must not grow with the number of those that have one.
func BenchmarkOneOpenAddress(b *testing.B) {
	for _, n := range []int{100, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			all := nodes(10)
			o := settle(unclaimed("10.0.0.0", n), all)
			s := spreadOf(o, all, fit)
			addr := netip.MustParseAddr("10.0.0.7")
			var cs []Candidate
			for _, node := range all {
				cs = append(cs, fit(node))
			}
			for b.Loop() {
				s.Set(addr, Judge(cs, "", false), "")
				s.Share()
				s.Set(addr, Judge(cs, s.Heir(addr), false), "")
				s.Share()
			}
		})
	}
}

func TestSiblingsGetDifferentOwners(t *testing.T) {
	nodes := []Candidate{fit("n1"), fit("n2"), fit("n3")}
	s, next := NewSpread(), netip.MustParseAddr("192.0.2.1")
	services := map[string][]netip.Addr{}
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		for range nodes {
			s.Set(next, Judge(nodes, "", false), name)
			services[name], next = append(services[name], next), next.Next()
		}
	}
	s.Share()
	for name, addrs := range services {
		heirs := map[string]bool{}
		for _, addr := range addrs {
			heirs[s.Heir(addr)] = true
		}
		if len(heirs) != len(nodes) {
			t.Errorf("the addresses of Service %s go to %v", name, heirs)
		}
	}
}
