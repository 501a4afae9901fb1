package ipam

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/property"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// someNodes are the addresses of healthy nodes. Those in 203.0.113.0/24 are ExternalIPs.
type someNodes []netip.Addr

var nodeUniverse = []netip.Addr{
	netip.MustParseAddr("198.18.0.1"), netip.MustParseAddr("198.18.0.2"),
	netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("2001:db8:9::99"),
}

func (n someNodes) Has(addr netip.Addr) bool       { return slices.Contains(n, addr) }
func (someNodes) Select(c NodeChoice) []netip.Addr { return c.Usable }
func (someNodes) Hazard() (*service.Refusal, bool) { return nil, false }

func (n someNodes) Addresses(p *config.PoolNodes, f corev1.IPFamily) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(n), func(addr netip.Addr) bool {
		kind := corev1.NodeInternalIP
		if netip.MustParsePrefix("203.0.113.0/24").Contains(addr) {
			kind = corev1.NodeExternalIP
		}
		return service.FamilyOf(addr) != f || !slices.Contains(p.AddressTypes, kind)
	})
}

// kinds is a random history with the requests and options of history, and pools of all kinds. Its model is what the
// status of each Service shows. It does not predict which address a Service gets.
type kinds struct {
	history
	nodes    someNodes
	stranger []netip.Addr // on which another Service uses port 80
	leased   byte
	requests map[types.NamespacedName]service.Request
	results  map[types.NamespacedName]Result
	shown    map[types.NamespacedName]service.Addresses
}

var port80 = service.Port{Protocol: "TCP", Number: 80}

func TestRandomHistoriesWithAllKindsOfPool(t *testing.T) {
	seen := map[string]bool{}
	property.Check(t, 1000, func(t *rapid.T) {
		k := &kinds{
			history: history{T: t, m: newModel(seen)}, nodes: nodeUniverse, requests: map[types.NamespacedName]service.Request{},
			results: map[types.NamespacedName]Result{}, shown: map[types.NamespacedName]service.Addresses{},
		}
		k.drawPools()
		k.restart()
		for range rapid.IntRange(5, 40).Draw(t, "steps") {
			k.step()
			k.serve()
		}
		k.restartChangesNothing()
		for key := range k.requests {
			k.a.Release(key)
		}
		if n := len(k.a.holders) + len(k.a.ports.tenants) + len(k.a.ports.byPort) + len(k.a.ports.count) + k.a.Waiting(); n > 0 {
			t.Fatalf("%d entries are left without Services", n)
		}
	})
	for _, want := range []service.Reason{PortInUse, PortNotAllowed, NoNodes, WaitingForDHCP, PoolExhausted} {
		if !seen[string(want)] {
			t.Errorf("no history has %s", want)
		}
	}
}

func (k *kinds) drawPools() {
	var r config.Resources
	for i, name := range poolNames {
		p := k.poolObject(name)
		switch kind := rapid.SampledFrom([]string{"Both", "list", "dhcp", "InternalIP", "ExternalIP", "none"}).Draw(k.T, "kind"); kind {
		case "none":
			continue
		case "list":
			p.Spec.Addresses = []string{fmt.Sprint("192.0.2.", i+1), fmt.Sprint("2001:db8::", i+1)}
		case "dhcp":
			p.Spec.DHCP, p.Spec.AvoidBuggyIPs = &v1beta1.PoolDHCP{MaxLeases: new(int32(2))}, false
		default:
			p.Spec.Nodes = &v1beta1.PoolNodes{Ports: []string{"80-82"}, AddressType: kind}
			p.Spec.AvoidBuggyIPs, p.Spec.NamespaceQuota = false, nil
		}
		r.Pools = append(r.Pools, p)
	}
	cfg, problems := config.New(r)
	if len(problems) > 0 {
		k.Fatalf("%v", problems)
	}
	k.pools = cfg.Pools
}

func (k *kinds) someAddresses() []netip.Addr {
	return slices.DeleteFunc(slices.Clone(nodeUniverse), func(netip.Addr) bool { return rapid.Bool().Draw(k.T, "omitted") })
}

func (k *kinds) keys() []types.NamespacedName {
	return slices.SortedFunc(maps.Keys(k.requests), compareKeys)
}

func (k *kinds) step() {
	switch rapid.SampledFrom([]string{"request", "write", "request", "pools", "nodes", "stranger", "delete", "restart"}).Draw(k.T, "what") {
	case "request":
		k.edit()
	case "write":
		k.write(k.someService())
	case "pools":
		k.drawPools()
		k.a.SetPools(k.pools)
		k.allocateAll()
	case "nodes":
		k.nodes = k.someAddresses()
		k.a.SetNodes(k.nodes)
	case "stranger":
		k.stranger = k.someAddresses()
		k.a.Use(User{ID: "stranger", Ports: []service.Port{port80}}, k.stranger)
	case "delete":
		key := k.someService()
		k.a.Release(key)
		delete(k.requests, key)
		delete(k.results, key)
		delete(k.shown, key)
	default:
		k.restartChangesNothing()
	}
}

// edit changes a request. With the same ports, a Service keeps an address of each family that it still requests.
func (k *kinds) edit() {
	req := k.request()
	for _, n := range rapid.SampledFrom([][]int32{{80}, {81}, {80, 82}, {81, 99}}).Draw(k.T, "ports") {
		req.Ports = append(req.Ports, service.Port{Protocol: "TCP", Number: n})
	}
	req.Sharing.Ports = req.Ports
	before, samePorts := k.results[req.Key].Addresses, slices.Equal(k.requests[req.Key].Ports, req.Ports)
	k.requests[req.Key] = req
	k.apply(req.Key, k.a.Allocate(req))
	for _, had := range before {
		f := familyOfAddr(had.Addr)
		if samePorts && asks(&req, f) && len(k.a.holders[req.Key].wanted(f)) == 0 {
			k.Fatalf("%v has lost %v: %s", req.Key, had, spellResult(k.results[req.Key]))
		}
	}
}

// apply checks that a Service gets no address of a node on which another Service still shows one of its ports.
func (k *kinds) apply(key types.NamespacedName, r Result) {
	k.Logf("%v (%v %v): %s", key, k.requests[key].Pools, k.requests[key].Ports, spellResult(r))
	for _, h := range r.Addresses.From(service.OnNode) {
		isNew := !k.results[key].Addresses.Has(h.Addr)
		if user := k.userOf(key, h.Addr); isNew && user != "" {
			k.Fatalf("%v gets %v, where %s has one of its ports", key, h.Addr, user)
		}
	}
	if k.results[key] = r; r.Refusal != nil {
		k.m.seen[string(r.Refusal.Reason)] = true
	}
}

// userOf returns who else has a port of a Service on the address of a node, or an empty text.
func (k *kinds) userOf(key types.NamespacedName, addr netip.Addr) string {
	for _, port := range k.requests[key].Ports {
		for other, req := range k.requests {
			if other != key && slices.Contains(req.Ports, port) && (k.shown[other].Has(addr) || k.results[other].Addresses.Has(addr)) {
				return other.String()
			}
		}
	}
	if slices.Contains(k.requests[key].Ports, port80) && slices.Contains(k.stranger, addr) {
		return "the stranger"
	}
	return ""
}

func (k *kinds) allocateAll() {
	for _, key := range k.keys() {
		k.apply(key, k.a.Allocate(k.requests[key]))
	}
}

func (k *kinds) serve() {
	for range 200 {
		key, r, ok := k.a.Serve()
		if !ok {
			return
		}
		k.apply(key, r)
	}
	k.Fatal("Serve does not end")
}

// write supplies a Service's order, and writes its status. It reports whether anything changed.
func (k *kinds) write(key types.NamespacedName) (changed bool) {
	if r, ok := k.a.Supply(key, netip.AddrFrom4([4]byte{198, 51, 100, k.leased})); ok {
		k.leased++
		changed = true
		k.apply(key, r)
	}
	changed = changed || !slices.Equal(k.shown[key], k.results[key].Addresses)
	k.shown[key] = k.results[key].Addresses
	for _, h := range k.a.Unwanted(key) {
		changed = k.a.ReleaseAddress(key, h.Addr)
	}
	k.serve()
	return changed
}

// rest writes all Services. Then no two have the same port on a node, and none waits although such a pool is free.
func (k *kinds) rest() {
	for rounds := 0; slices.ContainsFunc(k.keys(), k.write); rounds++ {
		if rounds > 100 {
			k.Fatal("writes do not end")
		}
	}
	for key, req := range k.requests {
		for _, h := range k.shown[key].From(service.OnNode) {
			if user := k.userOf(key, h.Addr); user != "" && (user != "the stranger" || !k.results[key].Impaired && k.inPool(h)) {
				k.Fatalf("%v and %s have the same port on %v", key, user, h.Addr)
			}
		}
		isPlain := req.Fault == nil && len(req.Pools)+len(req.Addresses) == 0 && len(req.Families) == 1
		if isPlain && len(k.shown[key]) == 0 && slices.ContainsFunc(k.pools, func(p config.Pool) bool { return k.couldServe(p, req) }) {
			k.Fatalf("%v waits in vain: %v", key, k.results[key].Refusal)
		}
	}
}

// inPool reports whether the pool of a node's address still has it.
func (k *kinds) inPool(h service.Held) bool { return k.a.pools.byName[h.Pool].hasNodeAddr(h.Addr) }

// couldServe reports whether a pool has addresses of nodes for a request whose ports nobody else wants.
func (k *kinds) couldServe(p config.Pool, req service.Request) bool {
	selected, restricted := p.Selects(req.Key.Namespace, nil, req.Labels)
	if !p.OnNodes() || !p.AutoAssign || p.Drain || restricted && !selected {
		return false
	}
	inUse := slices.ContainsFunc(nodeUniverse, func(addr netip.Addr) bool { return k.userOf(req.Key, addr) != "" })
	allowed := !slices.ContainsFunc(req.Ports, func(port service.Port) bool { return !p.Nodes.Allows(port.Number) })
	return allowed && !inUse && len(k.nodes.Addresses(p.Nodes, req.Families[0])) > 0
}

// restart replaces the allocator. Of two Services that may not share an address, the one that is seated later has to move.
// So those that had to move before come last. Finding them is up to the controller.
func (k *kinds) restart() {
	order := k.keys()
	stays := func(key types.NamespacedName) bool {
		return k.a.holders[key] == nil || len(k.a.holders[key].mustMove) == 0
	}
	slices.SortStableFunc(order, func(x, y types.NamespacedName) int { return no(stays(x)) - no(stays(y)) })
	k.a = New()
	k.a.SetNodes(k.nodes)
	k.a.SetPools(k.pools)
	k.a.SetNamespace("a", nil)
	k.a.SetNamespace("b", nil)
	k.a.Use(User{ID: "stranger", Ports: []service.Port{port80}}, k.stranger)
	for _, key := range order {
		req := k.requests[key]
		req.Held = k.shown[key]
		k.a.Seat(req)
	}
	k.allocateAll()
	k.serve()
}

func (k *kinds) restartChangesNothing() {
	k.rest()
	before := maps.Clone(k.shown)
	k.Log("restart")
	k.restart()
	k.rest()
	for key, had := range before {
		if !sameSet(had.Addrs(), k.shown[key].Addrs()) {
			k.Fatalf("%v had %v, and has %v after a restart", key, had, k.shown[key])
		}
	}
}
