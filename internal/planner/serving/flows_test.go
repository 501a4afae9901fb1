package serving

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// withUDP returns a Service with a UDP port and some pods.
func withUDP(port int32, pods string) cluster.Service {
	svc := plannertest.Service("shop", "Cluster", vip)
	svc.Spec.Ports = []corev1.ServicePort{{Port: port, Protocol: "UDP"}}
	return clustertest.WithPods(svc, strings.Fields(pods)...)
}

func askedForFlows(t steering.Table) (nodes []string) {
	for _, s := range t.FlowSearches {
		nodes = append(nodes, s.Ask...)
	}
	return nodes
}

// n1 looks for flows to an address, and only n3 may have some.
func TestOnlyNodesWithLastingFlowsAreAsked(t *testing.T) {
	type change func(n3 *network.Member)
	var (
		lasting  change = func(m *network.Member) { m.Health.Flows.Add(vipAddr) }
		lingers  change = func(m *network.Member) { m.Health.Lingering.Add(vipAddr) }
		starting change = func(m *network.Member) { m.Health.Steers = false }
		earlier  change = func(m *network.Member) { m.Health.Rules = network.AnsweringRules }
		flushed  change = func(m *network.Member) { lasting(m); m.Health.Flushed = true }
		dead     change = func(m *network.Member) { m.Node = "" }
	)
	type step struct {
		after time.Duration
		owner string // empty with BGP
		n3    change // nil if it steers, and reports nothing
		asked bool
	}
	for story, steps := range map[string][]step{
		"it has only short flows":     {{0, "n3", nil, true}, {0, "n1", nil, true}, {steering.Settling, "n1", nil, false}},
		"it falls silent after that":  {{0, "n3", nil, true}, {0, "n1", nil, true}, {steering.Settling, "n1", nil, false}, {0, "n1", starting, false}},
		"it has only TCP connections": {{0, "n1", lingers, false}},
		"it has sessions":             {{0, "n3", lasting, true}, {0, "n1", lasting, true}, {cacheTime, "n1", lasting, true}, {0, "n1", nil, false}},
		"its speaker restarts":        {{0, "n1", lasting, true}, {time.Minute, "n1", starting, true}, {time.Second, "n1", nil, false}},
		"it restarts without flows":   {{0, "n1", nil, false}, {0, "n1", starting, false}},
		"both speakers restart":       {{0, "n1", starting, true}, {time.Minute, "n1", starting, true}, {0, "n1", nil, false}},
		"it restarts as the owner":    {{0, "n3", starting, true}, {0, "n1", starting, true}, {time.Minute, "n1", starting, true}},
		"it has an earlier version":   {{0, "n3", earlier, false}, {0, "n1", earlier, false}},
		"it reaches no pods":          {{0, "n1", flushed, false}},
		"it dies":                     {{0, "n1", lasting, true}, {time.Minute, "n1", dead, false}},
		"routers use all nodes":       {{0, "", nil, true}, {steering.Settling, "", nil, false}, {0, "", lasting, true}, {0, "", nil, false}, {0, "", starting, false}},
	} {
		p, now := largeCluster("n1", 3, nil), epoch
		advertisement := map[bool]string{false: "L2Advertisement all {}", true: "BGPAdvertisement all {}"}[steps[0].owner == ""]
		p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", advertisement,
			"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"))
		p.SetService(shop, withUDP(443, "a@n2"))
		n1, n2, n3 := p.Members["n1"], p.Members["n2"], p.Members["n3"]
		p.State.Update(now.Add(-time.Minute))
		for i, step := range steps {
			members := []network.Member{n1, n2, n3}
			if step.n3 != nil {
				step.n3(&members[2])
			}
			p.SetMembers(slices.DeleteFunc(members, func(m network.Member) bool { return m.Node == "" }))
			p.Owner, now = func(netip.Addr) string { return step.owner }, now.Add(step.after)
			if table, _ := p.Update(now); slices.Contains(askedForFlows(table), "n3") != step.asked {
				t.Errorf("%s, step %d: n1 asks %v, want n3 among them: %t", story, i+1, askedForFlows(table), step.asked)
			}
		}
	}
}

// The flows of n3 may be too young to be in its report.
func TestNodeThatLosesAShareOfUDPIsAskedUntilItHasReported(t *testing.T) {
	p, now := steeringNodes(t, "L2Advertisement all {distribution: AllNodes}", ""), epoch
	for _, step := range []struct {
		after      time.Duration
		pods, want string
	}{
		{0, "a@n3", "[n3]"},
		{time.Minute, "a@n3 b@n1", "[n3]"},
		{steering.Settling, "a@n3 b@n1", "[]"},
		{0, "b@n1", "[n3]"},
		{steering.Settling, "b@n1", "[]"},
	} {
		p.SetService(shop, withUDP(443, step.pods))
		now = now.Add(step.after)
		table, _ := p.Update(now)
		if asked := askedForFlows(table); fmt.Sprint(asked) != step.want {
			t.Errorf("with the pods %q, n1 asks %v, want %s", step.pods, asked, step.want)
		}
	}
}

// n1 loses the cluster's network before n3 has reported its first session. Routers still use both, and n1 stops sending flows to n3.
func TestNodeThatIsLostWithAShareOfUDPIsAskedWhileItMayServe(t *testing.T) {
	p := largeCluster("n1", 3, nil)
	p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", "BGPAdvertisement all {distribution: AllNodes}",
		"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"))
	p.SetService(shop, withUDP(443, "a@n1 b@n2 c@n3"))
	p.State.Update(epoch.Add(-time.Minute))
	p.Update(epoch)
	if table, _ := p.Update(epoch.Add(time.Minute)); len(askedForFlows(table)) > 0 {
		t.Errorf("no node has reported flows, and n1 asks %v", askedForFlows(table))
	}
	p.SetMembers([]network.Member{p.Members["n1"]})
	if table, _ := p.Update(epoch.Add(2 * time.Minute)); fmt.Sprint(askedForFlows(table)) != "[n2 n3]" {
		t.Errorf("n1 serves all flows that reach it, and asks %v", askedForFlows(table))
	}
}

// n2 may still lack the rules for the address.
func TestNobodyIsAskedForTheFlowsOfANewService(t *testing.T) {
	p := steeringNodes(t, "BGPAdvertisement all {}", "")
	p.Update(epoch)
	for _, pods := range []string{"", "a@n2"} {
		p.SetService(shop, withUDP(443, pods))
		if table, _ := p.Update(epoch.Add(time.Minute)); len(askedForFlows(table)) > 0 {
			t.Errorf("with the pods %q, n1 asks %v", pods, askedForFlows(table))
		}
	}
}

func TestDNSIsNeverSearchedFor(t *testing.T) {
	p := steeringNodes(t, "L2Advertisement all {}", "")
	p.Owner = func(netip.Addr) string { return "n3" }
	p.SetService(shop, withUDP(network.DNSPort, "a@n2"))
	table, _ := p.Update(epoch)
	if len(table.UDP)+len(table.FlowSearches) > 0 {
		t.Errorf("the table has UDP for %v, and the searches %v", table.UDP, table.FlowSearches)
	}
}

// A flow that began on n3 breaks if an entry node sends it to a node that does not ask n3 yet.
func TestUDPGoesToNodesWithPodsOnlyAfterTheLastUpgrade(t *testing.T) {
	p := steeringNodes(t, "L2Advertisement all {distribution: AllNodes}", "")
	p.SetService(shop, withUDP(443, "a@n2"))
	n1, n2, n3 := p.Members["n1"], p.Members["n2"], p.Members["n3"]
	now := epoch
	for _, step := range []struct {
		story  string
		change func()
		byPods bool
	}{
		{"n3 has earlier rules", func() { n3.Health.Rules = network.AnsweringRules }, false},
		{"its new speaker starts", func() { n3.Health.Rules, n3.Health.Steers = network.FlowRules, false }, false},
		{"it steers", func() { n3.Health.Steers = true }, false},
		{"n2 has not noticed that", func() { now, n2.Health.SeesEarlierRules = now.Add(steering.Settling), true }, false},
		{"all nodes have", func() { n2.Health.SeesEarlierRules = false }, true},
		{"n3 restarts", func() { n3.Health.Steers = false }, true},
	} {
		step.change()
		var table steering.Table
		for range 2 { // n1 reports what it has seen, and reads its own report
			n1.Health.SeesEarlierRules = p.SeesEarlierRules()
			p.SetMembers([]network.Member{n1, n2, n3})
			table, _ = p.Update(now)
		}
		if set := table.Sets[table.Addresses[vipAddr]]; (fmt.Sprint(set.UDP) == "[{n2 1}]") != step.byPods {
			t.Errorf("%s: the set is %+v", step.story, set)
		}
	}
}

// The youngest flows of a node are in no report, so the others must ask it before their packets take another way.
func TestCordonMovesUDPOnlyWhileItsFlowsAreSearched(t *testing.T) {
	for _, distribution := range []string{"EntryNode", "AllNodes"} {
		for _, self := range []string{"n1", "n3"} {
			p, now := largeCluster(self, 3, nil), epoch
			p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}",
				"BGPAdvertisement all {distribution: "+distribution+"}",
				"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"))
			p.SetService(shop, withUDP(443, "a@n1 b@n2 c@n3"))
			p.State.Update(now.Add(-time.Minute))
			p.Update(now)
			for _, step := range []struct {
				after               time.Duration
				cordoned            bool // n3
				avoided             bool
				askedByN1, n3AsksN1 bool
			}{
				{after: time.Minute},
				{cordoned: true, askedByN1: true, n3AsksN1: true},
				{after: steering.Settling, cordoned: true, avoided: true, askedByN1: true, n3AsksN1: true},
				{after: steering.Settling, cordoned: true, avoided: true, n3AsksN1: distribution == "AllNodes"},
				{after: time.Minute, askedByN1: true, n3AsksN1: true},
				{after: 2 * steering.Settling},
			} {
				n3 := readyNode("n3")
				n3.Spec.Unschedulable, now = step.cordoned, now.Add(step.after)
				p.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2"), n3))
				table, _ := p.Update(now)
				other, want := "n3", step.askedByN1
				if self == "n3" {
					other, want = "n1", step.n3AsksN1
					if avoided := table.Sets[table.Addresses[vipAddr]].UDP != nil; avoided != step.avoided {
						t.Errorf("%s, %+v: n3 has the sets %v", distribution, step, table.Sets)
					}
				}
				if slices.Contains(askedForFlows(table), other) != want {
					t.Errorf("%s, %+v: %s asks %v", distribution, step, self, askedForFlows(table))
				}
			}
		}
	}
}
