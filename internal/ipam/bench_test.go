package ipam

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// fill allocates addresses, then releases and allocates some in random order, so that there are many free intervals. It returns
// the holders.
func fill(tb testing.TB, a *Allocator, req service.Request, inUse int) []types.NamespacedName {
	tb.Helper()
	keys := make([]types.NamespacedName, inUse+min(inUse/10, 5_000))
	for i := range keys {
		keys[i] = key(fmt.Sprintf("s%06d", i))
		req.Key = keys[i]
		if r := a.Allocate(req); r.Refusal != nil {
			tb.Fatal(r.Refusal.Message)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	for _, k := range keys[inUse:] {
		a.Release(k)
	}
	return keys[:inUse]
}

// crowd returns n pools. Only the last one has free addresses of the requested family.
func crowd(n int, last string) string {
	var all []string
	for i := range n - 1 {
		if i%2 == 0 {
			all = append(all, fmt.Sprintf("p%04d: 10.%d.%d.0/32 fd00::%x/128", i, i/256, i%256, i))
		} else {
			all = append(all, fmt.Sprintf("p%04d: 10.%d.%d.0/32 fd00::%x/128 namespaces=web priority=%d", i, i/256, i%256, i, i))
		}
	}
	return strings.Join(append(all, last), ";")
}

// exhaust allocates all addresses of the pools except the last.
func exhaust(tb testing.TB, a *Allocator, n int) {
	tb.Helper()
	for i := range n - 1 {
		if r := a.Allocate(request(tb, fmt.Sprintf("full%04d 46 pool=p%04d", i, i))); r.Refusal != nil {
			tb.Fatal(r.Refusal.Message)
		}
	}
}

func BenchmarkAllocateAndRelease(b *testing.B) {
	for _, pool := range []struct{ name, last, family string }{
		{"slash16", "zz: 198.18.0.0/16", "4"},
		{"slash64", "zz: 2001:db8::/64", "6"},
	} {
		for _, n := range []int{1, 100, 1000} {
			for _, inUse := range []int{100, 10_000, 60_000} {
				b.Run(fmt.Sprintf("%s/pools=%d/inuse=%d", pool.name, n, inUse), func(b *testing.B) {
					a := New()
					do(b, a, "pools "+crowd(n, pool.last))
					exhaust(b, a, n)
					req := request(b, "new "+pool.family+" labels=app=shop")
					fill(b, a, req, inUse)
					b.ReportAllocs()
					for b.Loop() {
						if r := a.Allocate(req); len(r.Addresses) != 1 {
							b.Fatal("refused")
						}
						a.Release(req.Key)
					}
				})
			}
		}
	}
}

// BenchmarkChurn releases a random address and allocates one for another Service.
func BenchmarkChurn(b *testing.B) {
	for _, inUse := range []int{100, 10_000, 60_000} {
		b.Run(fmt.Sprintf("inuse=%d", inUse), func(b *testing.B) {
			a := New()
			do(b, a, "pools lan: 198.18.0.0/16")
			req := request(b, "new 4")
			keys := fill(b, a, req, inUse)
			random := rand.New(rand.NewPCG(3, 4))
			b.ReportAllocs()
			for b.Loop() {
				req.Key = keys[random.IntN(len(keys))]
				a.Release(req.Key)
				if r := a.Allocate(req); len(r.Addresses) != 1 {
					b.Fatal("refused")
				}
			}
		})
	}
}

// BenchmarkRefusal refuses a new Service and cancels its wait, while others wait.
func BenchmarkRefusal(b *testing.B) {
	for _, n := range []int{1, 100, 1000} {
		for _, waiting := range []int{0, 10_000} {
			b.Run(fmt.Sprintf("pools=%d/waiting=%d", n, waiting), func(b *testing.B) {
				a := New()
				do(b, a, "pools "+crowd(n, "zz: 192.0.2.1/32"))
				exhaust(b, a, n)
				do(b, a, "allocate holder 4")
				for i := range waiting {
					a.Allocate(request(b, fmt.Sprintf("w%06d 4 labels=app=shop", i)))
				}
				req := request(b, "new 4 labels=app=shop")
				b.ReportAllocs()
				for b.Loop() {
					if r := a.Allocate(req); r.Refusal == nil {
						b.Fatal("not refused")
					}
					a.Cancel(req.Key)
				}
			})
		}
	}
}

// BenchmarkHandOver releases the only address, which the oldest waiting Service gets.
func BenchmarkHandOver(b *testing.B) {
	for _, waiting := range []int{1, 100, 10_000} {
		b.Run(fmt.Sprintf("waiting=%d", waiting), func(b *testing.B) {
			a := New()
			do(b, a, "pools lan: 192.0.2.1/32")
			req := request(b, "w 4")
			a.Allocate(req)
			holder := req
			for i := range waiting {
				req.Key = key(fmt.Sprintf("w%06d", i))
				a.Allocate(req)
			}
			b.ReportAllocs()
			for b.Loop() {
				a.Release(holder.Key)
				k, r, ok := a.Serve()
				if !ok || r.Refusal != nil {
					b.Fatal("nobody was served")
				}
				a.Allocate(holder) // waits as the last one
				holder.Key = k
			}
		})
	}
}

// BenchmarkReleaseWhileOthersWait moves an address to another Service while many Services wait, either each for a specific
// address in use or all for any address of a full pool.
func BenchmarkReleaseWhileOthersWait(b *testing.B) {
	const waiting = 2_000
	for _, kind := range []string{"certain", "any"} {
		b.Run(kind, func(b *testing.B) {
			a := New()
			do(b, a, "pools lan: 198.18.0.0/21; one: 192.0.2.1/32 manual")
			for i := range 2048 {
				a.Allocate(request(b, fmt.Sprintf("held%04d 4", i)))
			}
			for i := range waiting {
				req := request(b, fmt.Sprintf("w%04d 4", i))
				if kind == "certain" {
					req.Addresses = []netip.Addr{a.Held(key(fmt.Sprintf("held%04d", i)))[0].Addr}
				}
				a.Allocate(req)
			}
			req := request(b, "new 4 pool=one")
			for b.Loop() {
				a.Allocate(req)
				a.Release(req.Key)
				if k, _, ok := a.Serve(); ok {
					b.Fatalf("%v was tried", k)
				}
			}
		})
	}
}

// BenchmarkShare adds a Service to the holder of a shared address, and releases it again.
func BenchmarkShare(b *testing.B) {
	for _, inUse := range []int{100, 10_000, 60_000} {
		b.Run(fmt.Sprintf("inuse=%d", inUse), func(b *testing.B) {
			a := New()
			do(b, a, "pools lan: 198.18.0.0/16")
			fill(b, a, request(b, "new 4"), inUse)
			do(b, a, "allocate first 4 key=k ports=80 selector=app=x local")
			req := request(b, "second 4 key=k ports=443 selector=app=x local")
			b.ReportAllocs()
			for b.Loop() {
				if r := a.Allocate(req); r.Refusal != nil {
					b.Fatal("refused")
				}
				a.Release(req.Key)
			}
			if n := len(a.Holders(a.Held(key("first"))[0].Addr)); n != 1 {
				b.Fatalf("%d hold the address", n)
			}
		})
	}
}
