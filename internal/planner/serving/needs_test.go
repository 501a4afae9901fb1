package serving

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// This file compares the tables with the number of buckets from which the shares are made.

// site is a random cluster with many pools, each with its own subnet and advertisement. Only some nodes can serve each of them.
type site struct {
	speaker
	*rand.Rand
	nodes   []*corev1.Node
	members []network.Member
}

const poolsOfSite = 12

func newSite(t *testing.T, seed uint64, rules network.Rules) site {
	s := site{speaker: newSpeaker("n1"), Rand: rand.New(rand.NewPCG(seed, 3))}
	objects := []string{"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, nodeSelectors: [{matchLabels: {peers: 'true'}}]}"}
	for i := range poolsOfSite {
		kind := oneOf(s, "L2Advertisement", "BGPAdvertisement")
		setting := oneOf(s, "", "", "", ", followPods: false", ", nodeSelectors: [{matchLabels: {edge: 'true'}}]")
		objects = append(objects, fmt.Sprintf("IPAddressPool p%d {addresses: [10.0.%[1]d.0/24]}", i),
			fmt.Sprintf("%s p%d {ipAddressPools: [p%[2]d], distribution: AllNodes%s}", kind, i, setting))
	}
	s.SetConfig(plannertest.ParseConfig(t, objects...))
	for i := range oneOf(s, 4, 8, 30) {
		n, m := s.newNode(fmt.Sprint("n", i+1), rules)
		s.nodes, s.members = append(s.nodes, n), append(s.members, m)
	}
	return s
}

func oneOf[T any](s site, all ...T) T { return all[s.IntN(len(all))] }

func (s site) newNode(name string, rules network.Rules) (*corev1.Node, network.Member) {
	n := readyNode(name)
	n.Labels["edge"], n.Labels["peers"] = fmt.Sprint(s.IntN(2) == 0), fmt.Sprint(s.IntN(8) > 0)
	if s.IntN(10) == 0 {
		n.Labels[corev1.LabelNodeExcludeBalancers] = ""
	}
	m := alive(name, on("eth0", "192.0.2.0/24"), on("eth1", "10.0.0.0/21"))
	if s.IntN(2) == 0 {
		m.Health.Interfaces = append(m.Health.Interfaces, on("eth2", "10.0.8.0/21"))
	}
	m.Health.Rules, m.Health.Steers = rules, true
	return n, m
}

// pods returns pods on random nodes, in some states (see clustertest.WithPods).
func (s site) pods(count int, states ...string) (pods []string) {
	for pod := range count {
		pods = append(pods, fmt.Sprintf("%c@%s%s", 'A'+pod, oneOf(s, s.nodes...).Name, oneOf(s, states...)))
	}
	return pods
}

// addServices adds Services that spec returns, with pods in some states, at a number of addresses of each pool.
func (s site) addServices(addresses int, spec func() corev1.ServiceSpec, states ...string) {
	for i := range 200 {
		pods := s.pods(1+s.IntN(oneOf(s, 3, 2*len(s.nodes))), states...)
		addr, spec := netip.AddrFrom4([4]byte{10, 0, byte(i % poolsOfSite), byte(1 + i/poolsOfSite%addresses)}), spec()
		s.SetService(plannertest.Key(fmt.Sprint(i)), serviceWith(spec, spec.ExternalTrafficPolicy, addr, pods...))
	}
}

// buckets returns the number of buckets in the table.
func (s site) buckets() (all int) {
	s.SetNodes(nodeFacts(s.nodes...))
	s.SetMembers(s.members)
	table, _ := s.Update(epoch)
	sizes := map[string]int{}
	for _, set := range table.Sets {
		for _, g := range set.Groups() {
			sizes[g.Name()] = g.Size()
		}
	}
	for _, size := range sizes {
		all += size
	}
	return all
}

// ownAddresses is enough addresses that no Services of a site share one.
const ownAddresses = 100

// faults are what can happen to a node.
var faults = []func(*corev1.Node, *network.Member){
	func(_ *corev1.Node, m *network.Member) { *m = network.Member{} }, // it is dead
	func(_ *corev1.Node, m *network.Member) { m.Health = network.Health{} },
	func(_ *corev1.Node, m *network.Member) { m.Away, m.Health.Steers = true, false },
	func(_ *corev1.Node, m *network.Member) { m.Health.Steers = false },
	func(_ *corev1.Node, m *network.Member) { m.Health.Draining = true },
	func(_ *corev1.Node, m *network.Member) { m.Health.Unheard = true },
	func(_ *corev1.Node, m *network.Member) { m.Health.Outdated = true },
	func(_ *corev1.Node, m *network.Member) { m.Health.Impaired.IPv4 = true },
	func(_ *corev1.Node, m *network.Member) { m.Health.ServicePathDown = true },
	func(_ *corev1.Node, m *network.Member) { m.Health.Interfaces[1].Link = network.LinkSilent },
	func(n *corev1.Node, _ *network.Member) { n.Spec.Unschedulable = true },
}

// suffer gives faults to none, some or most of the other nodes. It may be the same one for all.
func (s *site) suffer() {
	eighths, kinds := oneOf(*s, 0, 1, 4, 8), faults
	if s.IntN(2) == 0 {
		kinds = faults[s.IntN(len(faults)):][:1]
	}
	for i := 1; i < len(s.nodes); i++ {
		if s.IntN(8) < eighths {
			oneOf(*s, kinds...)(s.nodes[i], &s.members[i])
		}
	}
	s.members = slices.DeleteFunc(s.members, func(m network.Member) bool { return m.Node == "" })
}

// addAnyServices adds Services of one or all kinds of traffic and policies. Some may share their address.
func (s site) addAnyServices() {
	kinds := oneOf(s, traffic, []corev1.ServiceSpec{oneOf(s, traffic...)})
	policies := oneOf(s, []corev1.ServiceExternalTrafficPolicy{"Cluster"}, []corev1.ServiceExternalTrafficPolicy{"Local"},
		[]corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"})
	s.addServices(oneOf(s, ownAddresses, 5), func() corev1.ServiceSpec {
		spec := oneOf(s, kinds...)
		spec.ExternalTrafficPolicy = oneOf(s, policies...)
		return spec
	}, "", "", "", "?", "!")
}

// With more, an address would exceed a share although its buckets fit. With fewer, a tenant could fill the container's memory.
func TestSharesCountTheBucketsOfTheTable(t *testing.T) {
	seeds, withBuckets := long.Choose(100, 2000), 0
	for seed := range uint64(seeds) {
		s := newSite(t, seed, []network.Rules{network.FlowRules, network.AnsweringRules}[seed%2])
		s.addAnyServices()
		if seed%4 < 2 { // it knew the nodes when they were healthy
			s.buckets()
		}
		s.suffer()
		buckets := s.buckets()
		if counted := s.Shares.Load().Buckets; buckets != counted {
			t.Errorf("seed %d: the table has %d buckets, and the shares count %d", seed, buckets, counted)
		}
		withBuckets += min(buckets, 1)
	}
	if withBuckets < seeds*3/4 {
		t.Errorf("only %d tables have buckets", withBuckets)
	}
}

func TestTableHasNoMoreBucketsThanFit(t *testing.T) {
	seeds, exceeded := long.Choose(40, 1000), 0
	for seed := range uint64(seeds) {
		s := site{speaker: newSpeaker("n1"), Rand: rand.New(rand.NewPCG(seed, 3))}
		s.SetConfig(plannertest.ParseConfig(t, "IPAddressPool p {addresses: [10.0.0.0/20]}", "L2Advertisement p {distribution: AllNodes}"))
		for i := range 30 {
			n, m := s.newNode(fmt.Sprint("n", i+1), network.FlowRules)
			m.Health.Interfaces[1] = on("eth1", "10.0.0.0/20")
			s.nodes, s.members = append(s.nodes, n), append(s.members, m)
		}
		s.addAnyServices()
		s.suffer()
		s.Shares.Memory = 1
		const fallbacks = 2 * steering.Buckets // for all nodes, and for those without a cordon
		if buckets := s.buckets(); buckets > leastRoom+fallbacks {
			t.Errorf("seed %d: the table has %d buckets, and %d fit", seed, buckets, leastRoom)
		}
		exceeded += min(s.Shares.Excess().Addresses, 1)
	}
	if exceeded < seeds/2 {
		t.Errorf("a share is exceeded with only %d seeds", exceeded)
	}
}

// The same pods are behind an IPv4 address with ARP and an IPv6 address with BGP. Healthy nodes have one set for both.
func TestFaultsOfNodesMakeNoAddressExceedAShare(t *testing.T) {
	for story, c := range map[string]struct {
		onSubnet, services int
		happen             func(*network.Member) // to all nodes but the first three
	}{
		"nodes die that never had the subnet": {3, 1000, func(m *network.Member) { *m = network.Member{} }},
		"their speakers start":                {3, 1000, func(m *network.Member) { m.Health = network.Health{} }},
		"IPv6 is impaired":                    {100, 300, func(m *network.Member) { m.Health.Impaired.IPv6 = true }},
		"the router is down":                  {100, 300, func(m *network.Member) { m.Health.Unheard = true }},
	} {
		s := site{speaker: newSpeaker("n1"), Rand: rand.New(rand.NewPCG(1, 3))}
		s.Shares.Memory = defaultMemory
		s.SetConfig(plannertest.ParseConfig(t, "BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}",
			"IPAddressPool four {addresses: [10.0.0.0/21]}", "L2Advertisement four {ipAddressPools: [four], distribution: AllNodes}",
			"IPAddressPool six {addresses: ['2001:db8::/112']}",
			"BGPAdvertisement six {ipAddressPools: [six], distribution: AllNodes, nodeSelectors: [{matchLabels: {edge: 'true'}}]}"))
		for i := range 100 {
			n, m := readyNode(fmt.Sprint("n", i+1)), alive(fmt.Sprint("n", i+1), on("eth0", "192.0.2.0/24"))
			if i < c.onSubnet {
				n.Labels["edge"], m.Health.Interfaces = "true", append(m.Health.Interfaces, on("eth1", "10.0.0.0/21"))
			}
			m.Health.Rules, m.Health.Steers = network.FlowRules, true
			s.nodes, s.members = append(s.nodes, n), append(s.members, m)
		}
		four, six := netip.MustParseAddr("10.0.0.0"), netip.MustParseAddr("2001:db8::")
		for range c.services {
			pods := s.pods(3, "")
			four, six = four.Next(), six.Next()
			for _, addr := range []netip.Addr{four, six} {
				svc := serviceWith(traffic[4], "Cluster", addr, pods...)
				svc.IPv6 = svc.IPv4
				s.SetService(plannertest.Key(addr.String()), svc)
			}
		}
		s.buckets()
		for i := 3; i < len(s.members); i++ {
			c.happen(&s.members[i])
		}
		s.members = slices.DeleteFunc(s.members, func(m network.Member) bool { return m.Node == "" })
		if buckets := s.buckets(); buckets == 0 || s.Shares.Excess().Addresses > 0 {
			t.Errorf("%s: the table has %d buckets, and the excess is %+v", story, buckets, s.Shares.Excess())
		}
	}
}

func TestServicesWithAPoolEachFitAsWithOnePool(t *testing.T) {
	const services = 400
	p := steeringNodes(t, "L2Advertisement all {}", "")
	p.Shares.Memory = 1
	objects := []string{"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"}
	for i := range services {
		addr := netip.AddrFrom4([4]byte{10, 0, byte(i / 200), byte(1 + i%200)})
		objects = append(objects, fmt.Sprintf("IPAddressPool p%d {addresses: [%s/32]}", i, addr),
			fmt.Sprintf("BGPAdvertisement p%d {ipAddressPools: [p%[1]d], distribution: AllNodes}", i))
		p.SetService(plannertest.Key(fmt.Sprint(i)), serviceWith(traffic[4], "Cluster", addr, "a@n1", "b@n2"))
	}
	p.SetConfig(plannertest.ParseConfig(t, objects...))
	table, _ := p.Update(epoch)
	if got, want := p.Shares.Load(), (Load{Buckets: steering.Buckets, Namespace: "web"}); got != want || len(table.Sets) != 1 {
		t.Errorf("the table has %d sets, and the shares count %+v", len(table.Sets), got)
	}
}
