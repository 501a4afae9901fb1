package controller

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

func TestConflictOnEverySecondWriteLosesNoAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "198.18.0.0/16", "2001:db8::/64")
		var writes atomic.Int64
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPatch && writes.Add(1)%2 == 0 {
				return http.StatusConflict
			}
			return 0
		})
		w.start("")
		const n = 200
		for i := range n {
			w.service(fmt.Sprintf("s%03d", i), wants(corev1.IPFamilyPolicyRequireDualStack, v4, v6))
		}
		// Which Service gets which address depends on the order of their events.
		for i := range n {
			name := fmt.Sprintf("s%03d", i)
			wait.For(t, name+" has an address of each family", func() bool {
				svc := w.Service("web", name)
				return svc != nil && len(svc.Status.LoadBalancer.Ingress) == 2 && strings.HasSuffix(w.shown(name), " @lan True:AddressAssigned")
			})
		}
		w.noAddressTwice()
	})
}

func TestConcurrentWritesLoseNoAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		var writes atomic.Int64
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/services/") && writes.Add(1)%2 == 0 {
				name := strings.Split(r.URL.Path, "/")[6]
				w.EditService("web", name, func(svc *corev1.Service) { svc.Labels = map[string]string{"touched": fmt.Sprint(writes.Load())} })
			}
			return 0
		})
		w.start("")
		for i := range 50 {
			w.service(fmt.Sprintf("s%02d", i))
		}
		for i := range 50 {
			w.shows(fmt.Sprintf("s%02d", i), fmt.Sprintf("192.0.2.%d @lan True:AddressAssigned", i))
		}
	})
}

func TestLossOfAPIServerDuringAssignmentLosesNoAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		for i := range 60 {
			w.service(fmt.Sprintf("s%02d", i))
		}
		var writes atomic.Int32
		half := make(chan struct{})
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPatch {
				switch n := writes.Add(1); {
				case n == 30:
					close(half)
					fallthrough
				case n > 30:
					panic(http.ErrAbortHandler) // drops the connection
				}
			}
			return 0
		})
		w.start("")
		<-half
		back := w.Vanish()
		before := map[string]string{}
		for _, svc := range w.Services() {
			if len(svc.Status.LoadBalancer.Ingress) > 0 {
				before[svc.Name] = w.shown(svc.Name)
			}
		}
		if len(before) == 0 || len(before) == 60 {
			t.Fatalf("%d of 60 have an address: this is not the middle", len(before))
		}
		w.service("meanwhile")
		back()
		for i := range 60 {
			name := fmt.Sprintf("s%02d", i)
			w.shows(name, fmt.Sprintf("192.0.2.%d @lan True:AddressAssigned", i))
			if was, had := before[name]; had && was != w.shown(name) {
				t.Errorf("%s had %s", name, was)
			}
		}
		w.shows("meanwhile", "192.0.2.60 @lan True:AddressAssigned")
	})
}

func TestInvalidRequestIsReportedAndDelaysNoOther(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		asking := func(annotation, value string) func(*corev1.Service) {
			return func(svc *corev1.Service) { svc.Annotations = map[string]string{annotation: value} }
		}
		w.service("thousand", asking(service.AnnotationAddresses, strings.Repeat("192.0.2.1,", 999)+"192.0.2.1"))
		w.service("binary", asking(service.AnnotationAddressPool, "\x01\x02"))
		w.service("long", asking(service.AnnotationAddresses, strings.Repeat("x", 200<<10)))
		w.service("sane")
		w.shows("sane", "192.0.2.0 @lan True:AddressAssigned")
		w.shows("thousand", "False:TooManyAddresses")
		w.shows("binary", "False:InvalidPool")
		w.shows("long", "False:InvalidAddress")
		w.hasEvent("long", corev1.EventTypeWarning, "AllocationFailed", `"xxxxx`)
		w.EditService("web", "thousand", asking(service.AnnotationAddresses, "192.0.2.9"))
		w.shows("thousand", "192.0.2.9 @lan True:AddressAssigned")
	})
}

func TestForbiddenNamespaceDelaysNoOther(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/namespaces/closed/") {
				return http.StatusForbidden
			}
			return 0
		})
		w.start("")
		for i := range 30 {
			w.service(fmt.Sprintf("closed%02d", i), func(svc *corev1.Service) { svc.Namespace = "closed" })
			w.service(fmt.Sprintf("open%02d", i))
		}
		wait.For(t, "the open namespace is served", func() bool {
			for i := range 30 {
				if !strings.HasSuffix(w.shown(fmt.Sprintf("open%02d", i)), "True:AddressAssigned") {
					return false
				}
			}
			return true
		})
		w.hasEvent("closed00", corev1.EventTypeWarning, eventWriteRefused, "the API server refuses what Herald writes")
		w.Fault(nil)
		wait.For(t, "the other namespace is served too", w.settled)
		w.noAddressTwice()
	})
}

func TestDeletedServiceLeavesNoFailureBehind(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/services/") {
				return http.StatusInternalServerError
			}
			return 0
		})
		w.service("shop")
		c, _ := w.launch(20*time.Millisecond, "")
		failures := func() int {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.queue == nil {
				return 0
			}
			return len(c.queue.failures)
		}
		wait.For(t, "a write has failed", func() bool { return failures() == 1 })
		w.Delete("services", "web", "shop")
		wait.For(t, "its failures are forgotten", func() bool { return failures() == 0 })
	})
}

func TestOverwrittenStatusIsRestored(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		w.service("a")
		w.service("b")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		w.EditServiceStatus("web", "b", func(svc *corev1.Service) {
			svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.0"}}
			svc.Annotations = nil
		})
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		w.EditServiceStatus("web", "a", func(svc *corev1.Service) { svc.Status = corev1.ServiceStatus{} })
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
	})
}

// Admission webhooks and policies can remove fields that Herald writes.
func TestFieldRemovedByAdmissionPolicyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.Written(func(r *http.Request) {
			if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/services/") {
				w.EditServiceStatus("web", "a", func(svc *corev1.Service) { delete(svc.Annotations, service.AnnotationPool) })
			}
		})
		w.start("")
		w.service("a")
		w.hasEvent("a", corev1.EventTypeWarning, eventWriteUndone, "keeps changing the annotation heraldlb.io/pool")
		if n := w.serviceWrites("a"); n > 4 {
			t.Errorf("written %d times before the event", n)
		}
	})
}

// Another controller keeps restoring old annotations from Git.
func TestServiceWithRevertedAnnotationsStaysServed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		var withdrawn atomic.Bool
		w.Written(func(r *http.Request) {
			if r.Method != http.MethodPatch || !strings.Contains(r.URL.Path, "/services/") {
				return
			}
			w.EditService("web", "a", func(svc *corev1.Service) {
				svc.Annotations[service.AnnotationAllocated], svc.Annotations[service.AnnotationPool] = "192.0.2.170", "old"
				if len(service.AddressesOf(svc).From(service.Virtual)) != 1 {
					withdrawn.Store(true)
				}
			})
		})
		w.start("")
		w.service("a")
		w.hasEvent("a", corev1.EventTypeWarning, eventWriteUndone, "keeps changing the annotation heraldlb.io/allocated-addresses")
		for range 2 { // the delay doubles
			before := w.serviceWrites("a")
			wait.For(t, "it is written again", func() bool { return w.serviceWrites("a") > before })
		}
		w.EditService("web", "a", func(svc *corev1.Service) { svc.Annotations[service.AnnotationAddresses] = "192.0.2.7" })
		wait.For(t, "it has the address that it asks for", func() bool { return cmpIngress(w.Service("web", "a")) == "192.0.2.7" })
		if withdrawn.Load() {
			t.Error("speakers would have withdrawn the address meanwhile")
		}
	})
}

// Each of two Heralds with different pools considers the other's addresses withdrawn.
func TestTwoClientsThatReplaceEachOthersAddressesSlowDown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		w.start("")
		w.Written(func(r *http.Request) {
			if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/services/") {
				w.EditServiceStatus("web", "a", func(svc *corev1.Service) {
					svc.Annotations = map[string]string{service.AnnotationPool: "theirs", service.AnnotationAllocated: "198.51.100.1"}
					svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.1"}}
					service.Condition(svc).Message = "Holds 198.51.100.1 from pool theirs"
				})
			}
		})
		w.service("a")
		w.hasEvent("a", corev1.EventTypeWarning, eventAddressReplaced, "check whether another load balancer or a second Herald also serves this Service.")
		if n := w.serviceWrites("a"); n > 4 {
			t.Errorf("written %d times before the event", n)
		}
		w.Written(nil)
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
	})
}

func TestNewLeaderReadsCurrentPools(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.0/24")
		stopLeader := w.start("")
		cfg := w.Config()
		cfg.UserAgent = "standby"
		client, err := kube.NewClient(cfg, "standby")
		if err != nil {
			t.Fatal(err)
		}
		registry := prometheus.NewRegistry()
		standby := New(Options{
			Client: client, Config: client.ConfigObjects(), Events: kube.NewEvents(client, "controller", log.NewNopLogger(), registry), Logger: log.NewNopLogger(), Registry: registry,
		})
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		if err := standby.Start(ctx); err != nil {
			t.Fatal(err)
		}

		// From now on, only the leader can read pools.
		var asked atomic.Int32
		w.Vanish()
		w.Fault(func(r *http.Request) int {
			if r.UserAgent() == "standby" && strings.HasSuffix(r.URL.Path, "/ipaddresspools") {
				asked.Add(1)
				return http.StatusServiceUnavailable
			}
			return 0
		})
		w.pool("new", "198.51.100.0/24")
		w.service("shop", func(svc *corev1.Service) { svc.Annotations = map[string]string{service.AnnotationAddressPool: "new"} })
		w.shows("shop", "198.51.100.0 @new True:AddressAssigned")
		stopLeader()
		writes, before := w.serviceWrites("shop"), asked.Load()
		running.Go(func() { _ = standby.Run(ctx, context.WithoutCancel(ctx)) })
		wait.For(t, "the standby tries to read the pools", func() bool { return asked.Load() > before+2 })
		w.Fault(nil)
		w.service("next")
		w.shows("next", "192.0.2.0 @lan True:AddressAssigned")
		if got, want := w.shown("shop"), "198.51.100.0 @new True:AddressAssigned"; got != want || w.serviceWrites("shop") != writes {
			t.Errorf("shop shows %s, want %s, and was written %d times by the new leader", got, want, w.serviceWrites("shop")-writes)
		}
	})
}

func TestServiceWaitsUntilItsNamespaceIsKnown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("open", "198.51.100.0/24")
		w.pool("bank", "192.0.2.0/24")
		w.EditPool("bank", func(p *v1beta1.IPAddressPool) {
			p.Spec.ServiceAllocation = &v1beta1.ServiceAllocation{NamespaceSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{"tenant": "bank"}}}}
		})
		w.start("")
		w.service("pay")
		w.shows("pay", "False:NamespaceUnknown")
		w.Create("namespaces", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "web", Labels: map[string]string{"tenant": "bank"}}})
		w.shows("pay", "192.0.2.0 @bank True:AddressAssigned")
	})
}

func TestEditsOfUsersAreNotBlamedOnAnotherController(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.100")
		w.start("")
		w.service("shop")
		for i := range 4 {
			w.stillShows("shop", "192.0.2.100 @lan True:AddressAssigned")
			w.EditService("web", "shop", func(svc *corev1.Service) { svc.Spec.Type = corev1.ServiceTypeClusterIP })
			w.EditServiceStatus("web", "shop", func(svc *corev1.Service) { svc.Status.LoadBalancer.Ingress = nil }) // as the API server does
			w.stillShows("shop", "")
			w.EditPool("lan", func(p *v1beta1.IPAddressPool) {
				p.Spec.Addresses = append(p.Spec.Addresses, fmt.Sprint("192.0.2.11", i))
			})
			w.EditService("web", "shop", func(svc *corev1.Service) { svc.Spec.Type = corev1.ServiceTypeLoadBalancer })
		}
		for _, e := range append(w.Events("lan"), w.Events("shop")...) {
			if e.Type == corev1.EventTypeWarning {
				t.Errorf("Herald warns: %s", e.Note)
			}
		}
	})
}
