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

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

var advertisements = []string{
	"L2Advertisement a {}", "L2Advertisement a {distribution: AllNodes}", "BGPAdvertisement a {}", "BGPAdvertisement a {distribution: AllNodes}",
}

// history changes the cluster of a planner at random.
type history struct {
	*rand.Rand
	speaker
	members []network.Member
	owners  map[netip.Addr]string
}

func addressOf(service int) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 0, 2, byte(100 + service)})
}

func (h *history) node() string { return fmt.Sprint("n", 1+h.IntN(3)) }

// changeService changes, adds or deletes a Service.
func (h *history) changeService(i int) {
	policy := []corev1.ServiceExternalTrafficPolicy{"Cluster", "Cluster", "Local"}[h.IntN(3)]
	svc := plannertest.Service(fmt.Sprint("s", i), policy, addressOf(i).String())
	svc.Spec.Ports = []corev1.ServicePort{{Port: 443, Protocol: []corev1.Protocol{"TCP", "UDP", "SCTP"}[h.IntN(3)]}}
	var pods []string
	for pod := range h.IntN(4) {
		pods = append(pods, fmt.Sprintf("%c@%s", 'a'+pod, h.node()))
	}
	if h.IntN(8) == 0 {
		h.SetService(plannertest.Key(svc.Name), cluster.Service{})
	} else {
		h.SetService(plannertest.Key(svc.Name), clustertest.WithPods(svc, pods...))
	}
}

// step causes an event. It returns the addresses with another owner, and whether nodes may have changed.
func (h *history) step() (moved []netip.Addr, nodesChanged bool) {
	service, m := h.IntN(10), &h.members[1+h.IntN(2)]
	var some network.AddressFilter
	some.Add(addressOf(service))
	switch h.IntN(16) {
	case 0:
		m.Health.Steers = !m.Health.Steers
	case 1:
		m.Health.Draining = !m.Health.Draining
	case 2:
		nodes := []*corev1.Node{readyNode("n1"), readyNode("n2"), readyNode("n3")}
		nodes[h.IntN(3)].Spec.Unschedulable = true
		h.SetNodes(nodeFacts(nodes...))
	case 3, 4:
		m.Health.Lingering = some
	case 5, 6:
		m.Health.Flows = some
	case 7, 8:
		h.owners[addressOf(service)] = h.node()
		return []netip.Addr{addressOf(service)}, false
	case 9: // only time passes
		return nil, false
	default:
		h.changeService(service)
		return nil, false
	}
	h.SetMembers(h.members)
	return nil, true
}

func TestFollowingChangesEqualsPlanningAllAgain(t *testing.T) {
	for seed := range uint64(long.Choose(16, 2000)) {
		h := &history{Rand: rand.New(rand.NewPCG(seed, 1)), owners: map[netip.Addr]string{}}
		h.speaker = steeringNodes(t, advertisements[seed%4], "")
		h.members = []network.Member{h.Members["n1"], h.Members["n2"], h.Members["n3"]}
		follower, whole := h.Planner, New(h.State)
		follower.Owner = func(addr netip.Addr) string { return h.owners[addr] }
		if seed%64 < 4 { // these take longer
			useUpShare(h.speaker)
		}
		whole.Owner, whole.Shares.Memory = follower.Owner, follower.Shares.Memory
		var table steering.Table
		now, wake, followed := epoch, time.Time{}, 0
		const steps = 200
		for step := range steps {
			if now = now.Add(time.Duration(h.IntN(20_000)) * time.Millisecond); isDue(wake, now) {
				now = wake
			}
			moved, nodesChanged := h.step()
			addrs := slices.AppendSeq(moved, maps.Keys(h.State.Update(now).Addresses))
			entries, next, ok := follower.Follow(addrs, nodesChanged, now)
			if wake = next; ok {
				table.Put(entries)
				followed++
			} else {
				table, wake = follower.Update(now)
			}
			want, _ := whole.Update(now)
			if got := table.Only(slices.Collect(maps.Keys(table.Addresses))); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: the table is\n%+v, want\n%+v", seed, step, got, want)
			}
		}
		if followed < steps/2 {
			t.Errorf("seed %d: only %d of %d events were planned alone", seed, followed, steps)
		}
	}
}

func TestAddressesOfAClassGetWhatEachWouldGetAlone(t *testing.T) {
	for seed := range uint64(20) {
		h := &history{Rand: rand.New(rand.NewPCG(seed, 2)), owners: map[netip.Addr]string{}}
		h.speaker = steeringNodes(t, advertisements[seed%4], "")
		h.members = []network.Member{h.Members["n1"], h.Members["n2"], h.Members["n3"]}
		h.Owner = func(addr netip.Addr) string { return h.owners[addr] }
		for step := range 100 {
			h.step()
			now := epoch.Add(time.Duration(step) * time.Second)
			table, _ := h.Update(now)
			for addr := range table.Addresses {
				clear(h.search.classes)
				if alone := h.entry(addr, h.draft(addr), now); !alone.Equal(table.Entry(addr)) {
					t.Fatalf("seed %d, step %d: %s has %+v, and alone %+v", seed, step, addr, table.Entry(addr), alone)
				}
			}
		}
	}
}

// Each move of an address changes the health of two nodes, several times.
func TestReportOfConnectionsPlansOnlyTheirAddress(t *testing.T) {
	h := &history{Rand: rand.New(rand.NewPCG(1, 3)), speaker: steeringNodes(t, advertisements[0], "")}
	for i := range 100 {
		svc := plannertest.Service(fmt.Sprint("s", i), "Cluster", addressOf(i).String())
		h.SetService(plannertest.Key(svc.Name), clustertest.WithPods(svc, "a@n1"))
	}
	h.Update(epoch)
	later := epoch.Add(time.Hour)
	h.Update(later)
	n2 := h.Members["n2"]
	n2.Health.Lingering.Add(vipAddr)
	n2.Health.Misplaced = []netip.Addr{vipAddr.Next()}
	h.SetMembers([]network.Member{h.Members["n1"], n2, h.Members["n3"]})
	h.State.Update(later)
	entries, _, ok := h.Follow(nil, true, later)
	if !ok || len(entries) != 1 || !slices.Equal(entries[vipAddr].Search.Ask, []string{"n2"}) {
		t.Errorf("Follow returns %v for %v", ok, entries.Addresses())
	}
}

// Otherwise, each new flow would visit all nodes, and be lost while one of them is dead.
func TestNewServiceTrustsTheReportsSinceAnEarlierCordon(t *testing.T) {
	p := steeringNodes(t, "BGPAdvertisement a {}", "")
	p.Update(epoch)
	cordoned := readyNode("n3")
	cordoned.Spec.Unschedulable = true
	p.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2"), cordoned))
	now := epoch.Add(time.Hour)
	p.Update(now)
	p.Update(now.Add(steering.Settling))
	now = now.Add(time.Minute)
	p.SetService(shop, withUDP(443, "a@n2"))
	p.State.Update(now)
	if entries, _, ok := p.Follow([]netip.Addr{vipAddr}, false, now); !ok || !entries[vipAddr].FlowSearch.IsEmpty() {
		t.Errorf("Follow returns %t and %+v", ok, entries[vipAddr])
	}
}
