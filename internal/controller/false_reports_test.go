package controller

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/reports"
)

// The tests of this file show what the token of one node's speaker cannot do, beside the true reports that look alike.

// speakerIn returns a Speaker with one interface for each subnet.
func speakerIn(node string, subnets ...string) *v1beta1.Speaker {
	s := &v1beta1.Speaker{}
	s.Name = node
	for i, subnet := range subnets {
		s.Status.Interfaces = append(s.Status.Interfaces, v1beta1.SpeakerInterface{Name: fmt.Sprint("eth", i), Subnets: []string{subnet}})
	}
	return s
}

func allCurrent(all ...*v1beta1.Speaker) reports.Speakers {
	for i, s := range all {
		s.ResourceVersion = fmt.Sprint(i + 1)
	}
	return reports.SpeakersOf(all, func(string) bool { return true })
}

// read passes Speakers to the leases. The last one is the newest.
func (l *leasing) read(speakers ...*v1beta1.Speaker) {
	all := allCurrent(speakers...)
	l.updateSubnets(l.subnets.Update(all))
	l.facts.reports, l.facts.subnets = all.Leases(), all.IPv4Subnets()
	l.after(0)
}

func TestOneNodeCannotMoveTheLeaseOfAnother(t *testing.T) {
	const lan, docker, own = "192.0.2.0/24", "172.17.0.0/16", "203.0.113.0/24"
	const held, near, far = "192.0.2.50", "192.0.2.77", "203.0.113.77"
	type cluster struct{ owner, other, reporter *v1beta1.Speaker }
	for _, c := range []struct {
		name     string
		reported string
		change   func(cluster)
		why      string // empty if the Service moves
	}{
		{"the owner renews the lease", near, func(cluster) {}, "node n1 renews the lease"},
		{"the address is in a subnet of the reporter", far, func(cluster) {}, "node n1 renews the lease"},
		{"the owner finds no server, and the reporter assists", near, func(c cluster) {
			c.owner.Status.Leases[0].State, c.reporter.Status.Leases[0].Assists = v1beta1.LeaseNoServer, true
		}, "node n1 renews the lease"},
		{"the reporter says that the others restart", near, func(c cluster) {
			c.reporter.Status.Gossip.Away = []string{"n1", "n2"}
		}, "node n1 renews the lease"},
		{"it says twice that they are missing", near, func(c cluster) {
			c.reporter.Status.Gossip = v1beta1.GossipStatus{Majority: true, Missing: []string{"n1", "n1", "n2", "n2"}}
		}, "node n1 renews the lease"},
		{"it is the owner, but alone in the subnet", far, func(c cluster) { c.owner.Status.Leases = nil }, "no other node has this subnet"},
		{"it is the owner, and names another network", "172.17.0.77", func(c cluster) { c.owner.Status.Leases = nil }, "no other node has this subnet"},

		{"it has taken the address over", near, func(c cluster) { c.owner.Status.Leases = nil }, ""},
		{"the former owner has died", near, func(c cluster) {
			dead := v1beta1.GossipStatus{Majority: true, Missing: []string{"n1"}}
			c.other.Status.Gossip, c.reporter.Status.Gossip = dead, dead
		}, ""},
		{"the former owner only assists", near, func(c cluster) { c.owner.Status.Leases[0].Assists = true }, ""},
		{"both have got the address", near, func(c cluster) { c.owner.Status.Leases[0].Address = near }, ""},
		{"the network has two subnets", far, func(c cluster) {
			c.owner.Status.Leases, c.other.Status.Interfaces[0].Subnets = nil, []string{lan, own}
		}, ""},
		{"no other node is on the network", far, func(c cluster) {
			c.owner.Status, c.other.Status = v1beta1.SpeakerStatus{}, v1beta1.SpeakerStatus{}
		}, ""},
	} {
		l := newLeasing(t, usualDHCP)
		web := l.add(balanced("web", 0))
		l.grant(web, held)
		all := cluster{speakerIn("n1", lan, docker), speakerIn("n2", lan, docker), speakerIn("n3", lan, docker, own)}
		bound := v1beta1.LeaseReport{MAC: l.of(web).MAC, Requested: held, State: v1beta1.LeaseBound, Address: held}
		all.owner.Status.Leases = []v1beta1.LeaseReport{bound}
		l.read(all.owner, all.other, all.reporter)
		bound.Address = c.reported
		all.reporter.Status.Leases = []v1beta1.LeaseReport{bound}
		c.change(all)
		if l.read(all.owner, all.other, all.reporter); c.why == "" {
			l.says("when "+c.name, web, c.reported, "True Bound")
			continue
		}
		l.says("when "+c.name, web, held, "Herald ignores the address "+c.reported+" that node n3 reports, because "+c.why)
		if declined := l.of(web).Declined; declined != "" {
			t.Errorf("when %s, %s is declined", c.name, declined)
		}
	}
}

func TestOnlyNodesOfThePoolReportFirstAddresses(t *testing.T) {
	l := newLeasing(t, usualDHCP)
	edge := labels.Set{"role": "edge"}
	advertisement := plannertest.Advertisement("edge", v1beta1.L2AdvertisementSpec{NodeSelectors: []metav1.LabelSelector{{MatchLabels: edge}}})
	l.facts.config = plannertest.Config(t, nil, advertisement)
	l.facts.labels = map[string]labels.Set{"n1": edge}
	web := l.add(balanced("web", 0))
	selected, other := speakerIn("n1", "192.0.2.0/24"), speakerIn("n2", "203.0.113.0/24")
	other.Status.Leases = []v1beta1.LeaseReport{{MAC: l.of(web).MAC, State: v1beta1.LeaseBound, Address: "203.0.113.77"}}
	l.read(selected, other)
	l.says("after the report of another node", web, "", "no L2Advertisement of the pool selects this node")
	selected.Status.Leases = []v1beta1.LeaseReport{{MAC: l.of(web).MAC, State: v1beta1.LeaseBound, Address: "192.0.2.50"}}
	l.read(selected, other)
	l.says("after that of the only node in the subnet", web, "192.0.2.50", "True Bound")
}

func TestSubnetsOfOneNodeCannotUseUpAPool(t *testing.T) {
	const lan = "192.0.2.0/24"
	for _, c := range []struct {
		pool string
		want int // free addresses
	}{
		{"192.0.2.64/26", 64},                    // the other nodes contradict
		{"198.51.100.64/26", 64 - 2*8 - 2*64/16}, // eight small subnets, and the ends of each /28
	} {
		b := newState("")
		b.hasSpeakers = true
		b.updatePools(poolsOf(t, c.pool))
		var subnets []string
		for bits := 30; bits >= 26; bits-- {
			pool := netip.MustParsePrefix(c.pool)
			for addr := pool.Addr(); pool.Contains(addr); addr = addr.Next() {
				subnets = append(subnets, netip.PrefixFrom(addr, bits).String())
			}
		}
		b.readSubnets(facts{speakers: allCurrent(speakerIn("n1", lan), speakerIn("n2", lan), speakerIn("n3", subnets...))})
		var services []*corev1.Service
		for i := range 64 {
			services = append(services, balanced(fmt.Sprint("s", i), int64(i)))
		}
		b.start(services, time.Now())
		served := func() (n int) {
			for _, e := range b.services {
				n += len(e.addresses)
			}
			return n
		}
		if served() < c.want {
			t.Errorf("pool %s serves %d Services, want at least %d", c.pool, served(), c.want)
		}
		if b.readSubnets(facts{speakers: allCurrent(speakerIn("n1", lan), speakerIn("n2", lan))}); served() != 64 {
			t.Errorf("after the node is deleted, pool %s serves %d Services", c.pool, served())
		}
	}
}

// The node writes its reports before the true owner, and chooses their times.
func TestOneNodeCannotReplaceAnAddressThatAnotherAnnounces(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.1-192.0.2.2")
		w.node("n1")
		w.node("n2")
		w.start("")
		w.service("shop")
		w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		w.announces("n1", byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 1))
		w.says("at first", "shop", "True Announced 192.0.2.1 is announced by L2 from node n1")
		w.announces("n2", byL2("n2", "192.0.2.1", v1beta1.RoleOwner, 2))
		w.says("then", "shop", "True Announced 192.0.2.1 is announced by L2 from node n2")
		w.announces("n1", taken("192.0.2.1"))
		time.Sleep(time.Minute)
		w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
	})
}
