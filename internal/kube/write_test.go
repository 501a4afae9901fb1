package kube_test

import (
	"context"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
)

func TestGossipSecretIsCreatedOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		c := api.Client()
		created, err := c.EnsureGossipSecret(t.Context(), "herald-system")
		if err != nil || !created {
			t.Fatalf("created %v, %v", created, err)
		}
		first := string(api.Secret("herald-system", kube.GossipSecret).Data[kube.GossipSecretKey])
		if raw, err := base64.StdEncoding.DecodeString(first); err != nil || len(raw) != 32 {
			t.Errorf("the key %q is not 32 bytes in base64: %v", first, err)
		}
		created, err = c.EnsureGossipSecret(t.Context(), "herald-system")
		if err != nil || created {
			t.Errorf("the second time: created %v, %v", created, err)
		}
		if second := string(api.Secret("herald-system", kube.GossipSecret).Data[kube.GossipSecretKey]); second != first {
			t.Error("the key has changed")
		}
	})
}

func TestGossipSecretCreationIsRepeated(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		var tries atomic.Int32
		api.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPost && tries.Add(1) == 1 {
				return http.StatusForbidden
			}
			return 0
		})
		api.Client().ProvideGossipSecret(t.Context(), "herald-system", log.NewNopLogger())
		if api.Secret("herald-system", kube.GossipSecret) == nil {
			t.Error("there is no Secret")
		}
	})
}

func TestWaitingEventsAreWrittenAtTheEnd(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		events := kube.NewEvents(api.Client(), "controller", log.NewNopLogger(), prometheus.NewRegistry())
		about := func(name string) kube.Event {
			return kube.Event{
				Regarding: corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: "web", Name: name},
				Type:      corev1.EventTypeNormal, Reason: "AddressAssigned", Action: "Assign", Note: strings.Repeat("x", 2000),
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); events.Run(ctx) }()
		events.Record(about("first"))
		wait.For(t, "the first event is written", func() bool { return len(api.Events("first")) == 1 })
		if e := api.Events("first")[0]; e.Namespace != "web" || len(e.Note) != 1024 || e.ReportingController != "heraldlb.io/controller" || e.EventTime.IsZero() {
			t.Errorf("event %+v", e)
		}
		cancel()
		<-done

		// The next Run writes an event that was recorded after the last one, even if its context is done.
		events.Record(about("last"))
		events.Run(ctx)
		if len(api.Events("last")) != 1 {
			t.Error("the last event is lost")
		}
	})
}

func TestEventOfClusterScopedObjectIsInNamespaceDefault(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		events := kube.NewEvents(api.Client(), "controller", log.NewNopLogger(), prometheus.NewRegistry())
		events.Record(kube.Event{Regarding: corev1.ObjectReference{Kind: "IPAddressPool", Name: "lan"}, Reason: "ConfigurationRejected"})
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		events.Run(ended)
		if got := api.Events("lan"); len(got) != 1 || got[0].Namespace != "default" {
			t.Errorf("events %v", got)
		}
	})
}

func TestEventOfObjectWithLongestNameHasValidName(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		events := kube.NewEvents(api.Client(), "controller", log.NewNopLogger(), prometheus.NewRegistry())
		names := []string{strings.Repeat("a", 253), strings.Repeat("b.", 126) + "b", "c" + strings.Repeat("-", 251) + "c"}
		for _, name := range names {
			events.Record(kube.Event{Regarding: corev1.ObjectReference{Kind: "IPAddressPool", Name: name}})
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { events.Run(ctx) })
		defer running.Wait()
		defer stop()
		for _, name := range names {
			wait.For(t, "the event is written", func() bool { return len(api.Events(name)) == 1 })
			if faults := validation.IsDNS1123Subdomain(api.Events(name)[0].Name); len(faults) > 0 {
				t.Errorf("the event about %s: %v", name, faults)
			}
		}
	})
}

func TestFreshWaitsForStaleCache(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		for _, name := range []string{"a", "deleted"} {
			svc := &corev1.Service{}
			svc.Namespace, svc.Name = "web", name
			api.Create("services", svc)
		}
		informer := api.Client().AllServices()
		done := make(chan error, 1)
		go func() { done <- kube.Fresh(t.Context(), informer) }()
		wait.For(t, "all Services are listed", func() bool { return api.Lists("services") > 0 })
		select {
		case err := <-done:
			t.Fatalf("did not wait for a cache that shows nothing: %v", err)
		default:
		}
		// The cache will never contain a deleted object, so Fresh must not wait for it.
		api.Delete("services", "web", "deleted")
		if err := kube.Run(t.Context(), informer); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if _, shown, _ := informer.GetStore().GetByKey("web/a"); !shown {
			t.Error("it did not wait")
		}
	})
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// In a cluster with many short jobs, a Service may be deleted during each list.
func TestFreshEndsWhileServicesAreDeleted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		for i := range 6 {
			svc := &corev1.Service{}
			svc.Namespace, svc.Name = "web", strconv.Itoa(i)
			api.Create("services", svc)
		}
		var deleting atomic.Bool
		var informer cache.SharedIndexInformer
		cfg := api.Config()
		cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return roundTrip(func(r *http.Request) (*http.Response, error) {
				resp, err := next.RoundTrip(r)
				if names := informer.GetStore().ListKeys(); deleting.Load() && len(names) > 0 && !r.URL.Query().Has("watch") {
					api.Delete("services", "web", strings.TrimPrefix(names[0], "web/"))
					wait.For(t, "the cache shows the deletion", func() bool { return len(informer.GetStore().ListKeys()) < len(names) })
				}
				return resp, err
			})
		})
		client, err := kube.NewClient(cfg, "kubetest")
		if err != nil {
			t.Fatal(err)
		}
		informer = client.AllServices()
		if err := kube.Run(t.Context(), informer); err != nil {
			t.Fatal(err)
		}
		deleting.Store(true)
		before := api.Lists("services")
		if err := kube.Fresh(t.Context(), informer); err != nil {
			t.Fatal(err)
		}
		if lists := api.Lists("services") - before; lists > 2 {
			t.Errorf("all Services were listed %d times, want 2 at most", lists)
		}
	})
}

func TestAllServicesTrimsItsCache(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		balanced, plain := &corev1.Service{}, &corev1.Service{}
		balanced.Namespace, balanced.Name = "web", "balanced"
		balanced.Spec.Type = corev1.ServiceTypeLoadBalancer
		balanced.Labels = map[string]string{"app": "shop"}
		plain.Namespace, plain.Name = "web", "plain"
		plain.Labels, plain.Spec.ExternalIPs = balanced.Labels, []string{"192.0.2.7"}
		api.Create("services", balanced)
		api.Create("services", plain)
		api.EditServiceStatus("web", "balanced", func(svc *corev1.Service) {
			svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.8"}}
		})
		informer := api.Client().AllServices()
		if err := kube.Run(t.Context(), informer); err != nil {
			t.Fatal(err)
		}
		get := func(name string) *corev1.Service {
			obj, _, _ := informer.GetStore().GetByKey("web/" + name)
			return obj.(*corev1.Service)
		}
		if svc := get("plain"); svc.Labels != nil || len(svc.Spec.ExternalIPs) != 1 {
			t.Errorf("the cache contains %+v of a Service of another type", svc)
		}
		svc := get("balanced")
		if svc.Labels["app"] != "shop" || kube.IngressManager(svc) != kubetest.Somebody || kube.Edited(svc).IsZero() {
			t.Errorf("labels %v, addresses written by %q, edited %v", svc.Labels, kube.IngressManager(svc), kube.Edited(svc))
		}
		for _, m := range svc.ManagedFields {
			if m.FieldsV1 != nil {
				t.Error("the cache contains managed fields")
			}
		}
	})
}
