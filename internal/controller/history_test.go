package controller

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"pgregory.net/rapid"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/property"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

// twoClasses is an API server with two Heralds of different classes that share pools. They see changes late and in any order.
type twoClasses struct {
	*rapid.T
	version  int
	services map[types.NamespacedName]*corev1.Service
	pools    []config.Pool
	heralds  []*herald
	now      time.Time
	// theirs contains the addresses that another load balancer wrote last and that must stay.
	theirs map[types.NamespacedName]string
	// settled contains the addresses of Services that have not been edited since the last rest.
	settled map[types.NamespacedName]string
}

type herald struct {
	class string
	state *state
	news  map[types.NamespacedName]bool // changes that it has not seen yet
	todo  map[types.NamespacedName]bool // Services that may need a write
}

// TestRandomHistoriesWithOtherControllers checks the rules of the package: no address is assigned twice, addresses of other
// load balancers stay, no Service loses an address because of others, and all writes end.
func TestRandomHistoriesWithOtherControllers(t *testing.T) {
	long.Computes(t)
	property.Check(t, 1000, func(t *rapid.T) {
		c := &twoClasses{T: t, services: map[types.NamespacedName]*corev1.Service{}, now: time.Unix(1000, 0), theirs: map[types.NamespacedName]string{}, settled: map[types.NamespacedName]string{}}
		for _, class := range []string{"", "example.com/b"} {
			c.heralds = append(c.heralds, &herald{class: class})
		}
		c.drawPools()
		for _, h := range c.heralds {
			c.restart(h)
		}
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			c.step()
			if rapid.IntRange(0, 3).Draw(t, "rest") == 0 {
				c.rest()
			}
		}
		c.rest()
	})
}

func (c *twoClasses) restart(h *herald) {
	h.state, h.news, h.todo = newState(h.class), map[types.NamespacedName]bool{}, map[types.NamespacedName]bool{}
	h.state.updatePools(c.pools)
	h.state.start(slices.Collect(maps.Values(c.services)), c.now)
}

// drawPools creates one or two pools of up to four addresses each.
func (c *twoClasses) drawPools() {
	c.pools = nil
	for i, name := range []string{"lan", "dmz"}[:rapid.IntRange(1, 2).Draw(c.T, "pools")] {
		var set netipx.IPSetBuilder
		set.AddRange(netipx.IPRangeFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(10 * i)}), netip.AddrFrom4([4]byte{192, 0, 2, byte(10*i + rapid.IntRange(0, 3).Draw(c.T, "size"))})))
		addresses, err := set.IPSet()
		if err != nil {
			c.Fatal(err)
		}
		c.pools = append(c.pools, config.Pool{Name: name, Addresses: addresses, AutoAssign: true})
	}
}

// step makes one random change.
func (c *twoClasses) step() {
	c.now = c.now.Add(time.Second)
	key := rapid.SampledFrom(historyKeys).Draw(c.T, "service")
	svc, exists := c.services[key]
	what := rapid.IntRange(0, 19).Draw(c.T, "what")
	c.Logf("%d %s", what, key.Name)
	if !exists || what < 11 {
		delete(c.settled, key)
	}
	switch {
	case !exists:
		svc := &corev1.Service{}
		svc.Namespace, svc.Name, svc.UID, svc.CreationTimestamp = key.Namespace, key.Name, types.UID(fmt.Sprint(c.version)), metav1.NewTime(c.now)
		svc.Spec.Type, svc.Spec.IPFamilies = corev1.ServiceTypeLoadBalancer, []corev1.IPFamily{v4}
		if rapid.Bool().Draw(c.T, "class") {
			svc.Spec.LoadBalancerClass = &c.heralds[1].class
		}
		c.write(svc)
	case what < 3:
		delete(c.services, key)
		delete(c.theirs, key)
		c.notify(key)
	case what < 8: // another load balancer writes
		theirs := rapid.SampledFrom([]string{"", "lb.example", "198.51.100.1", "192.0.2.1", "192.0.2.11", "192.0.2.1 and lb.example", "192.0.2.11 and 2001:db8::1"}).Draw(c.T, "theirs")
		svc = svc.DeepCopy()
		svc.Status.LoadBalancer.Ingress = nil
		delete(c.theirs, key)
		for one := range strings.SplitSeq(theirs, " and ") {
			if _, err := netip.ParseAddr(one); err == nil {
				svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: one})
			} else if one != "" {
				svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{Hostname: one})
			}
			if one != "" && !strings.HasPrefix(one, "192.0.2.") { // Herald may adopt or replace addresses of its pools
				c.theirs[key] = theirs
			}
		}
		svc.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "status", Manager: "other"}}
		if theirs == "" {
			svc.ManagedFields = nil
		}
		c.write(svc)
	case what < 11:
		svc = svc.DeepCopy()
		svc.Annotations = maps.Clone(svc.Annotations)
		if svc.Annotations == nil {
			svc.Annotations = map[string]string{}
		}
		svc.Annotations[service.AnnotationAddresses] = fmt.Sprintf("192.0.2.%d", rapid.IntRange(0, 3).Draw(c.T, "asked"))
		c.write(svc)
	case what == 11:
		c.restart(c.heralds[rapid.IntRange(0, 1).Draw(c.T, "herald")])
	case what == 12:
		c.rest()
		c.drawPools()
		clear(c.settled)
		for _, h := range c.heralds {
			h.state.updatePools(c.pools)
		}
	default:
		c.heralds[what%2].work(c, key)
	}
}

// write stores a new version of a Service. The Heralds see it later.
func (c *twoClasses) write(svc *corev1.Service) {
	c.version++
	svc.ResourceVersion = fmt.Sprint(c.version)
	c.services[keyOf(svc)] = svc
	c.notify(keyOf(svc))
}

func (c *twoClasses) notify(key types.NamespacedName) {
	for _, h := range c.heralds {
		h.news[key] = true
	}
}

// work lets a Herald see a Service and write its status. It reports whether there was anything to do.
func (h *herald) work(c *twoClasses, key types.NamespacedName) (busy bool) {
	if h.news[key] {
		busy = true
		delete(h.news, key)
		if svc := c.services[key]; svc != nil {
			h.state.update(svc, c.now)
		} else {
			h.state.deleteService(key)
		}
	}
	for _, k := range h.state.takeChanged() {
		h.todo[k] = true
	}
	e := h.state.services[key]
	if !h.todo[key] || e == nil {
		return busy
	}
	delete(h.todo, key)
	patch, err := kube.ServicePatch(e.svc, h.state.desired(e), c.now)
	if err != nil {
		c.Fatal(err)
	}
	svc := c.services[key]
	if patch == nil || svc == nil || svc.ResourceVersion != e.svc.ResourceVersion {
		return busy || patch != nil // a conflict: the newer version will be seen
	}
	c.Logf("  class %q writes %s: %s", h.class, key.Name, patch)
	after := c.patched(svc, patch)
	c.write(after)
	h.state.update(after, c.now)
	return true
}

func (c *twoClasses) patched(svc *corev1.Service, patch []byte) *corev1.Service {
	before, err := json.Marshal(svc)
	if err != nil {
		c.Fatal(err)
	}
	data, err := strategicpatch.StrategicMergePatch(before, patch, corev1.Service{})
	if err != nil {
		c.Fatal(err)
	}
	after := &corev1.Service{}
	if err := json.Unmarshal(data, after); err != nil {
		c.Fatal(err)
	}
	if _, wrote := kube.Fields(patch)["status.loadBalancer"]; wrote {
		after.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "status", Manager: "herald-controller"}}
	}
	return after
}

// historyKeys are the Services of the random histories.
var historyKeys = []types.NamespacedName{
	{Namespace: "web", Name: "a"}, {Namespace: "web", Name: "b"}, {Namespace: "web", Name: "c"}, {Namespace: "web", Name: "d"},
}

// finish lets the Heralds finish their work.
func (c *twoClasses) finish() {
	for rounds := 0; ; rounds++ {
		busy := false
		for _, h := range c.heralds {
			for _, key := range historyKeys {
				busy = h.work(c, key) || busy
			}
		}
		if !busy {
			break
		}
		if rounds > 50 {
			c.Fatalf("writes do not end: %s", c.state())
		}
	}
}

// rest calls finish, and checks the result.
func (c *twoClasses) rest() {
	c.finish()
	holders := map[netip.Addr]types.NamespacedName{}
	for _, key := range historyKeys {
		svc := c.services[key]
		if svc == nil {
			continue
		}
		if before := c.settled[key]; before != "" && shownBy(svc) != before && svc.Annotations[service.AnnotationAddresses] == "" {
			c.Fatalf("%v lost its addresses %q without an edit: %s", key, before, c.state())
		}
		if delete(c.settled, key); len(service.AddressesOf(svc).From(service.Virtual)) > 0 {
			c.settled[key] = shownBy(svc)
		}
		if theirs, ok := c.theirs[key]; ok && shownBy(svc) != theirs {
			c.Fatalf("%v showed %s of another load balancer, and now shows %s", key, theirs, shownBy(svc))
		}
		for _, h := range service.AddressesOf(svc).From(service.Virtual) {
			if other, taken := holders[h.Addr]; taken {
				c.Fatalf("%v is assigned to %v and to %v: %s", h.Addr, other, key, c.state())
			}
			holders[h.Addr] = key
		}
	}
}

func (c *twoClasses) state() string {
	var b strings.Builder
	for key, svc := range c.services {
		class := ""
		if svc.Spec.LoadBalancerClass != nil {
			class = *svc.Spec.LoadBalancerClass
		}
		fmt.Fprintf(&b, "\n  %v born %v class %q asks %s shows %s, %v", key, svc.CreationTimestamp.Unix(), class, svc.Annotations[service.AnnotationAddresses], shownBy(svc), service.Condition(svc))
	}
	return b.String()
}
