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
	nodes   int // that have had pods
}

func newTenants(t testing.TB, memory int64) *tenants {
	s := cluster.New("n1")
	s.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [10.0.0.0/16]}", "L2Advertisement all {distribution: AllNodes}"))
	s.Shares.Memory = memory
	return &tenants{State: s, last: netip.MustParseAddr("10.0.255.255")}
}

// onNewNode returns pods with which no other Service shares its buckets.
func (t *tenants) onNewNode() cluster.Backends {
	t.nodes++
	return cluster.Backends{Anywhere: true, Used: []string{"n1", fmt.Sprint("n", t.nodes+1)}}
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
		t.addOne(namespace, t.onNewNode(), affinity)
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
	pods := all.onNewNode()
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
	for step := range 500 {
		before := all.beyond()
		switch some := random.IntN(len(keys) + 3); {
		case some >= len(keys):
			keys = append(keys, all.addOne(fmt.Sprint("team-", random.IntN(3)), all.onNewNode(), random.IntN(4) > 0))
		case step%25 == 0:
			all.SetService(keys[some], cluster.Service{})
			keys = slices.Delete(keys, some, some+1)
		case step%25 == 1:
			all.Shares.Memory = random.Int64N(64 << 20)
		default: // its pods join those of another Service, or leave them
			svc := all.Services[keys[some]]
			svc.IPv4 = []cluster.Backends{all.onNewNode(), all.Services[keys[0]].IPv4}[random.IntN(2)]
			all.SetService(keys[some], svc)
		}
		changed, after := all.Update(time.Time{}).Addresses, all.beyond()
		for addr := range all.Holders {
			if _, isNamed := changed[addr]; before[addr] != after[addr] && !isNamed {
				t.Fatalf("step %d: planners do not learn that %s is distributed in another way", step, addr)
			}
		}
		restarted := newTenants(t, all.Shares.Memory)
		restarted.Read(cluster.News{Services: all.Services})
		if restarted.Update(time.Time{}); !maps.Equal(restarted.beyond(), after) {
			t.Fatalf("step %d: these exceed a share: %v, and after a restart %v", step, after, restarted.beyond())
		}
	}
	if len(all.beyond()) == 0 {
		t.Error("no share is exceeded in the end")
	}
}

func BenchmarkPodMovesWhileAShareIsExceeded(b *testing.B) {
	all := newTenants(b, defaultMemory)
	all.add("greedy", 2500, true)
	all.add("shop", 7500, false)
	key := all.addOne("shop", all.onNewNode(), false)
	for b.Loop() {
		svc := all.Services[key]
		svc.IPv4 = all.onNewNode()
		all.SetService(key, svc)
		all.Update(time.Time{})
	}
}
