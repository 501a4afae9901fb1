package serving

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

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// defaultMemory is what Go may use of the default limit.
const defaultMemory = (256 << 20) / 10 * 9

// namespaces has Services with distribution AllNodes. Newer ones have lower addresses.
type namespaces struct {
	speaker
	members []network.Member
	last    netip.Addr
	created time.Time
	pairs   int // of nodes that have had pods
}

// perRack is the number of nodes in each of two racks.
const perRack = 120

func newNamespaces(t testing.TB, memory int64) *namespaces {
	all := &namespaces{speaker: newSpeaker("a0"), last: netip.MustParseAddr("10.0.255.255")}
	all.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [10.0.0.0/16]}", "L2Advertisement all {distribution: AllNodes}"))
	nodes := map[string]cluster.Node{}
	for i := range perRack {
		for _, name := range []string{fmt.Sprint("a", i), fmt.Sprint("b", i)} {
			m := alive(name, on("eth0", "10.0.0.0/16"))
			m.Health.Rules, m.Health.Steers = network.FlowRules, true
			nodes[name], all.members = cluster.Node{Name: name}, append(all.members, m)
		}
	}
	all.SetNodes(nodes)
	all.SetMembers(all.members)
	all.Shares.Memory = memory
	return all
}

// follow plans what has changed, as a speaker does.
func (t *namespaces) follow(nodesChanged bool, now time.Time) (wake time.Time) {
	_, wake, ok := t.Follow(slices.Collect(maps.Keys(t.State.Update(now).Addresses)), nodesChanged, now)
	if !ok {
		_, wake = t.Planner.Update(now)
	}
	return wake
}

// onNewNodes returns pods with which no other Service shares its buckets.
func (t *namespaces) onNewNodes() cluster.Backends {
	t.pairs++
	return cluster.Backends{Anywhere: true, Used: []string{fmt.Sprint("a", t.pairs%perRack), fmt.Sprint("b", t.pairs/perRack%perRack)}}
}

// addOne adds a Service. It has 12 buckets, or 1,024 with session affinity.
func (t *namespaces) addOne(namespace string, pods cluster.Backends, affinity bool) types.NamespacedName {
	t.last, t.created = t.last.Prev(), t.created.Add(time.Second)
	key, svc := types.NamespacedName{Namespace: namespace, Name: t.last.String()}, clustertest.Holds(pods, t.last.String())
	svc.Affinity, svc.CreationTimestamp = affinity, t.created
	t.SetService(key, svc)
	return key
}

func (t *namespaces) add(namespace string, services int, affinity bool) {
	for range services {
		t.addOne(namespace, t.onNewNodes(), affinity)
	}
	t.Update(epoch)
}

// beyond returns the namespace of each address that exceeds a share.
func (t *namespaces) beyond() map[netip.Addr]string {
	out := map[netip.Addr]string{}
	for addr, holders := range t.Holders {
		if !t.Granted(addr).FollowsPods {
			out[addr] = holders[0].Namespace
		}
	}
	return out
}

func (t *namespaces) countBeyond() map[string]int {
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
		all := newNamespaces(t, c.memory)
		if all.add("shop", c.services, c.affinity); all.Shares.Excess().Addresses+len(all.beyond()) > 0 {
			t.Errorf("%s: the excess is %+v", story, all.Shares.Excess())
		}
	}
}

func TestEachNamespaceHasAShareOfTheBuckets(t *testing.T) {
	all := newNamespaces(t, defaultMemory)
	all.add("greedy", 2000, true)
	newest := all.last
	all.add("many", 5000, false)
	all.add("few", 10, true)
	beyond := all.countBeyond()
	if len(beyond) != 1 || beyond["greedy"] > 1800 {
		t.Errorf("these exceed a share: %v, want only most of namespace greedy", beyond)
	}
	want := Excess{Addresses: beyond["greedy"], Namespaces: []string{"greedy"}, Example: newest}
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
	all := newNamespaces(t, 1)
	all.add("greedy", 20, true)
	want := all.beyond()
	all.add("greedy", 1, true)
	if want[all.last] = "greedy"; !maps.Equal(all.beyond(), want) {
		t.Errorf("these exceed the share: %v, want %v", all.beyond(), want)
	}
}

func TestAddressesWithTheSameNodesShareTheirBuckets(t *testing.T) {
	all := newNamespaces(t, defaultMemory)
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
	all, random := newNamespaces(t, 1), rand.New(rand.NewPCG(1, 2))
	var keys []types.NamespacedName
	steps, exceeded := long.Choose(200, 2000), 0
	for step := range steps {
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
			all.members[1].Health.Interfaces = []network.Interface{on("eth0", subnet)}
			all.SetMembers(all.members)
		default: // its pods join those of another Service, or leave them
			svc := all.Services[keys[some]]
			svc.IPv4 = []cluster.Backends{all.onNewNodes(), all.Services[keys[0]].IPv4}[random.IntN(2)]
			all.SetService(keys[some], svc)
		}
		wake := all.follow(step%25 <= 3, epoch)
		after := all.beyond()
		if !maps.Equal(before, after) && !isDue(wake, epoch) {
			t.Fatalf("step %d: other planners learn of the shares only at %s", step, wake)
		}
		changed := all.State.Update(epoch).Addresses
		for addr := range all.Holders {
			if _, isNamed := changed[addr]; before[addr] != after[addr] && !isNamed {
				t.Fatalf("step %d: planners do not learn that %s is distributed in another way", step, addr)
			}
		}
		restarted := newNamespaces(t, all.Shares.Memory)
		restarted.Read(cluster.News{Nodes: all.Nodes, Services: all.Services})
		restarted.SetMembers(all.members)
		if restarted.Update(epoch); !maps.Equal(restarted.beyond(), after) || restarted.Shares.Load() != all.Shares.Load() {
			t.Fatalf("step %d: these exceed a share: %v, and after a restart %v", step, after, restarted.beyond())
		}
		exceeded += min(len(after), 1)
	}
	if exceeded < steps/5 {
		t.Errorf("a share is exceeded in only %d steps", exceeded)
	}
}

// Otherwise, each upgrade would give clients with affinity another pod.
func TestSharesOutlastTheRestartOfASpeaker(t *testing.T) {
	all := newNamespaces(t, 1)
	for _, node := range []string{"a1", "b0"} { // without b0, these would have the same buckets
		all.addOne("greedy", cluster.Backends{Anywhere: true, Used: []string{"a1", node}}, true)
	}
	all.add("greedy", 20, true)
	want, b0, now := all.beyond(), all.members[1], epoch
	starting := b0
	starting.Health.Steers = false
	away := starting
	away.Away = true
	for _, m := range []network.Member{b0, away, starting, b0} {
		all.members[1], now = m, now.Add(time.Second)
		all.SetMembers(all.members)
		if all.follow(true, now); !maps.Equal(all.beyond(), want) {
			t.Errorf("while b0 is %+v, these exceed the share: %v, want %v", m, all.beyond(), want)
		}
	}
	all.SetMembers(slices.Delete(all.members, 1, 2))
	if all.follow(true, now); len(all.beyond()) >= len(want) {
		t.Errorf("after the death of b0, %d addresses exceed the share, and %d did before", len(all.beyond()), len(want))
	}
}

func BenchmarkPodMovesWhileAShareIsExceeded(b *testing.B) {
	all := newNamespaces(b, defaultMemory)
	all.add("greedy", 2500, true)
	all.add("shop", 7500, false)
	places := []cluster.Backends{all.onNewNodes(), all.onNewNodes()}
	key := all.addOne("shop", places[1], false)
	all.Update(epoch)
	for i := 0; b.Loop(); i++ {
		svc := all.Services[key]
		svc.IPv4 = places[i%2]
		all.SetService(key, svc)
		all.follow(false, epoch)
	}
}
