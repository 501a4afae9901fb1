package controller

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// poolsOf returns a pool lan with these addresses.
func poolsOf(t *testing.T, prefixes ...string) []config.Pool {
	t.Helper()
	var set netipx.IPSetBuilder
	for _, p := range prefixes {
		set.AddPrefix(netip.MustParsePrefix(p))
	}
	addresses, err := set.IPSet()
	if err != nil {
		t.Fatal(err)
	}
	return []config.Pool{{Name: "lan", Addresses: addresses, AutoAssign: true}}
}

// balanced returns a Service of type LoadBalancer that was created born seconds after the epoch.
func balanced(name string, born int64) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, UID: types.UID(name), ResourceVersion: "1", CreationTimestamp: metav1.Unix(born, 0)},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{v4}, Ports: []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 80}}},
	}
}

// wantAddress fails the test if a Service does not hold exactly this address. An empty want means no address.
func wantAddress(t *testing.T, b *state, when string, svc *corev1.Service, want string) {
	t.Helper()
	if e := b.services[keyOf(svc)]; want == "" && len(e.addresses) != 0 || want != "" && (len(e.addresses) != 1 || e.addresses[0].Addr.String() != want) {
		t.Errorf("%s, %s has %v, refused: %v; want %q", when, svc.Name, e.addresses, e.refusal, want)
	}
}

// A pool may contain the control plane's virtual address by mistake, or because a Service makes the API servers reachable.
func TestAPIServerAddressIsAssignedOnlyOnRequest(t *testing.T) {
	const virtual = "192.0.2.10"
	any, more, wrong, asks := balanced("any", 0), balanced("more", 1), balanced("wrong", 2), balanced("asks", 3)
	wrong.Spec.LoadBalancerIP, asks.Spec.LoadBalancerIP = virtual, virtual
	wrong.Annotations = map[string]string{service.AnnotationAddressPool: "other"}

	for _, startsWith := range [][]*corev1.Service{{any, more}, {any, more, wrong, asks}} {
		b := newState("")
		b.updatePools(poolsOf(t, "192.0.2.10/31"))
		b.updateAPIServers([]netip.Addr{netip.MustParseAddr(virtual), netip.MustParseAddr("10.96.0.1")})
		b.start(startsWith, time.Now())
		wantAddress(t, b, "at the start", any, "192.0.2.11")
		wantAddress(t, b, "at the start", more, "")
		b.update(wrong, time.Now())
		wantAddress(t, b, "when one is refused that asks for the address", more, "")
		b.update(asks, time.Now())
		wantAddress(t, b, "when one asks for the address", asks, virtual)
		b.deleteService(keyOf(asks))
		wantAddress(t, b, "when that one is deleted", more, "")
		b.update(asks, time.Now())
		wantAddress(t, b, "when it is made anew", asks, virtual)
	}
}

// A speaker does not report a link that is down, but its network still exists.
func TestBroadcastAddressStaysReservedWhileLinkIsDown(t *testing.T) {
	b := newState("")
	b.updatePools(poolsOf(t, "192.0.2.254/31"))
	b.hasSpeakers = true
	b.readSubnets(facts{speakers: allCurrent(speakerIn("n1", "192.0.2.0/24"))})
	first, second := balanced("first", 0), balanced("second", 1)
	b.start([]*corev1.Service{first, second}, time.Now())
	wantAddress(t, b, "while the link is up", first, "192.0.2.254")
	wantAddress(t, b, "while the link is up", second, "")
	b.readSubnets(facts{speakers: allCurrent(speakerIn("n1"))})
	b.allocateWaiting()
	wantAddress(t, b, "when it is down", second, "")
}

func TestNewAddressClearsAnnouncedCondition(t *testing.T) {
	b := newState("")
	b.hasSpeakers = true
	b.updatePools(poolsOf(t, "192.0.2.0/31"))
	svc := balanced("moves", 0)
	holding("lan", "192.0.2.0")(svc)
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAnnounced, Status: metav1.ConditionTrue, Reason: service.ReasonAnnounced, Message: "192.0.2.0 is announced by L2 from node n1"}}
	b.start([]*corev1.Service{svc}, time.Now())
	e := b.services[keyOf(svc)]
	if c := b.desired(e).Condition(service.ConditionAnnounced); c == nil {
		t.Error("after a restart, the condition is gone")
	}
	svc = svc.DeepCopy()
	svc.Spec.LoadBalancerIP = "192.0.2.1"
	b.update(svc, time.Now())
	wantAddress(t, b, "when it requests another address", svc, "192.0.2.1")
	if c := b.desired(e).Condition(service.ConditionAnnounced); c != nil {
		t.Errorf("it has another address, and says: %s", c.Message)
	}
}

// The cost of a new Service does not depend on the number of Services.
func TestNewServiceChangesNoOther(t *testing.T) {
	b := newState("")
	b.updatePools(poolsOf(t, "198.18.0.0/16"))
	var all []*corev1.Service
	for i := range 10_000 {
		all = append(all, balanced(fmt.Sprintf("s%05d", i), 0))
	}
	b.start(all, time.Now())
	if got := len(b.takeChanged()); got != len(all) {
		t.Fatalf("%d Services have an address, want %d", got, len(all))
	}

	one := balanced("one", 1)
	b.update(one, time.Now())
	touched := b.takeChanged()
	if touched = slices.Compact(touched); len(touched) != 1 || touched[0] != keyOf(one) {
		t.Errorf("a new Service changed %v, want only itself", touched)
	}
	if e := b.services[keyOf(one)]; len(e.addresses) != 1 {
		t.Errorf("it holds %v, refused: %v", e.addresses, e.refusal)
	}
}
