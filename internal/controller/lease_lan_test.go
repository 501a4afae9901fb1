package controller

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/dhcp"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/leases"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/reports"
)

// leaseLAN joins the controller's leases with the planners and DHCP clients of three speakers, in virtual time. Each node
// has eth0 with the default route, and mgmt0 with the Node's address. Both networks have a server.
type leaseLAN struct {
	*leasing
	random       *rand.Rand
	pool         *v1beta1.IPAddressPool
	server, mgmt *leaseServer
	nodes        []*leaseNode
	owner        string // of all addresses
	linkDown     bool   // of all eth0
	writes       int
}

type leaseNode struct {
	speaker *v1beta1.Speaker
	state   *cluster.State
	planner *leases.Planner
	client  *dhcp.Client
	cutOff  bool // from the API server and the other nodes, but not from the DHCP server

	read time.Time // when it has last read and written the API
	seen []any     // what it has read then
	wake time.Time
}

// apiDelay is the longest time in which a speaker neither reads nor writes.
const apiDelay = time.Second

func inLeaseLAN(t *testing.T, seed uint64, maxLeases int32, test func(*leaseLAN)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leaseLAN{leasing: newLeasing(t, usualDHCP), random: rand.New(rand.NewPCG(seed, 0)), owner: "n1"}
		l.server, l.mgmt = newLeaseServer(t, "192.0.2.0/24", seed), newLeaseServer(t, "10.0.0.0/24", seed)
		l.pool = plannertest.Pool("lan")
		l.pool.Spec.DHCP = &v1beta1.PoolDHCP{MaxLeases: &maxLeases, Hostname: "{name}"}
		for i := range 3 {
			n := &leaseNode{speaker: &v1beta1.Speaker{}}
			n.speaker.Name = fmt.Sprint("n", i+1)
			l.nodes = append(l.nodes, n)
			l.restartSpeaker(n)
			t.Cleanup(func() { n.client.Close() })
		}
		l.restartController()
		l.run(apiDelay)
		test(l)
	})
}

// restartController applies the pool, and keeps only what its status has of the leases.
func (l *leaseLAN) restartController() {
	r := config.Resources{Pools: []*v1beta1.IPAddressPool{l.pool.DeepCopy()}}
	pools := plannertest.Config(l.t, r.Pools).Pools
	l.updatePools(pools)
	l.part.tables = nil
	l.part.updateTables(pools, objectsOf(r))
}

func (l *leaseLAN) restartSpeaker(n *leaseNode) {
	if n.client != nil {
		n.client.Close()
	}
	name := n.speaker.Name
	n.state, n.seen = cluster.New(name), nil
	n.planner = leases.New(name, n.state, func(netip.Addr) string { return l.owner })
	servers := map[string]*leaseServer{"eth0": l.server, "mgmt0": l.mgmt}
	n.client = dhcp.New(log.NewNopLogger(), prometheus.NewRegistry(), func(on string) (dhcp.Conn, error) {
		return servers[on].dial(name), nil
	})
}

// run lets time pass.
func (l *leaseLAN) run(d time.Duration) {
	const tick = apiDelay / 2
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(tick)
		var speakers []*v1beta1.Speaker
		for _, n := range l.nodes {
			if n.cutOff {
				continue
			}
			if time.Since(n.read) >= apiDelay || l.random.IntN(2) == 0 {
				l.stepSpeaker(n)
			}
			speakers = append(speakers, n.speaker)
		}
		l.stepController(reports.SpeakersOf(speakers, func(string) bool { return true }))
	}
}

func (l *leaseLAN) stepController(all reports.Speakers) {
	l.updateSubnets(l.subnets.Update(all))
	l.facts.reports, l.facts.subnets, l.facts.now = all.Leases(), all.IPv4Subnets(), time.Now()
	l.after(0)
	for key, e := range l.services { // as after a write of its status
		for _, addr := range l.server.addresses() {
			if !e.addresses.Has(addr) {
				l.alloc.ReleaseAddress(key, addr)
			}
		}
	}
	l.allocateWaiting()
	var status v1beta1.IPAddressPoolStatus
	l.part.addStatus(l.pool, &status)
	l.pool.Status = status
}

func (l *leaseLAN) interfacesOf(i int) []network.Interface {
	all := []network.Interface{l.mgmt.nodeInterface("mgmt0", i)}
	if !l.linkDown {
		all = append(all, l.server.nodeInterface("eth0", i))
	}
	return all
}

func (l *leaseLAN) uplinks() []string {
	if l.linkDown {
		return nil
	}
	return []string{"eth0"}
}

func (l *leaseLAN) stepSpeaker(n *leaseNode) {
	n.read = time.Now()
	var members []network.Member
	for i, other := range l.nodes {
		if !other.cutOff {
			members = append(members, plannertest.Alive(other.speaker.Name, l.interfacesOf(i)...))
		}
	}
	seen := []any{l.pool.Status, l.owner, members}
	if !reflect.DeepEqual(seen, n.seen) || !n.wake.IsZero() && !n.read.Before(n.wake) {
		n.seen = seen
		l.plan(n, members)
	}
	status := v1beta1.SpeakerStatus{Leases: n.planner.Reports(n.client.Results())}
	for _, i := range n.state.Members[n.speaker.Name].Health.Interfaces {
		status.Interfaces = append(status.Interfaces, v1beta1.SpeakerInterface{Name: i.Name, Subnets: []string{i.Subnets[0].String()}})
	}
	if !reflect.DeepEqual(status, n.speaker.Status) {
		l.writes++
		n.speaker.Status, n.speaker.ResourceVersion = status, fmt.Sprint(l.writes)
	}
}

func (l *leaseLAN) plan(n *leaseNode, members []network.Member) {
	n.state.SetConfig(plannertest.Config(l.t, []*v1beta1.IPAddressPool{l.pool}))
	n.state.SetMembers(members)
	for _, m := range members {
		n.state.Nodes[m.Node] = cluster.NodeOf(plannertest.Node(m.Node, m.Health.Interfaces[0].IPv4.String()))
	}
	clear(n.state.Holders)
	for key, e := range l.services {
		for _, addr := range e.addresses.Addrs() {
			n.state.Holders[addr] = []types.NamespacedName{key}
		}
	}
	requests, wake := n.planner.Update(time.Now(), l.uplinks)
	n.client.Set(requests, leases.UsersIn(n.state))
	n.wake = wake
}

// leased creates a Service, and returns it with its address when it has a lease.
func (l *leaseLAN) leased(name string) (*corev1.Service, string) {
	l.t.Helper()
	svc := l.add(balanced(name, 0))
	l.run(time.Minute)
	return svc, l.isKnown("at first", svc)
}

// isKnown checks that a Service has the address and the host name of a lease of the server, and returns the address.
func (l *leaseLAN) isKnown(when string, svc *corev1.Service) string {
	l.t.Helper()
	own := l.of(svc)
	granted := l.server.leaseOf(own.MAC)
	if l.says(when, svc, granted.addr.String(), "True Bound"); granted.name != own.Hostname || time.Now().After(granted.ends) {
		l.t.Errorf("%s, the server has %+v for %+v", when, granted, own.PoolLease)
	}
	return own.Address
}
