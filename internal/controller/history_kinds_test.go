package controller

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/property"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// allKinds is a cluster with one Herald, pools of all kinds, three nodes, and a DHCP server.
type allKinds struct {
	*twoClasses
	herald  *herald
	objects [3]*v1beta1.IPAddressPool // nil for one that does not exist
	nodes   [3]*corev1.Node
	granted map[string]string // by MAC address
	seen    map[string]bool   // rare cases that occurred
}

// TestRandomHistoriesWithAllKindsOfPool checks that no two Services have the same address and port, that a request that
// cannot be met takes nothing away, that each leased address has its lease, and that a restart changes nothing.
func TestRandomHistoriesWithAllKindsOfPool(t *testing.T) {
	long.Computes(t)
	seen := map[string]bool{}
	property.Check(t, 500, func(t *rapid.T) {
		c := &allKinds{herald: &herald{}, granted: map[string]string{}, seen: seen}
		c.twoClasses = &twoClasses{
			T: t, services: map[types.NamespacedName]*corev1.Service{}, heralds: []*herald{c.herald}, now: time.Unix(1000, 0),
		}
		for i := range 3 {
			c.drawPool(i)
			c.drawNode(i)
		}
		c.restart()
		for range rapid.IntRange(5, 30).Draw(t, "steps") {
			c.step()
		}
		c.restartChangesNothing()
	})
	for _, want := range []string{"both origins", "a lease", "a lease of a pool without DHCP", "PortInUse", "an unmet request"} {
		if !seen[want] {
			t.Errorf("no history has %s", want)
		}
	}
}

func (c *allKinds) drawPool(i int) {
	p := &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("p", i), UID: types.UID(c.now.String())}}
	if before := c.objects[i]; before != nil {
		p.UID, p.Status = before.UID, before.Status
	}
	switch kind := rapid.SampledFrom([]string{"nodes", "list", "dhcp", "edge", "invalid", "none"}).Draw(c.T, "kind"); kind {
	case "list":
		p.Spec.Addresses = []string{fmt.Sprintf("192.0.2.%d/31", 100+2*i), fmt.Sprintf("2001:db8::10%d", i)}
	case "dhcp":
		p.Spec.DHCP = &v1beta1.PoolDHCP{MaxLeases: new(int32(2))}
	case "nodes", "edge":
		p.Spec.Nodes = &v1beta1.PoolNodes{Ports: []string{"80-82"}}
		p.Spec.Nodes.AddressType = rapid.SampledFrom([]string{"", "InternalIP", "ExternalIP", "Both"}).Draw(c.T, "type")
		if kind == "edge" {
			p.Spec.Nodes.Selectors = []metav1.LabelSelector{{MatchLabels: map[string]string{"edge": "true"}}}
		}
	case "none":
		p = nil
	}
	c.objects[i] = p
}

func (c *allKinds) drawNode(i int) {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("n", i)}}
	n.Labels = map[string]string{"edge": fmt.Sprint(rapid.Bool().Draw(c.T, "edge"))}
	n.Annotations = map[string]string{cluster.AnnotationDrain: fmt.Sprint(rapid.Bool().Draw(c.T, "drained"))}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	n.Status.Addresses = []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: fmt.Sprint("192.0.2.1", i)},
		{Type: corev1.NodeExternalIP, Address: fmt.Sprint("203.0.113.1", i)},
		{Type: corev1.NodeInternalIP, Address: fmt.Sprint("2001:db8::1", i)},
	}[:rapid.SampledFrom([]int{1, 2, 3, 0}).Draw(c.T, "addresses")]
	c.nodes[i] = n
}

// facts returns the cluster. Only n0 has a speaker. It is behind NAT, and gets each lease that a pool lists.
func (c *allKinds) facts() facts {
	speaker := &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: "n0"}, Status: v1beta1.SpeakerStatus{
		ServiceProxy: v1beta1.ProxyOther, ExternalIPs: []v1beta1.ExternalIP{{Address: "203.0.113.10"}},
		Interfaces: []v1beta1.SpeakerInterface{{Subnets: []string{"198.51.100.0/24"}}},
	}}
	r := config.Resources{Pools: c.existing()}
	for _, p := range r.Pools {
		for _, l := range p.Status.Leases {
			if c.granted[l.MAC] == "" {
				c.granted[l.MAC] = fmt.Sprint("198.51.100.", len(c.granted)+1)
			}
			report := v1beta1.LeaseReport{MAC: l.MAC, Requested: l.Address, State: v1beta1.LeaseBound, Address: c.granted[l.MAC]}
			if l.ReleasedAt != nil {
				report.State = v1beta1.LeaseReleased
			}
			speaker.Status.Leases = append(speaker.Status.Leases, report)
		}
	}
	cfg, _ := config.New(r)
	return facts{
		now: c.now, config: cfg, pools: poolsInForce(cfg, r.Pools), objects: objectsOf(r), nodes: c.nodes[:], acting: true,
		speakers: reports.SpeakersOf([]*v1beta1.Speaker{speaker}, func(string) bool { return true }),
		services: func() []*corev1.Service { return slices.Collect(maps.Values(c.services)) },
	}
}

func (c *allKinds) existing() []*v1beta1.IPAddressPool {
	return slices.DeleteFunc(slices.Clone(c.objects[:]), func(p *v1beta1.IPAddressPool) bool { return p == nil })
}

func (c *allKinds) restart() {
	b := newState("")
	*c.herald = herald{state: b, news: map[types.NamespacedName]bool{}, todo: map[types.NamespacedName]bool{}}
	b.hasSpeakers = true
	b.setEndpoints(nil)
	b.configure(c.facts())
	b.read(c.facts(), nil, nil)
}

// step makes one random change.
func (c *allKinds) step() {
	c.now = c.now.Add(time.Second)
	key, i := rapid.SampledFrom(historyKeys).Draw(c.T, "service"), rapid.IntRange(0, 2).Draw(c.T, "index")
	steps := []string{"request", "work", "ports", "pool", "node", "rest", "delete", "crash", "restart"}
	switch what := rapid.SampledFrom(steps).Draw(c.T, "what"); {
	case c.services[key] == nil:
		svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}}
		svc.UID, svc.CreationTimestamp = types.UID(fmt.Sprint(c.version)), metav1.NewTime(c.now)
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		policies := []corev1.IPFamilyPolicy{
			corev1.IPFamilyPolicySingleStack, corev1.IPFamilyPolicyPreferDualStack, corev1.IPFamilyPolicyRequireDualStack,
		}
		wants(policies[i], v4, v6)(svc)
		c.write(c.withPools(c.withPorts(svc)))
	case what == "request":
		c.requestOtherPools(key)
	case what == "work":
		c.herald.work(c.twoClasses, key)
	case what == "ports":
		c.write(c.withPorts(c.services[key]))
	case what == "pool":
		c.drawPool(i)
		if c.herald.state.configure(c.facts()); c.objects[i] == nil {
			c.rest() // its leases are gone with it, so no later pool may have its addresses
		}
	case what == "node":
		c.drawNode(i)
		c.herald.state.updateNode(c.nodes[i])
	case what == "rest":
		c.rest()
	case what == "delete":
		delete(c.services, key)
		c.notify(key)
	case what == "crash":
		c.restart()
	default:
		c.restartChangesNothing()
	}
}

func (c *allKinds) withPorts(svc *corev1.Service) *corev1.Service {
	svc = svc.DeepCopy()
	svc.Spec.Ports = nil
	for _, port := range rapid.SampledFrom([][]int32{{80}, {81}, {80, 82}, {81, 82}, {80, 99}}).Draw(c.T, "ports") {
		svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Port: port})
	}
	return svc
}

func (c *allKinds) withPools(svc *corev1.Service) *corev1.Service {
	svc = svc.DeepCopy()
	names := rapid.SliceOfN(rapid.SampledFrom([]string{"p0", "p1", "p2", "not valid"}), 0, 3).Draw(c.T, "pools")
	fromPool(strings.Join(names, ","))(svc)
	return svc
}

// requestOtherPools checks that a Service has an address of each family afterwards that it had before. If it gets
// nothing for its request, it loses nothing.
func (c *allKinds) requestOtherPools(key types.NamespacedName) {
	c.rest()
	before := service.AddressesOf(c.services[key])
	c.write(c.withPools(c.services[key]))
	c.rest()
	req, _ := service.Of(c.services[key], "")
	isRequested := func(h service.Held) bool { return slices.Contains(req.Pools, h.Pool) }
	unmet := req.Fault != nil || len(req.Pools) > 0 && !slices.ContainsFunc(req.Held, isRequested)
	for _, had := range before {
		c.seen["an unmet request"] = c.seen["an unmet request"] || unmet
		sameFamily := func(h service.Held) bool { return h.Addr.Is4() == had.Addr.Is4() }
		if !slices.ContainsFunc(req.Held, sameFamily) || unmet && !req.Held.Has(had.Addr) {
			c.Fatalf("%v has lost %v: %s", key, had, c.state())
		}
	}
}

func (c *allKinds) restartChangesNothing() {
	c.rest()
	before := maps.Clone(c.services)
	c.restart()
	c.rest()
	for key, svc := range c.services {
		had, has := service.AddressesOf(before[key]).Addrs(), service.AddressesOf(svc).Addrs()
		if !slices.Equal(distinct(had), distinct(has)) || service.Condition(svc).Status != service.Condition(before[key]).Status {
			c.Fatalf("before the restart, %v had %v: %s", key, service.Condition(before[key]), c.state())
		}
	}
}

// rest lets Herald and the DHCP server finish their work, and checks the result.
func (c *allKinds) rest() {
	for quiet, rounds := 0, 0; quiet < 3; rounds++ { // a release and a lease take three rounds
		c.now = c.now.Add(releaseTime)
		before := c.version
		c.herald.state.updateParts(c.facts())
		for _, pool := range c.existing() {
			var status v1beta1.IPAddressPoolStatus
			partOf[*leasePart](c.herald.state).addStatus(pool, &status)
			pool.Status = status
		}
		c.finish()
		if quiet++; c.version != before {
			quiet = 0
		}
		if rounds > 50 {
			c.Fatalf("writes do not end: %s", c.state())
		}
	}
	holders := map[string]types.NamespacedName{}
	for key, svc := range c.services {
		all := service.AddressesOf(svc)
		c.seen[service.Condition(svc).Reason] = true
		c.seen["both origins"] = c.seen["both origins"] || all.From(service.Virtual) != nil && all.From(service.OnNode) != nil
		for _, h := range all {
			c.checkOrigin(key, h)
			for _, port := range service.Ports(svc) {
				if other, taken := holders[fmt.Sprint(h.Addr, port)]; taken {
					c.Fatalf("%v and %v have port %v on %v: %s", key, other, port, h.Addr, c.state())
				}
				holders[fmt.Sprint(h.Addr, port)] = key
			}
		}
	}
}

// checkOrigin checks that speakers would announce no address of a node, and renew each lease.
func (c *allKinds) checkOrigin(key types.NamespacedName, h service.Held) {
	ofNode := slices.ContainsFunc(c.nodes[:], func(n *corev1.Node) bool { return poolNodeOf(n).has(h.Addr) })
	if ofNode != (h.Origin == service.OnNode) {
		c.Fatalf("%v has %v: %s", key, h, c.state())
	}
	if !netip.MustParsePrefix("198.51.100.0/24").Contains(h.Addr) {
		return
	}
	for _, p := range c.existing() {
		renewed := func(l v1beta1.PoolLease) bool { return l.Address == h.Addr.String() && l.UnusedSince == nil }
		if slices.ContainsFunc(p.Status.Leases, renewed) {
			c.seen["a lease"] = true
			c.seen["a lease of a pool without DHCP"] = c.seen["a lease of a pool without DHCP"] || p.Spec.DHCP == nil
			return
		}
	}
	c.Fatalf("%v has %v without a lease: %s", key, h, c.state())
}
