package cluster_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// defaultMemory is what Go may use of the default limit.
const defaultMemory = (256 << 20) / 10 * 9

// tenants has Services with distribution AllNodes. Newer ones have lower addresses.
type tenants struct {
	*cluster.State
	last    netip.Addr
	created time.Time
	pairs   int // of nodes that have had pods
}

// perRack is the number of nodes in each of two racks.
const perRack = 120

func newTenants(t testing.TB, memory int64) *tenants {
	s := cluster.New("n1")
	s.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [10.0.0.0/16]}", "L2Advertisement all {distribution: AllNodes}"))
	nodes := map[string]cluster.Node{}
	for i := range perRack {
		for _, name := range []string{fmt.Sprint("a", i), fmt.Sprint("b", i)} {
			nodes[name] = cluster.Node{Name: name}
		}
	}
	s.SetNodes(nodes)
	s.Shares.Memory = memory
	return &tenants{State: s, last: netip.MustParseAddr("10.0.255.255")}
}

// onNewNodes returns pods with which no other Service shares its buckets.
func (t *tenants) onNewNodes() cluster.Backends {
	t.pairs++
	return cluster.Backends{Anywhere: true, Used: []string{fmt.Sprint("a", t.pairs%perRack), fmt.Sprint("b", t.pairs/perRack%perRack)}}
}

// addOne adds a Service. It has 12 buckets, or 1,024 with session affinity.
func (t *tenants) addOne(namespace string, pods cluster.Backends, affinity bool) types.NamespacedName {
	t.last, t.created = t.last.Prev(), t.created.Add(time.Second)
	key, svc := types.NamespacedName{Namespace: namespace, Name: t.last.String()}, clustertest.Holds(pods, t.last.String())
	svc.Affinity, svc.CreationTimestamp = affinity, t.created
	t.SetService(key, svc)
	return key
}

func (t *tenants) add(namespace string, services int, affinity bool) {
	for range services {
		t.addOne(namespace, t.onNewNodes(), affinity)
	}
	t.Update(time.Time{})
}

// beyond returns the namespace of each address that exceeds a share.
func (t *tenants) beyond() map[netip.Addr]string {
	out := map[netip.Addr]string{}
	for addr, holders := range t.Holders {
		if !t.FollowsPods(addr) {
			out[addr] = holders[0].Namespace
		}
	}
	return out
}

func (t *tenants) countBeyond() map[string]int {
	out := map[string]int{}
	for _, namespace := range t.beyond() {
		out[namespace]++
	}
	return out
}

func TestNoShareIsExceededWhileAllBucketsFit(t *testing.T) {
	for story, c := range map[string]struct {
		memory   int64
		services int
		affinity bool
	}{
		"one namespace has all Services":    {defaultMemory, 10_000, false},
		"it has nearly all memory":          {defaultMemory, 300, true},
		"the limit was raised":              {4 * defaultMemory, 1000, true},
		"there is no limit":                 {steering.Unlimited, 1000, true},
		"a small cluster has a small limit": {16 << 20, 15, true},
	} {
		all := newTenants(t, c.memory)
		if all.add("shop", c.services, c.affinity); all.Shares.Excess().Addresses+len(all.beyond()) > 0 {
			t.Errorf("%s: the excess is %+v", story, all.Shares.Excess())
		}
	}
}

func TestEachNamespaceHasAShareOfTheBuckets(t *testing.T) {
	all := newTenants(t, defaultMemory)
	all.add("greedy", 2000, true)
	newest := all.last
	all.add("many", 5000, false)
	all.add("few", 10, true)
	beyond := all.countBeyond()
	if len(beyond) != 1 || beyond["greedy"] > 1800 {
		t.Errorf("these exceed a share: %v, want only most of namespace greedy", beyond)
	}
	want := cluster.Excess{Addresses: beyond["greedy"], Namespaces: []string{"greedy"}, Example: newest}
	if got := all.Shares.Excess(); !reflect.DeepEqual(got, want) {
		t.Errorf("the excess is %+v, want %+v", got, want)
	}

	all.add("second", 2000, true)
	beyond = all.countBeyond()
	if difference := beyond["greedy"] - beyond["second"]; len(beyond) != 2 || difference < -1 || difference > 1 {
		t.Errorf("these exceed a share: %v, want as many of namespace greedy as of second", beyond)
	}
}

func TestNewServiceTakesNoBucketsFromOlderOnesOfItsNamespace(t *testing.T) {
	all := newTenants(t, 1)
	all.add("greedy", 20, true)
	want := all.beyond()
	all.add("greedy", 1, true)
	if want[all.last] = "greedy"; !maps.Equal(all.beyond(), want) {
		t.Errorf("these exceed the share: %v, want %v", all.beyond(), want)
	}
}

func TestAddressesWithTheSameNodesShareTheirBuckets(t *testing.T) {
	all := newTenants(t, defaultMemory)
	pods := all.onNewNodes()
	for i := range 1000 {
		all.addOne(fmt.Sprint("team-", i), pods, true)
	}
	if all.add("greedy", 1000, true); !slices.Equal(all.Shares.Excess().Namespaces, []string{"greedy"}) {
		t.Errorf("%d namespaces exceed their share, want one", len(all.Shares.Excess().Namespaces))
	}
}

// Otherwise, a client with affinity would get another pod through a speaker that has restarted.
func TestSharesDoNotDependOnThePast(t *testing.T) {
	all, random := newTenants(t, 1), rand.New(rand.NewPCG(1, 2))
	var keys []types.NamespacedName
	exceeded := 0
	for step := range 500 {
		before := all.beyond()
		switch some := random.IntN(len(keys) + 10); {
		case some >= len(keys):
			keys = append(keys, all.addOne(fmt.Sprint("team-", random.IntN(3)), all.onNewNodes(), random.IntN(4) > 0))
		case step%25 == 0:
			all.SetService(keys[some], cluster.Service{})
			keys = slices.Delete(keys, some, some+1)
		case step%25 == 1:
			all.Shares.Memory = random.Int64N(48 << 20)
		case step%25 == 2:
			nodes := maps.Clone(all.Nodes)
			name := all.Services[keys[some]].IPv4.Used[0]
			nodes[name] = cluster.Node{Name: name, Excluded: !nodes[name].Excluded}
			all.SetNodes(nodes)
		case step%25 == 3: // a node is seen in the addresses' subnet, or in another one
			subnet := []string{"10.0.0.0/16", "192.0.2.0/24"}[random.IntN(2)]
			all.SetMembers([]network.Member{plannertest.Alive(all.Services[keys[some]].IPv4.Used[1], plannertest.On("eth0", subnet))})
		default: // its pods join those of another Service, or leave them
			svc := all.Services[keys[some]]
			svc.IPv4 = []cluster.Backends{all.onNewNodes(), all.Services[keys[0]].IPv4}[random.IntN(2)]
			all.SetService(keys[some], svc)
		}
		changed, after := all.Update(time.Time{}).Addresses, all.beyond()
		for addr := range all.Holders {
			if _, isNamed := changed[addr]; before[addr] != after[addr] && !isNamed {
				t.Fatalf("step %d: planners do not learn that %s is distributed in another way", step, addr)
			}
		}
		restarted := newTenants(t, all.Shares.Memory)
		restarted.Read(cluster.News{Nodes: all.Nodes, Services: all.Services})
		restarted.SetMembers(slices.Collect(maps.Values(all.Members)))
		if restarted.Update(time.Time{}); !maps.Equal(restarted.beyond(), after) || restarted.Shares.Load() != all.Shares.Load() {
			t.Fatalf("step %d: these exceed a share: %v, and after a restart %v", step, after, restarted.beyond())
		}
		exceeded += min(len(after), 1)
	}
	if exceeded < 100 {
		t.Errorf("a share is exceeded in only %d steps", exceeded)
	}
}

// Otherwise, clients with affinity would get another pod because of a node that has none of its Service.
func TestSharesOutlastWhatHappensToANode(t *testing.T) {
	all := newTenants(t, 1)
	m := plannertest.Alive("b0", plannertest.On("eth0", "10.0.0.0/16"))
	all.SetMembers([]network.Member{m})
	all.add("greedy", 20, true)
	want := all.Shares.Load()
	for story, happen := range map[string]func(){
		"it dies":             func() { all.SetMembers(nil) },
		"its speaker starts":  func() { all.SetMembers([]network.Member{plannertest.Alive("b0")}) },
		"its speaker is away": func() { all.SetMembers([]network.Member{{Node: "b0", Away: true, Health: m.Health}}) },
		"it is being drained": func() {
			nodes := maps.Clone(all.Nodes)
			nodes["b0"] = cluster.Node{Name: "b0", Cordoned: true, Draining: true, NotReady: true}
			all.SetNodes(nodes)
		},
	} {
		happen()
		if all.Update(time.Time{}); all.Shares.Load() != want {
			t.Errorf("%s: the load is %+v, and was %+v", story, all.Shares.Load(), want)
		}
	}
}

func BenchmarkNodeLosesItsInterface(b *testing.B) {
	all := newTenants(b, defaultMemory)
	all.add("shop", 10_000, false)
	other, subnets := plannertest.Alive("a0", plannertest.On("eth0", "10.0.0.0/16")), []string{"10.0.0.0/16", "192.0.2.0/24"}
	for i := 0; b.Loop(); i++ {
		all.SetMembers([]network.Member{other, plannertest.Alive("a1", plannertest.On("eth0", subnets[i%2]))})
		all.Update(time.Time{})
	}
}

func BenchmarkPodMovesWhileAShareIsExceeded(b *testing.B) {
	all := newTenants(b, defaultMemory)
	all.add("greedy", 2500, true)
	all.add("shop", 7500, false)
	places := []cluster.Backends{all.onNewNodes(), all.onNewNodes()}
	key := all.addOne("shop", places[1], false)
	all.Update(time.Time{})
	for i := 0; b.Loop(); i++ {
		svc := all.Services[key]
		svc.IPv4 = places[i%2]
		all.SetService(key, svc)
		all.Update(time.Time{})
	}
}
