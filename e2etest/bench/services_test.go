package bench

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

const pool = `apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: many}
spec: {addresses: [198.18.0.0/16]}
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: many}
spec: {interfaces: [eth0]}
`

// BenchmarkServices measures what Services cost that the speakers of three nodes announce at layer 2: memory, and writes to the
// API server, while nothing happens and when a node dies.
func BenchmarkServices(b *testing.B) {
	c := up(b, lab.Options{})
	check(b, c.Apply(b.Context(), append([]byte(pool), app.Deployment{Replicas: 3}.Manifest()...)))
	c.createServices(b)
	c.await(b, true)
	time.Sleep(time.Minute) // until all announcements are reported, and garbage is collected

	controllers, err := c.kube.CoreV1().Pods(install.Namespace).List(b.Context(), metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=controller"})
	check(b, err)
	victim := slices.DeleteFunc(slices.Clone(c.Nodes()), func(n string) bool { // the controllers' metrics are needed afterwards
		return slices.ContainsFunc(controllers.Items, func(p corev1.Pod) bool { return p.Spec.NodeName == n })
	})[0]
	metric := func(component, name string) float64 {
		v, err := c.metric(b.Context(), component, name, victim)
		check(b, err)
		return v
	}
	b.ReportMetric(0, "ns/op")
	for _, component := range []string{"speaker", "controller"} {
		b.ReportMetric(metric(component, "process_resident_memory_bytes")/2/(1<<20), component+"-MiB") // of two each
	}
	for _, during := range []string{"idle", "death"} {
		speakers, controllers := metric("speaker", "herald_report_writes_total"), metric("controller", "herald_status_writes_total")
		if during == "death" {
			check(b, c.Kill(b.Context(), victim))
		}
		time.Sleep(time.Minute)
		b.ReportMetric(metric("speaker", "herald_report_writes_total")-speakers, during+"-speaker-writes")
		b.ReportMetric(metric("controller", "herald_status_writes_total")-controllers, during+"-controller-writes")
	}
}

// BenchmarkAssign measures the time from the start of a controller until the last waiting Service has its address. That includes
// filling the caches and getting the Lease. For comparison, a bare loop sends the same patches, with the same concurrency. No
// controller can be faster.
func BenchmarkAssign(b *testing.B) {
	c := up(b, lab.Options{Nodes: 1})
	check(b, c.Apply(b.Context(), []byte(pool)))
	_, err := c.Kubectl(b.Context(), "scale", "--namespace="+install.Namespace, "deployment", install.Controller, "--replicas=0")
	check(b, err)
	c.createServices(b)
	var bare, ours []time.Duration
	for range 3 {
		began := time.Now()
		c.patch(b, func(i int) kube.ServiceStatus {
			return kube.ServiceStatus{Addresses: []netip.Addr{netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)})}, Pool: "many",
				Conditions: []metav1.Condition{{
					Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Reason: service.ReasonAssigned,
					Message: fmt.Sprintf("Holds 198.18.%d.%d from pool many", i>>8, i&255),
				}}}
		})
		c.await(b, true)
		bare = append(bare, time.Since(began))
		c.clear(b)

		controller := c.Command(b.Context(), lab.CP, filepath.Join(c.root, "bin", "controller"), "--kubeconfig="+c.Kubeconfig(), "--namespace="+install.Namespace, "--log-level=warn")
		controller.Stderr = os.Stderr
		began = time.Now()
		check(b, controller.Start())
		c.await(b, true)
		ours = append(ours, time.Since(began))
		check(b, controller.Process.Signal(syscall.SIGTERM))
		check(b, controller.Wait())
		c.clear(b)
	}
	report(b, ours)
	b.ReportMetric(probe.Median(bare).Seconds(), "bare-loop-s")
}

// createServices creates the Services.
func (c *cluster) createServices(b *testing.B) {
	b.Helper()
	each(b, func(ctx context.Context, i int) error {
		_, err := c.kube.CoreV1().Services(metav1.NamespaceDefault).Create(ctx, &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("s%05d", i), Labels: map[string]string{"bench": "many"}},
			Spec: corev1.ServiceSpec{
				Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "testapp"},
				Ports:                         []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromInt32(app.HTTPPort)}},
				AllocateLoadBalancerNodePorts: new(false), // there are fewer node ports than Services
			},
		}, metav1.CreateOptions{})
		return err
	})
}

// patch writes the status of all Services as the controller does, and does nothing else.
func (c *cluster) patch(b *testing.B, want func(i int) kube.ServiceStatus) {
	b.Helper()
	cfg, err := c.RESTConfig()
	check(b, err)
	client, err := kube.NewClient(cfg, "herald-bench")
	check(b, err)
	list, err := c.kube.CoreV1().Services(metav1.NamespaceDefault).List(b.Context(), metav1.ListOptions{LabelSelector: "bench=many"})
	check(b, err)
	each(b, func(ctx context.Context, i int) error {
		svc := &list.Items[i]
		patch, err := kube.ServicePatch(svc, want(i), time.Now())
		if err != nil || patch == nil {
			return err
		}
		_, err = client.PatchService(ctx, types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}, patch)
		return err
	})
}

// clear removes the addresses from all Services.
func (c *cluster) clear(b *testing.B) {
	b.Helper()
	c.patch(b, func(int) kube.ServiceStatus { return kube.ServiceStatus{} })
	c.await(b, false)
}

// await waits until all Services have an address, or none has one.
func (c *cluster) await(b *testing.B, assigned bool) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	done := map[string]bool{}
	services := cache.NewListWatchFromClient(c.kube.CoreV1().RESTClient(), "services", metav1.NamespaceDefault, fields.Everything())
	_, err := watchtools.UntilWithSync(ctx, services, &corev1.Service{}, nil, func(e watch.Event) (bool, error) {
		if svc := e.Object.(*corev1.Service); svc.Spec.Type == corev1.ServiceTypeLoadBalancer && len(svc.Status.LoadBalancer.Ingress) > 0 == assigned {
			done[svc.Name] = true
		}
		return len(done) == *many, nil
	})
	if err != nil {
		b.Fatalf("%d of %d Services: address assigned is %v: %v", len(done), *many, assigned, err)
	}
}

// each calls f for 0 to -services, with as many concurrent calls as the controller.
func each(b *testing.B, f func(ctx context.Context, i int) error) {
	b.Helper()
	g, ctx := errgroup.WithContext(b.Context())
	g.SetLimit(16)
	for i := range *many {
		g.Go(func() error { return f(ctx, i) })
	}
	check(b, g.Wait())
}
