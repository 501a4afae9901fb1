package routes

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
)

func TestNodeThatIsCutOffIsAvoided(t *testing.T) {
	prefix := netip.PrefixFrom(shopAddress, shopAddress.BitLen())
	both := []string{"a@n1", "b@n2"}
	for _, c := range []struct {
		story   string
		policy  corev1.ServiceExternalTrafficPolicy
		pods    []string
		link    network.LinkState
		lasts   time.Duration
		avoided bool
	}{
		{"a pod is on the lost node", "Cluster", both, network.LinkRouted, cluster.PassingTime, true},
		{"the fault passes", "Cluster", both, network.LinkRouted, 10 * time.Second, false},
		{"it has the only pod", "Cluster", both[:1], network.LinkWorks, time.Hour, false},
		{"it uses only its own pod", "Local", both, network.LinkRouted, time.Hour, false},
		{"it has lost its gateway too", "Local", both, network.LinkWorks, cluster.PassingTime, true},
	} {
		t.Run(c.story, func(t *testing.T) {
			r := newRack(t)
			usual := r.routesOf(prefix)
			r.shop.Spec.ExternalTrafficPolicy = c.policy
			r.SetService(key("shop"), clustertest.WithPods(r.shop, c.pods...))
			for _, link := range []network.LinkState{network.LinkRouted, c.link} {
				own := &r.members[0].Health
				own.Interfaces = slices.Clone(own.Interfaces)
				own.Interfaces[0].Link = link
				r.SetMembers(r.members[:1])
				r.Update(epoch)
			}
			routes, changed := r.Update(epoch.Add(c.lasts))[prefix]
			if changed != c.avoided || changed && len(routes) != len(usual) {
				t.Fatalf("the routes have changed: %t, to %+v", changed, routes)
			}
			r.SetMembers(r.members)
			if routes := r.Update(epoch.Add(c.lasts))[prefix]; c.avoided && !reflect.DeepEqual(routes, usual) {
				t.Errorf("the cluster is back, and the routes are %+v, want %+v", routes, usual)
			}
		})
	}
}

func TestNodeThatReachesTheOthersIsNotCutOffBecauseTheyHaveNoSpeakers(t *testing.T) {
	r := newRack(t)
	r.SetService(key("shop"), clustertest.WithPods(r.shop, "a@n1", "b@n2"))
	r.SetMembers(r.members[:1])
	r.Unattended = r.members[1:]
	r.Update(epoch)
	if changed := r.Update(epoch.Add(time.Hour)); len(changed) > 0 {
		t.Errorf("the routes have changed to %+v", changed)
	}
}

// Gossip cannot tell whether the other node has died, or this one is cut off. So this node announces its routes with a lower
// preference, and routers use them only if the other node's BGP session is down.
func TestNodeWithAFaultIsOnlyAFallbackForLostNodes(t *testing.T) {
	prefix := netip.PrefixFrom(shopAddress, shopAddress.BitLen())
	for fault, set := range map[string]func(*network.Health){
		"it is drained":            func(h *network.Health) { h.Draining = true },
		"its service path is down": func(h *network.Health) { h.ServicePathDown = true },
	} {
		t.Run(fault, func(t *testing.T) {
			r, now := newRack(t), epoch
			avoided := []network.Route{r.routesOf(prefix)[0].Leaving()}
			sees := func(members []network.Member) []network.Route {
				r.SetMembers(members)
				r.Update(now)
				now = now.Add(cluster.CommonFault)
				r.Update(now)
				return r.routes[prefix]
			}
			set(&r.members[0].Health)
			if routes := sees(r.members); len(routes) > 0 {
				t.Fatalf("another node is healthy, and the routes are %+v", routes)
			}
			if routes := sees(r.members[:1]); !reflect.DeepEqual(routes, avoided) {
				t.Errorf("the other node is lost, and the routes are %+v, want %+v", routes, avoided)
			}
			if routes := sees(r.members); len(routes) > 0 {
				t.Errorf("the other node is back, and the routes are %+v", routes)
			}
		})
	}
}
