package ipam

import (
	"fmt"
	"net/netip"
	"testing"

	"pgregory.net/rapid"

	"heraldlb.io/herald/e2etest/property"
)

func TestServicesWaitForTheSource(t *testing.T) {
	tell(t, []step{
		{"a pool may take three leases", "pools lan: dhcp=3 quota=2; fixed: 192.0.2.100 manual", ""},
		{"a orders an address", "allocate a 4", "WaitingForDHCP"},
		{"and does not order twice", "allocate a 4", "WaitingForDHCP"},
		{"b orders one", "allocate b 4", "WaitingForDHCP"},
		{"orders count for the quota", "allocate c 4", "QuotaExceeded"},
		{"another namespace orders one", "allocate team/d 4", "WaitingForDHCP"},
		{"orders count for the limit", "allocate team/e 4", "PoolExhausted"},
		{"the source is asked three times", "orders", "lan: team/d; lan: a; lan: b"},
		{"nobody is retried meanwhile", "serve", ""},
		{"a node has an address", "use n1 192.0.2.11", ""},
		{"which is not taken from the source", "supply a 192.0.2.11", "refused: it is used by n1"},
		{"nor one of another pool", "supply a 192.0.2.100", "refused: it belongs to pool fixed"},
		{"nor one that no host can have", "supply a 224.0.0.1", "refused: Services cannot use it"},
		{"any other is", "supply a 192.0.2.50", "192.0.2.50@lan"},
		{"but only once", "supply b 192.0.2.50", "refused: it is held by Service web/a"},
		{"and only for an order", "supply c 192.0.2.51", "refused: "},
		{"the address is not outside its pool", "counts", "fixed/ipv4 0 of 1, 1 left; lan/ipv4 1 of 3, 0 left"},
		{"b is deleted", "release b", ""},
		{"the first in turn orders instead", "serve", "team/e: WaitingForDHCP"},
		{"the limit is raised", "pools lan: dhcp=4 quota=2; fixed: 192.0.2.100 manual", ""},
		{"all order again", "serve", "team/d: WaitingForDHCP; team/e: WaitingForDHCP; c: WaitingForDHCP"},
		{"a Service cannot choose its lease", "allocate f 4 address=192.0.2.60", "AddressOutsidePool"},
		{"a new controller starts", "restart", ""},
		{"with the same pool", "pools lan: dhcp=4", ""},
		{"a keeps its address", "seat a 4 held=192.0.2.50@lan", ""},
		{"without an order", "allocate a 4", "192.0.2.50@lan"},
		{"an address of another load balancer is no lease", "seat b 4 found=192.0.2.51", "192.0.2.51 PoolGone"},
		{"the pool is deleted", "pools ", "a: 192.0.2.50@lan"},
		{"a waits", "allocate a 4", "NoPools"},
		{"the pool returns with a list", "pools lan: 192.0.2.100", ""},
		{"a does not get an address back that nobody would renew", "serve", "a: 192.0.2.100@lan"},
	})
}

func TestServicesShareAnOrder(t *testing.T) {
	tell(t, []step{
		{"a pool may take one lease, and there is another one", "pools lan: dhcp=1; spare: 192.0.2.100", ""},
		{"a orders an address", "allocate a 4 key=k ports=53", "WaitingForDHCP"},
		{"b waits for the same", "allocate b 4 key=k ports=53/UDP", "WaitingForDHCP"},
		{"c has the port of a", "allocate c 4 key=k ports=53 pool=lan", "PoolExhausted"},
		{"there is one order", "orders", "lan: a b"},
		{"a is deleted", "release a", ""},
		{"b orders in its place, and c can share with b", "serve", "b: WaitingForDHCP; c: WaitingForDHCP"},
		{"the source answers", "supply b 192.0.2.50", "192.0.2.50@lan"},
		{"c gets the address too", "serve", "c: 192.0.2.50@lan"},
		{"d can ask for it", "allocate d 4 key=k ports=80 address=192.0.2.50", "192.0.2.50@lan"},
		{"the source grants one of another pool instead", "replace 192.0.2.50 192.0.2.100", ""},
		{"and then a usable one", "replace 192.0.2.50 192.0.2.60", "b c d"},
		{"the new address comes first", "allocate b 4 key=k ports=53/UDP", "192.0.2.60@lan leaving 192.0.2.50@lan"},
		{"d does not get the old one back", "allocate d 4 key=k ports=80 address=192.0.2.50",
			"192.0.2.60@lan leaving 192.0.2.50@lan AddressOutsidePool"},
	})
}

func TestServiceKeepsItsAddressWhileItWaitsForTheSource(t *testing.T) {
	tell(t, []step{
		{"there are both kinds of pools", "pools fixed: 192.0.2.100; lan: dhcp=5", ""},
		{"a has a listed address", "allocate a 4", "192.0.2.100@fixed"},
		{"and asks for a lease", "allocate a 4 pool=lan", "192.0.2.100@fixed WaitingForDHCP"},
		{"which replaces it", "supply a 192.0.2.50", "192.0.2.50@lan leaving 192.0.2.100@fixed"},
		{"b needs both families, and takes no lease in vain", "allocate b 46", "FamilyUnavailable"},
		{"c would like both", "allocate c 46?", "WaitingForDHCP"},
		{"only c has ordered", "orders", "lan: c"},
		{"a pool for IPv6 is added", "pools fixed: 192.0.2.100; lan: dhcp=5; six: 2001:db8::/120", ""},
		{"b waits for both", "serve", "b: WaitingForDHCP; c: 2001:db8::@six WaitingForDHCP"},
		{"and gets them together", "supply b 192.0.2.51", "192.0.2.51@lan 2001:db8::1@six"},
	})
}

func TestServicesBypassASourceThatFails(t *testing.T) {
	tell(t, []step{
		{"two pools with sources come first", "pools lan: dhcp=5; more: dhcp=5; spare: 192.0.2.100", ""},
		{"a orders an address", "allocate a 4 key=k ports=53", "WaitingForDHCP"},
		{"b waits for the same", "allocate b 4 key=k ports=80", "WaitingForDHCP"},
		{"c requests the pool by name", "allocate c 4 pool=lan", "WaitingForDHCP"},
		{"and gets nothing else", "bypass c", "refused"},
		{"d orders one too", "allocate d 4", "WaitingForDHCP"},
		{"a does not wait for the second source", "bypass a", "192.0.2.100@spare"},
		{"b shares its address", "serve", "b: 192.0.2.100@spare"},
		{"none is left for d", "bypass d", "refused"},
		{"so its order stays", "orders", "lan: c; lan: d"},
		{"a late answer changes nothing", "supply a 192.0.2.50", "refused: "},
		{"a does not order again", "allocate a 4 key=k ports=53", "192.0.2.100@spare"},
	})
}

func TestBypassKeepsTheOrderUnlessAllRequiredFamiliesAreAvailable(t *testing.T) {
	tell(t, []step{
		{"the quota permits one listed address", "pools lan: dhcp=5; spare: 192.0.2.100 2001:db8::/120 quota=1", ""},
		{"a has an IPv6 address", "allocate a 6", "2001:db8::@spare"},
		{"and would like an IPv4 one", "allocate a 64?", "2001:db8::@spare WaitingForDHCP"},
		{"which exceeds the quota", "bypass a", "refused"},
		{"b requires both", "allocate team/b 46", "WaitingForDHCP"},
		{"and does not get one alone", "bypass team/b", "refused"},
		{"both orders stay", "orders", "lan: team/b; lan: a"},
	})
}

// In any history, Serve ends, limit and quota hold, and nobody waits without an order while the pool has room.
func TestRandomHistoriesWithASource(t *testing.T) {
	const limit, quota = 4, 3
	config := fmt.Sprintf("pools lan: dhcp=%d quota=%d; spare: 192.0.2.100-192.0.2.101", limit, quota)
	property.Check(t, 1000, func(r *rapid.T) {
		a, requests := New(), map[string]string{}
		do(t, a, config)
		service := rapid.SampledFrom([]string{"a", "b", "c", "d", "team/e", "team/f", "team/g"})
		wish := rapid.SampledFrom([]string{
			"", "pool=spare", "pool=lan", "key=k ports=1", "key=k ports=2", "key=k ports=3 with=*",
		})
		addr := rapid.Map(rapid.ByteRange(95, 105), func(b byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, b}) })
		r.Repeat(map[string]func(*rapid.T){
			"allocate": func(r *rapid.T) {
				name := service.Draw(r, "service")
				requests[name] = "allocate " + name + " 4 " + wish.Draw(r, "wish")
				do(t, a, requests[name])
			},
			"release": func(r *rapid.T) { a.Release(key(service.Draw(r, "service"))) },
			"supply":  func(r *rapid.T) { a.Supply(key(service.Draw(r, "service")), addr.Draw(r, "address")) },
			"bypass": func(r *rapid.T) {
				k := key(service.Draw(r, "service"))
				if got, ok := a.Bypass(k); ok && (got.Refusal != nil || got.Addresses[0].Pool != "spare") {
					r.Fatalf("%v gave up its order for %v", k, got)
				}
			},
			"replace": func(r *rapid.T) {
				for _, k := range a.Replace(addr.Draw(r, "old"), addr.Draw(r, "new")) {
					do(t, a, requests[name(k)])
				}
			},
			"configure": func(*rapid.T) { do(t, a, config) },
			"":          func(r *rapid.T) { checkOrders(r, a, limit, quota) },
		})
	})
}

// checkOrders does what the controller does after each change, and checks the result.
func checkOrders(r *rapid.T, a *Allocator, limit, quota int) {
	for served := 0; ; served++ {
		for k := range a.holders {
			for _, l := range a.Unwanted(k) {
				a.ReleaseAddress(k, l.Addr)
			}
		}
		if _, _, more := a.Serve(); !more {
			break
		}
		if served > 200 {
			r.Fatal("Serve does not end")
		}
	}
	used, ordering := map[string]int{}, map[string]bool{}
	for _, s := range a.Supplied() {
		seen := map[string]bool{}
		for _, k := range a.Confirm(s.Addr, s.Pool) {
			if !seen[k.Namespace] {
				seen[k.Namespace] = true
				used[k.Namespace]++
			}
		}
	}
	for _, o := range a.Orders() {
		used[o.Services[0].Namespace]++
		for _, k := range o.Services {
			ordering[name(k)] = true
		}
	}
	total := len(a.Supplied()) + len(a.Orders())
	if left := a.Counts()[0].Available.Int64(); total > limit || left != int64(limit-total) {
		r.Fatalf("there are %d leases and orders, and %d are left of %d", total, left, limit)
	}
	for namespace, n := range used {
		if n > quota {
			r.Fatalf("namespace %s has %d leases and orders", namespace, n)
		}
	}
	for k, w := range a.waiting.all {
		if w.request.Pool() != "spare" && !ordering[name(k)] && total < limit && used[k.Namespace] < quota {
			r.Fatalf("%v waits without an order", k)
		}
	}
}
