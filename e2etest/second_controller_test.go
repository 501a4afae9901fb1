package e2etest

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
)

// otherController is the controller of another load balancer. It writes an address or a hostname into the status of every
// Service with a label, whatever its class, and counts the writes of others to these Services.
type otherController struct {
	label string

	mu          sync.Mutex
	ownWrites   map[string]bool // resource versions
	otherWrites map[string]int  // by Service
}

// ingress returns the status that the controller writes.
func (*otherController) ingress(svc *corev1.Service) []corev1.LoadBalancerIngress {
	if strings.HasPrefix(svc.Name, "hostname") {
		return []corev1.LoadBalancerIngress{{Hostname: svc.Name + ".example.com"}}
	}
	return []corev1.LoadBalancerIngress{{IP: "198.51.100.77"}}
}

// run watches and writes Services until ctx ends.
func (r *otherController) run(ctx context.Context) error {
	services := kube.CoreV1().Services(metav1.NamespaceDefault)
	events, err := services.Watch(ctx, metav1.ListOptions{LabelSelector: r.label})
	if err != nil {
		return err
	}
	defer events.Stop()
	seen := map[string]bool{}
	for e := range events.ResultChan() {
		svc, ok := e.Object.(*corev1.Service)
		if !ok || svc.DeletionTimestamp != nil {
			continue
		}
		r.mu.Lock()
		if seen[svc.Name] && !r.ownWrites[svc.ResourceVersion] {
			r.otherWrites[svc.Name]++
		}
		seen[svc.Name] = true
		r.mu.Unlock()
		if reflect.DeepEqual(ingressOf(svc), r.ingress(svc)) {
			continue
		}
		svc.Status.LoadBalancer.Ingress = r.ingress(svc)
		r.mu.Lock() // the watch may return the new version before UpdateStatus does
		after, err := services.UpdateStatus(ctx, svc, metav1.UpdateOptions{FieldManager: "other-lb"})
		if err == nil {
			r.ownWrites[after.ResourceVersion] = true
		}
		r.mu.Unlock()
	}
	return nil
}

// ingressOf returns the ingress in a Service's status, without the ipMode that the API server adds.
func ingressOf(svc *corev1.Service) []corev1.LoadBalancerIngress {
	var out []corev1.LoadBalancerIngress
	for _, i := range svc.Status.LoadBalancer.Ingress {
		out = append(out, corev1.LoadBalancerIngress{IP: i.IP, Hostname: i.Hostname})
	}
	return out
}

// Another load balancer serves Services before Herald is installed, and while both run. Herald leaves the status of these
// Services unchanged and reports the reason.
func TestOtherControllerKeepsItsServices(t *testing.T) {
	belongsTo(t, lightPart)
	const maxWrites = 3 // of Herald to one Service
	scaleController := func(n int) {
		t.Helper()
		scale(t, install.Namespace, install.Controller, n)
		within(t, time.Minute, func(ctx context.Context) error {
			return install.DeploymentReady(ctx, kube, install.Namespace, install.Controller)
		})
	}
	t.Cleanup(func() { scaleController(2) })
	scaleController(0)

	r := &otherController{label: groupLabel + "=other", ownWrites: map[string]bool{}, otherWrites: map[string]int{}}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	var names []string
	create := func(when string) {
		t.Helper()
		for _, kind := range []string{"address", "hostname"} {
			svc := loadBalancer(kind+"-"+when, func(svc *corev1.Service) { svc.Labels = map[string]string{groupLabel: "other"} })
			createService(t, svc)
			names = append(names, svc.Name)
		}
	}
	unchanged := func(ctx context.Context, name string) error {
		svc, err := kube.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, name, metav1.GetOptions{})
		if err == nil && !reflect.DeepEqual(ingressOf(svc), r.ingress(svc)) {
			err = fmt.Errorf("service %s has ingress %v, want %v of the other controller", name, ingressOf(svc), r.ingress(svc))
		}
		return err
	}
	create("before")
	within(t, 10*time.Second, func(ctx context.Context) error {
		for _, name := range names {
			if err := unchanged(ctx, name); err != nil {
				return err
			}
		}
		return nil
	})

	scaleController(2)
	create("beside")
	for _, name := range names {
		within(t, 30*time.Second, func(ctx context.Context) error {
			svc, err := kube.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			if c := allocatedCondition(svc); c.Reason != "ServedByOther" || !strings.Contains(c.Message, "other-lb") {
				return fmt.Errorf("service %s has condition %+v, want ServedByOther with other-lb", name, c)
			}
			return unchanged(ctx, name)
		})
	}
	heraldctl(t).expect(t, 3, "doctor", "other-lb")

	// Herald assigns addresses to other Services for a while. If the controllers overwrote each other, the number of writes would
	// grow meanwhile.
	for range 3 {
		svc := loadBalancer("meanwhile")
		createService(t, svc)
		waitForAddresses(t, svc.Name)
		if err := kube.CoreV1().Services(svc.Namespace).Delete(t.Context(), svc.Name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if err := unchanged(t.Context(), name); err != nil {
			t.Error(err)
		}
		n := r.otherWrites[name]
		t.Logf("Herald wrote Service %s %d times", name, n)
		if n > maxWrites {
			t.Errorf("Herald wrote Service %s %d times, want at most %d", name, n, maxWrites)
		}
	}
}
