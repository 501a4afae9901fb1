package serving

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// This file compares the tables with the number of buckets from which package cluster makes the shares.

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

// update lets a State read the nodes of the site.
func (s site) update(state *cluster.State) {
	state.SetNodes(nodeFacts(s.nodes...))
	state.SetMembers(s.members)
	state.Update(epoch)
}

// buckets returns the number of buckets in the table.
func (s site) buckets() (all int) {
	s.update(s.State)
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

// Otherwise, an address would exceed a share although its buckets fit.
func TestSharesCountTheBucketsOfAHealthyCluster(t *testing.T) {
	for seed := range uint64(60) {
		s := newSite(t, seed, network.FlowRules)
		policy := oneOf[corev1.ServiceExternalTrafficPolicy](s, "Cluster", "Local")
		kinds := oneOf(s, traffic[:6], traffic[:6], traffic[6:]) // a cordon treats PreferSameNode differently
		s.addServices(ownAddresses, func() corev1.ServiceSpec {
			spec := oneOf(s, kinds...)
			spec.ExternalTrafficPolicy = policy
			return spec
		}, "", "", "?")
		if buckets, counted := s.buckets(), s.Shares.Load().Buckets; buckets == 0 || buckets != counted {
			t.Errorf("seed %d: the table has %d buckets, and the shares count %d", seed, buckets, counted)
		}
	}
}

// Otherwise, a tenant could fill the container's memory, or a cordon could.
func TestFaultsAddNoBucketsToThoseThatTheSharesCount(t *testing.T) {
	for seed := range uint64(100) {
		s := newSite(t, seed, []network.Rules{network.FlowRules, network.AnsweringRules}[seed%2])
		for i := range s.nodes {
			health := &s.members[i].Health
			s.nodes[i].Spec.Unschedulable, health.Steers, health.Draining = s.IntN(8) == 0, s.IntN(8) > 0, s.IntN(8) == 0
			health.Unheard = s.IntN(8) == 0
		}
		kinds := oneOf(s, traffic, []corev1.ServiceSpec{oneOf(s, traffic...)})
		policies := oneOf(s, []corev1.ServiceExternalTrafficPolicy{"Cluster"}, []corev1.ServiceExternalTrafficPolicy{"Local"},
			[]corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"})
		s.addServices(oneOf(s, ownAddresses, 5), func() corev1.ServiceSpec {
			spec := oneOf(s, kinds...)
			spec.ExternalTrafficPolicy = oneOf(s, policies...)
			return spec
		}, "", "", "", "?", "!")
		const selections = 6                                                // by the kind of advertisement, its nodes and the subnet
		const common = selections * (steering.Buckets + steering.Buckets/2) // for all nodes, and for those without a cordon
		if buckets, counted := s.buckets(), s.Shares.Load().Buckets; buckets == 0 || buckets > counted+common {
			t.Errorf("seed %d: the table has %d buckets, and the shares count %d", seed, buckets, counted)
		}
	}
}

// With one selection of nodes, the bound is closer.
func TestTableHasNoMoreBucketsThanTheSharesCount(t *testing.T) {
	for seed := range uint64(4 * len(traffic) * 6) {
		s := site{speaker: steeringNodes(t, "L2Advertisement all {distribution: AllNodes}", ""), Rand: rand.New(rand.NewPCG(seed, 3))}
		policy := []corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"}[seed%2]
		rules := []network.Rules{network.FlowRules, network.AnsweringRules}[seed/2%2]
		spec := traffic[int(seed/4)%len(traffic)]
		for i := range oneOf(s, 4, 8, 30) {
			m, n := s.Members["n1"], readyNode(fmt.Sprint("n", i+1))
			m.Node, m.Health.Rules, m.Health.Steers, n.Spec.Unschedulable = n.Name, rules, s.IntN(8) > 0, s.IntN(8) == 0
			s.nodes, s.members = append(s.nodes, n), append(s.members, m)
		}
		for i := range 100 {
			pods := s.pods(1+s.IntN(len(s.nodes)), "", "", "", "?", "!")
			s.SetService(plannertest.Key(fmt.Sprint(i)), serviceWith(spec, policy, addressOf(i), pods...))
		}
		const common = 2 * steering.Buckets // for all nodes, and for those without a cordon
		if buckets, counted := s.buckets(), s.Shares.Load().Buckets; buckets == 0 || buckets > counted+common {
			t.Errorf("seed %d: the table has %d buckets, and the shares count %d", seed, buckets, counted)
		}
	}
}

func TestEqualSetsCountSeparatelyIfTheyCanPart(t *testing.T) {
	v6, routed, second := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("10.1.0.1"), netip.MustParseAddr("10.0.0.1")
	udp, sameNode := traffic[1], traffic[1]
	sameNode.TrafficDistribution = traffic[6].TrafficDistribution
	for story, c := range map[string]struct {
		other  cluster.Service // beside one with UDP and pods on n1 and n2
		policy corev1.ServiceExternalTrafficPolicy
		happen func(*corev1.Node, *network.Health) // to n2
	}{
		"only one avoids a cordon": {serviceWith(sameNode, "Cluster", addressOf(1), "a@n1", "b@n2"), "Cluster",
			func(n *corev1.Node, _ *network.Health) { n.Spec.Unschedulable = true }},
		"one family is impaired": {serviceWith(udp, "Cluster", v6, "a@n1", "b@n2"), "Cluster",
			func(_ *corev1.Node, h *network.Health) { h.Impaired.IPv4 = true }},
		"routers do not hear it": {serviceWith(udp, "Local", routed, "a@n1", "b@n2"), "Local",
			func(_ *corev1.Node, h *network.Health) { h.Unheard = true }},
		"one link is silent": {serviceWith(udp, "Local", second, "a@n1", "b@n2"), "Local",
			func(_ *corev1.Node, h *network.Health) { h.Interfaces[1].Link = network.LinkSilent }},
		"one pod there terminates": {serviceWith(udp, "Local", addressOf(1), "a@n1", "b@n2!"), "Local", func(*corev1.Node, *network.Health) {}},
	} {
		s := site{speaker: newSpeaker("n1")}
		s.SetConfig(plannertest.ParseConfig(t, "BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}",
			"IPAddressPool lan {addresses: [192.0.2.0/24, 10.0.0.0/24, '2001:db8::/120']}", "IPAddressPool routed {addresses: [10.1.0.0/24]}",
			"L2Advertisement lan {ipAddressPools: [lan], distribution: AllNodes}",
			"BGPAdvertisement routed {ipAddressPools: [routed], distribution: AllNodes}"))
		for _, name := range []string{"n1", "n2", "n3"} {
			m := alive(name, on("eth0", "192.0.2.0/24", "2001:db8::/64"), on("eth1", "10.0.0.0/24"))
			m.Health.Rules, m.Health.Steers = network.FlowRules, true
			s.nodes, s.members = append(s.nodes, readyNode(name)), append(s.members, m)
		}
		c.happen(s.nodes[1], &s.members[1].Health)
		c.other.IPv6 = c.other.IPv4
		s.SetService(plannertest.Key("other"), c.other)
		s.SetService(shop, serviceWith(udp, c.policy, vipAddr, "a@n1", "b@n2"))
		const oneSet = 12 + 256
		if buckets, counted := s.buckets(), s.Shares.Load().Buckets; buckets != 2*oneSet || counted != buckets {
			t.Errorf("%s: the table has %d buckets, and the shares count %d", story, buckets, counted)
		}
	}
}

func TestSharesFollowTheNodesThatCanServe(t *testing.T) {
	for seed := range uint64(20) {
		s := newSite(t, seed, network.FlowRules)
		s.addServices(oneOf(s, ownAddresses, 5), func() corev1.ServiceSpec {
			spec := oneOf(s, traffic...)
			spec.ExternalTrafficPolicy = oneOf[corev1.ServiceExternalTrafficPolicy](s, "Cluster", "Local")
			return spec
		}, "", "", "?", "!")
		for step := range 10 {
			i := s.IntN(len(s.nodes))
			s.nodes[i], s.members[i] = s.newNode(s.nodes[i].Name, network.FlowRules)
			s.members[i].Health.Unheard, s.members[i].Health.Impaired.IPv4 = s.IntN(4) == 0, s.IntN(4) == 0
			s.update(s.State)
			restarted := cluster.New("n2")
			restarted.Read(cluster.News{Config: s.Config, Services: s.Services})
			if s.update(restarted); restarted.Shares.Load() != s.Shares.Load() {
				t.Fatalf("seed %d, step %d: the shares count %+v, and after a restart %+v", seed, step, s.Shares.Load(), restarted.Shares.Load())
			}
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
	if got, want := p.Shares.Load(), (cluster.Load{Buckets: steering.Buckets, Namespace: "web"}); got != want || len(table.Sets) != 1 {
		t.Errorf("the table has %d sets, and the shares count %+v", len(table.Sets), got)
	}
}
