package gossip

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/internal/idle"
)

// ring returns a ring of size members that are ready.
func (n *testNetwork) ring(size int, change func(*Config)) []*member {
	n.t.Helper()
	var ms []*member
	var all []Peer
	want := ""
	for i := range size {
		m := n.start(fmt.Sprintf("n%02d", i), change)
		ms, all = append(ms, m), append(all, m.peer)
		if want += m.peer.Node; i < size-1 {
			want += " "
		}
	}
	for _, m := range ms {
		m.Want(all)
	}
	for _, m := range ms {
		sees(n.t, m, want)
		ready(n.t, m)
	}
	return ms
}

// addresses returns n IPv6 addresses, which need the most space.
func addresses(n int) []netip.Addr {
	out := make([]netip.Addr, n)
	for i := range out {
		out[i] = netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 13: byte(i >> 16), 14: byte(i >> 8), 15: byte(i)})
	}
	return out
}

// A node with 1,000 addresses fails. The others claim them, and all members must know that.
func BenchmarkClaims(b *testing.B) {
	for _, size := range []int{3, 7, 30} {
		b.Run(fmt.Sprintf("members=%d", size), func(b *testing.B) {
			ms := newLoopback(b).ring(size, nil)
			addrs := addresses(1000)
			var took []time.Duration
			epoch := uint64(0)
			for b.Loop() {
				epoch++
				start := time.Now()
				for i, m := range ms[1:] {
					var claims []Claim
					for j, addr := range addrs {
						if j%(size-1) == i {
							claims = append(claims, claimOf(addr, m.peer.Node, epoch))
						}
					}
					m.Claim(claims)
				}
				for _, m := range ms {
					m.waitForEpoch(b, addrs, epoch)
				}
				took = append(took, time.Since(start))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "ms-p50")
			b.ReportMetric(float64(took[len(took)-1].Microseconds())/1000, "ms-max")
		})
	}
}

// This measures the time until the last member has detected a failure.
func BenchmarkFailureDetection(b *testing.B) {
	for _, size := range []int{3, 7} {
		b.Run(fmt.Sprintf("members=%d", size), func(b *testing.B) {
			var took []time.Duration
			for b.Loop() {
				ms := newLoopback(b).ring(size, nil)
				reportInterfaces(b, ms)
				time.Sleep(time.Duration(rand.N(100)) * time.Millisecond)
				start := time.Now()
				ms[0].crash()
				for _, m := range ms[1:] {
					until(b, m, "dead", func(all []Member) bool { return len(all) == size-1 })
				}
				took = append(took, time.Since(start))
				for _, m := range ms {
					m.leave()
				}
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "ms-p50")
			b.ReportMetric(float64(took[len(took)-1].Microseconds())/1000, "ms-max")
		})
	}
}

// This measures the time until the last member knows that a link became silent. The 40 interfaces need two packets.
func BenchmarkHealth(b *testing.B) {
	for _, size := range []int{3, 7} {
		b.Run(fmt.Sprintf("members=%d", size), func(b *testing.B) {
			ms := newLoopback(b).ring(size, nil)
			var h Health
			for i := range 40 {
				h.Interfaces = append(h.Interfaces, vlan(i))
			}
			var took []time.Duration
			for b.Loop() {
				h.Interfaces = slices.Clone(h.Interfaces)
				h.Interfaces[39].Secondary = !h.Interfaces[39].Secondary
				start := time.Now()
				ms[0].SetHealth(h)
				for _, m := range ms {
					until(b, m, "silent", func(all []Member) bool { return all[0].Health.Equal(h) })
				}
				took = append(took, time.Since(start))
				time.Sleep(50 * time.Millisecond)
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "ms-p50")
			b.ReportMetric(float64(took[len(took)-1].Microseconds())/1000, "ms-max")
		})
	}
}

// This counts live members that are considered dead while all cores are overloaded. Use -benchtime for longer runs.
func BenchmarkFalseAlarms(b *testing.B) {
	const size = 5
	ms := newLoopback(b).ring(size, nil)
	reportInterfaces(b, ms)
	for range 2 * runtime.NumCPU() {
		busy := exec.CommandContext(b.Context(), "sh", "-c", `while kill -0 "$1"; do :; done`, "sh", strconv.Itoa(os.Getpid())) // ends with this process
		if err := busy.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { busy.Wait() }) // killed with the context
	}
	start := time.Now()
	away, seen := 0, 0
	for b.Loop() {
		time.Sleep(10 * time.Millisecond)
		for _, m := range ms {
			all := m.Members()
			seen += len(all)
			for _, x := range all {
				if x.Away {
					away++
				}
			}
			if len(all) < size {
				b.Logf("after %v %s sees %d members", time.Since(start), m.peer.Node, len(all))
			}
		}
	}
	lost := 0.0
	for _, m := range ms {
		lost += testutil.ToFloat64(m.metrics.leaves)
	}
	b.ReportMetric(lost, "lost")
	b.ReportMetric(100*float64(away)/float64(seen), "%away")
	b.ReportMetric(time.Since(start).Seconds(), "s")
}

func (m *member) waitForEpoch(tb testing.TB, addrs []netip.Addr, epoch uint64) {
	tb.Helper()
	until(tb, m, "it has all claims", func([]Member) bool {
		return len(slices.DeleteFunc(m.claims.all(), func(c Claim) bool { return c.Epoch != epoch })) == len(addrs)
	})
}

// This measures the CPU usage of idle members.
func BenchmarkIdle(b *testing.B) {
	if err := idle.Start(); err != nil {
		b.Fatal(err)
	}
	for _, tc := range []struct{ size, claims int }{{5, 0}, {5, 10000}, {30, 0}} {
		b.Run(fmt.Sprintf("members=%d/claims=%d", tc.size, tc.claims), func(b *testing.B) {
			size, claims := tc.size, tc.claims
			ms := newLoopback(b).ring(size, nil)
			var mine []Claim
			for _, addr := range addresses(claims) {
				mine = append(mine, claimOf(addr, "n00", 1))
			}
			ms[0].Claim(mine)
			for _, m := range ms {
				m.waitForEpoch(b, addresses(claims), 1)
			}
			time.Sleep(time.Second)
			for b.Loop() {
				start, cpu := time.Now(), cpuTime()
				time.Sleep(10 * time.Second)
				b.ReportMetric(100*float64(cpuTime()-cpu)/float64(time.Since(start))/float64(size), "%core/member")
			}
		})
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
