package controller

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/service"
)

func classed(class string) func(*corev1.Service) {
	return func(svc *corev1.Service) { svc.Spec.LoadBalancerClass = &class }
}

// showing sets a Service's ingress, as another load balancer would.
func showing(ingress ...corev1.LoadBalancerIngress) func(*corev1.Service) {
	return func(svc *corev1.Service) { svc.Status.LoadBalancer.Ingress = ingress }
}

// serviceWrites returns how often Herald wrote a Service.
func (w *world) serviceWrites(name string) (n int) {
	for _, request := range w.Writes() {
		if request == "PATCH services/status web/"+name {
			n++
		}
	}
	return n
}

func TestAddressesOfAnotherLoadBalancerStay(t *testing.T) {
	for name, theirs := range map[string]corev1.LoadBalancerIngress{"address": {IP: "203.0.113.5"}, "hostname": {Hostname: "lb-1.cloud.example"}} {
		virtual.Run(t, name, func(t *testing.T) {
			w := newWorld(t)
			w.service("shop", showing(theirs))
			w.start("")
			shown := func() string { return cmpIngress(w.Service("web", "shop")) }
			w.hasEvent("shop", corev1.EventTypeWarning, "AllocationFailed", theirs.IP+theirs.Hostname+" in status.loadBalancer was written by "+kubetest.Somebody)
			w.pool("lan", "192.0.2.0/24")
			w.service("marker")
			w.shows("marker", "192.0.2.0 @lan True:AddressAssigned")
			if got := shown(); got != theirs.IP+theirs.Hostname {
				t.Errorf("the status shows %q", got)
			}
			if c := service.Condition(w.Service("web", "shop")); c == nil || c.Reason != "ServedByOther" {
				t.Errorf("the condition is %v", c)
			}
			if n := w.serviceWrites("shop"); n != 1 {
				t.Errorf("Herald wrote %d times", n)
			}

			w.EditServiceStatus("web", "shop", showing())
			w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
		})
	}
}

// All Services that share an address are adopted, whether the pool or the Services exist first.
func TestSharedAddressOfAnotherLoadBalancerIsAdopted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, first := range []bool{true, false} {
			w := newWorld(t)
			if first {
				w.pool("lan", "192.0.2.0/24")
			}
			names := []string{"a", "b", "c"}
			for i, name := range names {
				w.service(name, showing(corev1.LoadBalancerIngress{IP: "192.0.2.150"}), func(svc *corev1.Service) {
					svc.Annotations = map[string]string{service.AnnotationAllowSharedIP: "everybody"}
					svc.Spec.Ports = []corev1.ServicePort{{Port: int32(8000 + i)}}
				})
			}
			w.start("")
			if !first {
				for _, name := range names {
					w.hasEvent(name, corev1.EventTypeWarning, "AllocationFailed", "was written by "+kubetest.Somebody)
				}
				w.pool("lan", "192.0.2.0/24")
			}
			for _, name := range names {
				w.shows(name, "192.0.2.150 @lan True:AddressAssigned")
			}
		}
	})
}

// Otherwise two load balancers would announce the same Service.
func TestServiceIsNotAdoptedPartly(t *testing.T) {
	for name, other := range map[string]corev1.LoadBalancerIngress{"address": {IP: "2001:db8::1"}, "hostname": {Hostname: "lb-1.cloud.example"}} {
		t.Run(name, func(t *testing.T) {
			b := newState("")
			b.updatePools(poolsOf(t, "192.0.2.1/32"))
			both, next := balanced("both", 0), balanced("next", 1)
			wants(corev1.IPFamilyPolicyRequireDualStack, v4, v6)(both)
			showing(corev1.LoadBalancerIngress{IP: "192.0.2.1"}, other)(both)
			b.start([]*corev1.Service{both, next}, time.Now())
			e := b.services[keyOf(both)]
			want := b.desired(e)
			reason := want.Condition(service.ConditionAllocated).Reason
			if len(want.Addresses) > 0 || !want.OthersIngress || reason != string(service.ServedByOther) {
				t.Errorf("Herald wants to write %+v, want nothing", want)
			}
			wantAddress(t, b, "while another load balancer uses the address", next, "")
			if other.IP == "" {
				return
			}
			b.updatePools(poolsOf(t, "192.0.2.1/32", "2001:db8::/64"))
			if want := b.desired(e); len(want.Addresses) != 2 {
				t.Errorf("Herald wants to write %+v, want both addresses", want)
			}
		})
	}
}

func cmpIngress(svc *corev1.Service) string {
	var out []string
	for _, i := range svc.Status.LoadBalancer.Ingress {
		out = append(out, i.IP+i.Hostname)
	}
	return strings.Join(out, " ")
}

// The other load balancer overwrites each write of Herald.
func TestHeraldYieldsToAnotherLoadBalancerThatServesEveryService(t *testing.T) {
	for name, theirs := range map[string][]corev1.LoadBalancerIngress{
		"nodes' addresses": {{IP: "198.51.100.11"}, {IP: "198.51.100.12"}}, "a hostname": {{Hostname: "lb.example"}},
		"an address of the pool": {{IP: "192.0.2.77"}},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			w := newWorld(t)
			w.pool("lan", "192.0.2.0/24")
			w.start("")
			w.service("shop")
			w.shows("shop", "192.0.2.0 @lan True:AddressAssigned")
			w.EditServiceStatus("web", "shop", showing(theirs...))
			wait.For(t, "the condition is about this", func() bool {
				c := service.Condition(w.Service("web", "shop"))
				return c.Reason == "ServedByOther" || strings.Contains(c.Message, "192.0.2.77")
			})
			w.service("marker")
			wait.For(t, "the marker is served", func() bool { return strings.HasSuffix(w.shown("marker"), "True:AddressAssigned") })
			if want := cmpIngress(&corev1.Service{Status: corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: theirs}}}); cmpIngress(w.Service("web", "shop")) != want {
				t.Errorf("the status shows %s, want %s", cmpIngress(w.Service("web", "shop")), want)
			}
			if n := w.serviceWrites("shop"); n > 3 {
				t.Errorf("Herald wrote %d times", n)
			}
		})
	}
}

// The other load balancer writes a new address of the pool after each write of Herald. The Service requests another pool, so Herald
// would replace any address that it adopted.
func TestLoadBalancerWithTheSameRangeChangesAnAddressOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.pool("routed", "203.0.113.0/24")
		stop := w.start("")
		w.service("shop", func(svc *corev1.Service) {
			svc.Annotations = map[string]string{service.AnnotationAddressPool: "routed"}
		})
		w.shows("shop", "203.0.113.0 @routed True:AddressAssigned")
		var theirs atomic.Uint32
		replace := func() {
			w.EditServiceStatus("web", "shop", showing(corev1.LoadBalancerIngress{IP: fmt.Sprint("192.0.2.", 100+theirs.Add(1)%100)}))
		}
		w.Written(func(r *http.Request) {
			if r.Method == http.MethodPatch && strings.HasSuffix(r.URL.Path, "/services/shop/status") {
				if shown := cmpIngress(w.Service("web", "shop")); !strings.HasPrefix(shown, "192.0.2.1") {
					t.Errorf("Herald replaced the address with %s", shown)
				}
				replace()
			}
		})
		replace()
		yielded := func() {
			t.Helper()
			wait.For(t, "Herald says who serves the Service", func() bool {
				c := service.Condition(w.Service("web", "shop"))
				return c.Reason == string(service.ServedByOther) && strings.Contains(c.Message, "was written by "+kubetest.Somebody)
			})
		}
		yielded()
		w.hasEvent("shop", corev1.EventTypeWarning, eventAddressReplaced, kubetest.Somebody+" replaced Herald's addresses")
		w.Written(nil)
		w.EditServiceStatus("web", "shop", showing())
		w.shows("shop", "203.0.113.0 @routed True:AddressAssigned") // the same as before
		replace()
		yielded()
		stop()
		w.start("") // it knows only what the API server shows
		w.service("marker")
		w.shows("marker", "192.0.2.0 @lan True:AddressAssigned")
		yielded()
		w.EditServiceStatus("web", "shop", showing())
		w.shows("shop", "203.0.113.0 @routed True:AddressAssigned")
	})
}

func TestReplacedAddressesAreReportedOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		w.service("contested")
		w.shows("contested", "192.0.2.0 @lan True:AddressAssigned")
		w.EditServiceStatus("web", "contested", showing(corev1.LoadBalancerIngress{IP: "198.51.100.1"}))
		w.hasEvent("contested", corev1.EventTypeWarning, eventAddressReplaced, "also serves this Service")
		w.service("next")
		w.shows("next", "192.0.2.1 @lan True:AddressAssigned")
		if n := len(slices.DeleteFunc(w.reasons("contested"), func(r string) bool { return r != eventAddressReplaced })); n != 1 {
			t.Errorf("%d events %s, want one", n, eventAddressReplaced)
		}
	})
}

func TestUsedAddressesAreNotAssigned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		node := &corev1.Node{}
		node.Name, node.Status.Addresses = "n1", []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: "n1"}, {Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}
		w.Create("nodes", node)
		speaker := &v1beta1.Speaker{}
		speaker.Name, speaker.Status.Interfaces = "n1", []v1beta1.SpeakerInterface{{Name: "eth0", Subnets: []string{"192.0.2.0/29", "2001:db8::/64", "10.0.0.1/32"}}}
		w.Create("speakers", speaker)
		w.service("other", classed("example.com/other"), showing(corev1.LoadBalancerIngress{IP: "192.0.2.2"}))
		w.service("external", func(svc *corev1.Service) {
			svc.Spec.Type, svc.Spec.ExternalIPs = corev1.ServiceTypeClusterIP, []string{"192.0.2.3"}
		})
		for name, spec := range map[string]corev1.ServiceSpec{
			"headless": {Type: corev1.ServiceTypeClusterIP, ClusterIP: corev1.ClusterIPNone}, "alias": {Type: corev1.ServiceTypeExternalName, ExternalName: "example.com"},
		} {
			w.service(name, func(svc *corev1.Service) {
				svc.Spec = spec
				svc.Spec.ExternalIPs = []string{"192.0.2.4"} // Kubernetes ignores these
			})
		}
		w.pool("lan", "192.0.2.0/29", "2001:db8::/126")
		w.start("")
		w.service("a", wants(corev1.IPFamilyPolicyRequireDualStack, v4, v6))
		w.shows("a", "192.0.2.4 2001:db8::1 @lan True:AddressAssigned")
		w.service("b")
		w.shows("b", "192.0.2.5 @lan True:AddressAssigned")
		w.service("c")
		w.shows("c", "192.0.2.6 @lan True:AddressAssigned")
		w.service("d")
		w.shows("d", "False:PoolExhausted")
		wait.For(t, "the pool says who has the others", func() bool {
			for _, c := range w.poolConditions("lan")() {
				if c.Type == "Available" {
					return strings.Contains(c.Message, "192.0.2.0 (the network address of 192.0.2.0/29)") && strings.Contains(c.Message, "192.0.2.1 (Node n1)") &&
						strings.Contains(c.Message, "and 3 more")
				}
			}
			return false
		})
		w.EditService("web", "external", func(svc *corev1.Service) { svc.Spec.ExternalIPs = nil })
		w.shows("d", "192.0.2.3 @lan True:AddressAssigned")
		w.service("e")
		w.shows("e", "False:PoolExhausted")
		w.Delete("services", "web", "other")
		w.shows("e", "192.0.2.2 @lan True:AddressAssigned")
		w.service("f")
		w.shows("f", "False:PoolExhausted")
		w.EditNode("n1", func(n *corev1.Node) { n.Status.Addresses = nil })
		w.shows("f", "192.0.2.1 @lan True:AddressAssigned")
	})
}

// If Herald is installed together with its users, Services already wait when the controller and the speakers start.
func TestFirstServiceGetsNoNetworkAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}})
		w.pool("lan", "192.0.2.0/24")
		w.service("first")
		w.start("")
		var reported sync.WaitGroup
		defer reported.Wait()
		reported.Go(func() {
			time.Sleep(300 * time.Millisecond) // the speaker reports late
			w.Create("speakers", &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: "n1"}})
			w.EditSpeaker("n1", func(s *v1beta1.Speaker) {
				s.Status.Interfaces = []v1beta1.SpeakerInterface{{Name: "eth0", Subnets: []string{"192.0.2.0/24"}}}
			})
		})
		w.shows("first", "192.0.2.1 @lan True:AddressAssigned")
	})
}

func TestServicesOfAnotherClassKeepTheirAddresses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		stop := w.start("")
		w.service("old")
		w.shows("old", "192.0.2.0 @lan True:AddressAssigned")
		stop()
		w.start("example.com/lb")
		w.service("new", classed("example.com/lb"))
		w.shows("new", "192.0.2.1 @lan True:AddressAssigned")
		if got, want := w.shown("old"), "192.0.2.0 @lan True:AddressAssigned"; got != want {
			t.Errorf("the Service of before shows %q, want %q", got, want)
		}
	})
}

func TestTwoHeraldsAssignNoAddressTwice(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("example.com/a")
		w.start("example.com/b")
		for _, name := range []string{"1", "2", "3", "4", "5"} {
			w.service("a"+name, classed("example.com/a"))
			w.service("b"+name, classed("example.com/b"))
		}
		wait.For(t, "each Service has an address of its own", func() bool {
			seen := map[string]bool{}
			for _, svc := range w.Services() {
				seen[cmpIngress(svc)] = true
			}
			return len(seen) == 10 && !seen[""]
		})
	})
}

func TestOldStatusIsRemovedFromServiceOfAnotherClass(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		stop := w.start("")
		w.service("moved")
		w.shows("moved", "192.0.2.0 @lan True:AddressAssigned")
		stop()
		w.EditService("web", "moved", func(svc *corev1.Service) { svc.Spec.Type = corev1.ServiceTypeClusterIP })
		w.EditService("web", "moved", func(svc *corev1.Service) {
			svc.Spec.Type = corev1.ServiceTypeLoadBalancer
			classed("example.com/other")(svc)
		})
		w.EditServiceStatus("web", "moved", showing(corev1.LoadBalancerIngress{IP: "203.0.113.9"}))
		if given := service.AddressesOf(w.Service("web", "moved")).From(service.Virtual); len(given) > 0 {
			t.Errorf("%v counts as assigned by Herald", given)
		}
		w.start("")
		w.shows("moved", "203.0.113.9(not VIP)")
	})
}

// shared returns a Service that holds 192.0.2.0 and permits sharing it.
func shared(name string, born, edited int64, port int32) *corev1.Service {
	svc := balanced(name, born)
	svc.ManagedFields = []metav1.ManagedFieldsEntry{{Time: &metav1.Time{Time: time.Unix(edited, 0)}}}
	svc.Spec.Ports[0].Port = port
	holding("lan", "192.0.2.0")(svc)
	svc.Annotations[service.AnnotationAllowSharedIP] = "k"
	return svc
}

func TestEditedServiceLosesSharedAddressAfterRestart(t *testing.T) {
	b := newState("")
	b.updatePools(poolsOf(t, "192.0.2.0/31"))
	old, young := shared("old", 1, 9, 80), shared("young", 2, 2, 80)
	b.start([]*corev1.Service{young, old}, time.Now())
	wantAddress(t, b, "after a restart", old, "192.0.2.1")
	wantAddress(t, b, "after a restart", young, "192.0.2.0")
}

// An earlier release let Services of two namespaces share an address. The pods of both are on each node.
func TestServicesWithPolicyLocalKeepSharedAddressAcrossNamespaces(t *testing.T) {
	local := func(svc *corev1.Service, namespace string) *corev1.Service {
		svc.Namespace = namespace
		svc.Spec.ExternalTrafficPolicy, svc.Spec.Selector = corev1.ServiceExternalTrafficPolicyLocal, map[string]string{"app": "web"}
		svc.Annotations[service.AnnotationAllowSharedNamespaces] = "*"
		return svc
	}
	b := newState("")
	b.updatePools(poolsOf(t, "192.0.2.0/30"))
	old, young := local(shared("old", 1, 1, 80), "web"), local(shared("young", 2, 2, 443), "shop")
	b.start([]*corev1.Service{young, old}, time.Now())
	wantAddress(t, b, "after the upgrade", old, "192.0.2.0")
	wantAddress(t, b, "after the upgrade", young, "192.0.2.0")

	asks, any := local(shared("asks", 3, 3, 8080), "bank"), local(shared("any", 4, 4, 8081), "bank")
	for _, svc := range []*corev1.Service{asks, any} {
		svc.Status = corev1.ServiceStatus{}
	}
	asks.Annotations[service.AnnotationAddresses] = "192.0.2.0"
	b.update(asks, time.Now())
	b.update(any, time.Now())
	wantAddress(t, b, "on request", asks, "192.0.2.0")
	wantAddress(t, b, "unasked", any, "192.0.2.1")
}

func TestAddressStaysSharedWithTerminatingServiceAfterRestart(t *testing.T) {
	b := newState("")
	b.updatePools(poolsOf(t, "192.0.2.0/31"))
	old, young := shared("old", 1, 1, 80), shared("young", 2, 2, 443)
	old.DeletionTimestamp, old.Finalizers = &metav1.Time{Time: time.Unix(3, 0)}, []string{"example.com/dns"}
	b.start([]*corev1.Service{young, old}, time.Now())
	wantAddress(t, b, "after a restart", young, "192.0.2.0")
}

func TestOlderVersionIsUsedAfterDatabaseRestore(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.Restore(func() {
			w.EditServiceStatus("web", "a", func(svc *corev1.Service) { svc.Status, svc.Annotations = corev1.ServiceStatus{}, nil })
		})
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
	})
}

// While a newer release replaces the controller, another load balancer that serves every Service writes last. The older release
// did not list the addresses that it assigned.
func TestUpgradeKeepsOnlyAddressesThatHeraldAssigned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		before := func(shows string) func(*corev1.Service) {
			return func(svc *corev1.Service) {
				holding("lan", shows)(svc)
				svc.Status.Conditions = []metav1.Condition{{
					Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Reason: service.ReasonAssigned, Message: "Holds 203.0.113.7 from pool lan",
				}}
			}
		}
		w.service("replaced", before("198.51.100.11"))
		w.service("kept", before("203.0.113.7")) // no longer in the pool
		w.service("went back", func(svc *corev1.Service) {
			holding("lan", "203.0.113.8")(svc) // written by the older release, which did not update the newer release's list
			svc.Annotations[service.AnnotationAllocated] = "203.0.113.146"
		})
		w.start("")
		w.shows("replaced", "198.51.100.11 False:ServedByOther")
		w.shows("kept", "203.0.113.7 @lan True:AddressAssigned")
		w.shows("went back", "203.0.113.8 @lan True:AddressAssigned")
		if given := service.AddressesOf(w.Service("web", "replaced")).From(service.Virtual); len(given) > 0 {
			t.Errorf("%v counts as assigned by Herald", given)
		}
	})
}
