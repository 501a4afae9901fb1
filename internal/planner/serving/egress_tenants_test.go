package serving

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

var tenantsPod = netip.MustParseAddr("10.244.1.3")

// tenants is the speaker of n1, where the Service shop has a pod with the policy Required.
type tenants struct {
	speaker
	members []network.Member
}

func newTenants(t *testing.T) *tenants {
	p, n1, n2, n3 := threeNodes(t)
	c := &tenants{p, []network.Member{n1, n2, n3}}
	for i := range c.members {
		h := &c.members[i].Health
		h.Steers, h.Interfaces = true, slices.Clone(h.Interfaces)
		h.Interfaces[0].MAC, h.Interfaces[0].IPv4 = network.MAC{2, 5: byte(i + 1)}, netip.AddrFrom4([4]byte{192, 0, 2, byte(10 + i)})
	}
	c.SetMembers(slices.Clone(c.members))
	distribute(t, p, v1beta1.DistributionEntryNode)
	c.SetService(shop, calling(vip, []int32{443}, podOnN1))
	return c
}

// calling returns a Service with the policy Required, and pods on n1.
func calling(addr string, ports []int32, pods ...netip.Addr) cluster.Service {
	svc := anywhere(addr)
	svc.Egress, svc.Ports, svc.Pods = v1beta1.EgressRequired, ports, map[netip.Addr]string{}
	for _, pod := range pods {
		svc.Pods[pod] = "n1"
	}
	return svc
}

// plan returns the Egress, and the problem of each Service with pods.
func (c *tenants) plan() (steering.Egress, map[types.NamespacedName]string) {
	table, _ := c.Update(epoch)
	e, reports := c.Egress(table.Links, epoch)
	problems := map[types.NamespacedName]string{}
	for _, r := range reports {
		problems[r.Service] = r.Problem
	}
	return e, problems
}

func ofTenant(name any) types.NamespacedName {
	return types.NamespacedName{Namespace: "tenant", Name: fmt.Sprint(name)}
}

// portsFrom returns some ports with the same distance.
func portsFrom(first, step, n int) (ports []int32) {
	for i := range n {
		ports = append(ports, int32(first+i*step))
	}
	return ports
}

func TestPortsOfAServiceCostOnlyItsOwnAddress(t *testing.T) {
	c := newTenants(t)
	before, _ := c.plan()
	c.SetPortsElsewhere(network.PortRanges{})
	told := c.SourcePorts()
	unharmed := func(story string) map[types.NamespacedName]string {
		t.Helper()
		e, problems := c.plan()
		if e.Pods[podOnN1] != before.Pods[podOnN1] || problems[shop] != "" {
			t.Errorf("%s: the shop's pod has %+v: %s", story, e.Pods[podOnN1], problems[shop])
		}
		if !slices.Equal(e.Holders, before.Holders) || e.OpenAt(netip.MustParseAddr(vip)) != before.Open || c.SourcePorts() != told {
			t.Errorf("%s: the source ports of the shop have changed", story)
		}
		return problems
	}

	c.SetService(ofTenant("media"), calling("192.0.2.101", portsFrom(1024, 64, 1008), tenantsPod))
	problems := unharmed("a Service has a port in each range")
	if got := problems[ofTenant("media")]; !strings.HasPrefix(got, "the 1008 ports of Services at 192.0.2.101 leave this node no source ports") {
		t.Errorf("that Service is told %q", got)
	}

	c.SetService(ofTenant("media"), calling("192.0.2.101", portsFrom(10_000, 1, 10_001), tenantsPod))
	if got := unharmed("it has 10,001 adjacent ports")[ofTenant("media")]; got != "" {
		t.Errorf("with adjacent ports, that Service is told %q", got)
	}
	var all network.PortRanges
	for r := range steering.Buckets {
		all.Add(r)
	}
	c.SetPortsElsewhere(all)
	unharmed("its pod has sent from ports that the Service had before")

	for i := range 63 {
		c.SetService(ofTenant(i), calling(fmt.Sprint("192.0.2.", 110+i), portsFrom(1024+1024*i, 64, 16)))
	}
	unharmed("many Services have a port in each range together")
	c.SetService(ofTenant("media"), cluster.Service{})
	unharmed("a Service is deleted")
}

func TestEachNamespaceHasAShareOfThePortsInTheRules(t *testing.T) {
	c := newTenants(t)
	for i := range 4 {
		svc := calling(fmt.Sprint("192.0.2.", 110+i), portsFrom(10_000, 1, 20_000), netip.AddrFrom4([4]byte{10, 244, 1, byte(10 + i)}))
		svc.CreationTimestamp = epoch.Add(-time.Duration(i) * time.Hour)
		c.SetService(ofTenant(i), svc)
	}
	newest := calling(vip, portsFrom(10_000, 1, 20_000), podOnN1)
	newest.CreationTimestamp = epoch.Add(time.Hour)
	c.SetService(shop, newest)
	e, problems := c.plan()
	for key, problem := range problems {
		if refused := strings.Contains(problem, "namespace tenant have more than 65536 ports"); refused != (key == ofTenant(0)) {
			t.Errorf("%s is told %q", key, problem)
		}
	}
	if len(problems) != 5 || len(e.Ports) != 4 || len(e.Addresses) != 4 {
		t.Errorf("of %d Services, the rules have %d addresses, and ports for %d", len(problems), len(e.Addresses), len(e.Ports))
	}
	c.SetService(ofTenant(3), cluster.Service{})
	if _, problems := c.plan(); problems[ofTenant(0)] != "" {
		t.Errorf("there is room now, but the Service is told %q", problems[ofTenant(0)])
	}
}

func TestPortsOfServicesWithoutEgressCountAtASharedAddress(t *testing.T) {
	c := newTenants(t)
	c.plan()
	revision := c.WithEgress.Revision
	other := anywhere("192.0.2.101")
	other.Ports = []int32{5060}
	c.SetService(ofTenant("pbx"), other)
	c.SetService(shop, calling(vip, []int32{443}, podOnN1, tenantsPod))
	if c.WithEgress.Revision != revision {
		t.Error("a Service without egress and a new pod make the planner read all Services with egress")
	}
	other.Held = anywhere(vip).Held
	c.SetService(ofTenant("pbx"), other)
	if e, _ := c.plan(); fmt.Sprint(e.Ports) != "map[192.0.2.100:[5060]]" {
		t.Errorf("the rules have the ports %v", e.Ports)
	}
	c.SetService(ofTenant("pbx"), cluster.Service{})
	if e, _ := c.plan(); len(e.Ports) > 0 {
		t.Errorf("the Service is deleted, and the rules have the ports %v", e.Ports)
	}
}

func TestNodesDivideThePortsAsAnEarlierBuildWhileOneHasIt(t *testing.T) {
	c := newTenants(t)
	c.SetService(shop, calling(vip, []int32{8080, 443}, podOnN1))
	nodes, reserved := []string{"n1", "n2", "n3"}, []uint16{443, 8080}
	hash := fnv.New32a()
	fmt.Fprint(hash, nodes, reserved)
	earlier := network.SourcePorts{Among: hash.Sum32()}
	c.SetPortsElsewhere(network.PortRanges{})
	var open network.PortRanges
	for _, step := range []struct {
		story    string
		n2       network.SourcePorts
		away     bool
		reserved []uint16
	}{
		{"n2 has the earlier build", earlier, false, reserved},
		{"its speaker is replaced", network.SourcePorts{}, true, reserved},
		{"the new one is there", network.SourcePorts{Among: network.Unknown, ByAddress: true}, false, nil},
		{"it is restarted", network.SourcePorts{}, true, nil},
	} {
		c.members[1].Health.Ports, c.members[1].Away = step.n2, step.away
		c.SetMembers(slices.Clone(c.members))
		e, problems := c.plan()
		if !slices.Equal(e.Holders, steering.HoldersOf(nodes, step.reserved)) || problems[shop] != "" {
			t.Errorf("%s: the ports are not divided without %v: %s", step.story, step.reserved, problems[shop])
		}
		if agrees := c.SourcePorts().Among == earlier.Among; agrees != (step.reserved != nil) {
			t.Errorf("%s: an earlier build sees that n1 agrees with it: %v", step.story, agrees)
		}
		if open.Without(e.Open).Len() > 0 {
			t.Errorf("%s: n1 has lost ranges", step.story)
		}
		open = e.Open
	}
}

// A tenant who may write EndpointSlices can write one again whenever Kubernetes has corrected it.
func TestAnotherNamespaceDoesNotTakeAPodWithEgress(t *testing.T) {
	c := newTenants(t)
	first := types.NamespacedName{Namespace: "a", Name: "a"}
	for range 2 {
		c.SetService(first, calling("192.0.2.101", nil, podOnN1))
		c.SetService(shop, calling(vip, []int32{443}, podOnN1, tenantsPod))
		e, problems := c.plan()
		if got := e.Pods[podOnN1].Address.String(); got != vip || !strings.Contains(problems[first], "is a pod of another namespace") {
			t.Errorf("the pod uses %s, and the other Service is told %q", got, problems[first])
		}
		c.SetService(first, calling("192.0.2.101", nil))
	}
	c.SetService(first, calling("192.0.2.101", nil, podOnN1))
	c.SetService(shop, calling(vip, []int32{443}))
	if e, _ := c.plan(); e.Pods[podOnN1].Address.String() != "192.0.2.101" {
		t.Errorf("a new pod has got the address of a deleted one, and has %+v", e.Pods[podOnN1])
	}
}

// A Speaker has room for the first v1beta1.MaxEgress.
func TestNamespacesTakeTurnsInTheReportsOnEgress(t *testing.T) {
	c := newTenants(t)
	for i := range v1beta1.MaxEgress + 1 {
		c.SetService(ofTenant(i), calling("192.0.2.101", nil, tenantsPod))
	}
	table, _ := c.Update(epoch)
	_, reports := c.Egress(table.Links, epoch)
	if at := slices.IndexFunc(reports, func(e Egress) bool { return e.Service == shop }); at != 1 {
		t.Errorf("the shop has place %d of %d", at, len(reports))
	}
}
