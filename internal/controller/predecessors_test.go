package controller

import (
	"fmt"
	"regexp"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/service"
)

// predecessors are load balancers, and what each leaves on a Service apart from its address. servicelb_test.go is about that of k3s.
var predecessors = []struct {
	name, manager string
	leaves        func(*corev1.Service)
}{
	{"metallb", "controller", func(svc *corev1.Service) {
		svc.Annotations = map[string]string{"metallb.io/ip-allocated-from-pool": "old"}
	}},
	{"kube-vip", "kube-vip-cloud-provider", func(svc *corev1.Service) {
		svc.Labels = map[string]string{"implementation": "kube-vip"}
		svc.Annotations = map[string]string{"kube-vip.io/loadbalancerIPs": "192.0.2.100", "kube-vip.io/vipHost": "n1"}
		svc.Finalizers = []string{service.CleanupFinalizer}
	}},
	{"purelb", "allocator", func(svc *corev1.Service) {
		svc.Annotations = map[string]string{"purelb.io/allocated-by": "PureLB", "purelb.io/allocated-from": "old", "purelb.io/announcing-IPv4": "n1,eth0"}
	}},
	{"cilium", "cilium-operator", func(svc *corev1.Service) {
		svc.Annotations = map[string]string{"io.cilium/lb-ipam-ips": "192.0.2.100"}
	}},
	{"calico", "kube-controllers", func(svc *corev1.Service) {
		svc.Annotations = map[string]string{"projectcalico.org/ipv4pools": `["old"]`}
	}},
}

// leftBy creates a Service as another load balancer leaves it.
func (w *world) leftBy(name, manager, address string, leaves func(*corev1.Service)) {
	w.t.Helper()
	w.service(name, leaves)
	w.patchStatus(name, manager, fmt.Sprintf(`{"status":{"loadBalancer":{"ingress":[{"ip":%q,"ipMode":"VIP"}]}}}`, address))
}

func (w *world) patchStatus(name, manager, patch string) {
	w.t.Helper()
	err := w.Client().Core.Patch(types.MergePatchType).Namespace("web").Resource("services").Name(name).SubResource("status").Param("fieldManager", manager).
		Body([]byte(patch)).Do(w.t.Context()).Error()
	if err != nil {
		w.t.Fatal(err)
	}
}

// afterEach runs a test for each predecessor. Herald has a pool with 192.0.2.100, and the Service shop has an address of the predecessor.
func afterEach(t *testing.T, address string, test func(*testing.T, *world)) {
	for _, p := range predecessors {
		virtual.Run(t, p.name, func(t *testing.T) {
			w := newWorld(t)
			w.pool("lan", "192.0.2.100/31")
			w.leftBy("shop", p.manager, address, p.leaves)
			w.start("")
			test(t, w)
		})
	}
}

func TestServicesOfEachPredecessorAreTakenOver(t *testing.T) {
	afterEach(t, "192.0.2.100", func(t *testing.T, w *world) {
		w.shows("shop", "192.0.2.100 @lan True:AddressAssigned")
		w.Delete("services", "web", "shop")
		wait.For(t, "the Service is gone", func() bool { return w.Service("web", "shop") == nil })
	})
}

var clears = regexp.MustCompile(`kubectl -n web patch service shop --subresource=status --type=merge -p '([^']+)'`)

// The address is in none of Herald's pools. The condition contains the command after which Herald serves the Service.
func TestCommandInTheConditionEndsTheWaitOfEachPredecessorsService(t *testing.T) {
	afterEach(t, "198.51.100.7", func(t *testing.T, w *world) {
		w.shows("shop", "198.51.100.7 False:ServedByOther")
		command := clears.FindStringSubmatch(service.Condition(w.Service("web", "shop")).Message)
		if command == nil {
			t.Fatalf("no command in %q", service.Condition(w.Service("web", "shop")).Message)
		}
		w.patchStatus("shop", "kubectl", command[1])
		w.shows("shop", "192.0.2.100 @lan True:AddressAssigned")
	})
}
