package controller

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/service"
)

// k3sServer creates the Node of a server of k3s, or changes the arguments that it was started with.
func (w *world) k3sServer(name, args string) {
	w.t.Helper()
	annotate := func(n *corev1.Node) { n.Annotations = map[string]string{"k3s.io/node-args": args} }
	if w.Node(name) != nil {
		w.EditNode(name, annotate)
		return
	}
	n := &corev1.Node{}
	n.Name, n.Status.Addresses = name, []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1" + strings.TrimPrefix(name, "n")}}
	annotate(n)
	w.Create("nodes", n)
	speaker := &v1beta1.Speaker{}
	speaker.Name, speaker.Status.Interfaces = name, []v1beta1.SpeakerInterface{{Name: "eth0"}} // a new leader waits for the first report
	w.Create("speakers", speaker)
}

// servedByServiceLB makes a Service as ServiceLB does: it has the addresses of the nodes, and a finalizer.
func (w *world) servedByServiceLB(name string) {
	w.t.Helper()
	w.service(name, func(svc *corev1.Service) { svc.Finalizers = []string{service.CleanupFinalizer} })
	w.patchStatus(name, "k3s", `{"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.11"},{"ip":"192.0.2.12"}]}}}`)
}

const nodesAddresses = "192.0.2.11(not VIP) 192.0.2.12(not VIP)"

// Nobody else ends what ServiceLB leaves: addresses in the status, and a finalizer that blocks the deletion.
func TestServicesOfServiceLBAreTakenOverWhenItIsDisabled(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.k3sServer("n1", `["server"]`)
		w.k3sServer("n2", `["server","--servicelb-namespace","lb"]`)
		w.servedByServiceLB("shop")
		w.pool("lan", "192.0.2.100/31")
		w.start("")
		w.shows("shop", nodesAddresses+" False:ServedByOther")
		w.hasEvent("shop", corev1.EventTypeWarning, eventAllocationFailed, "--disable=servicelb")

		w.k3sServer("n1", `["server","--disable","traefik,servicelb"]`)
		w.service("first") // the other server can still run ServiceLB
		w.shows("first", "192.0.2.100 @lan True:AddressAssigned")
		w.shows("shop", nodesAddresses+" False:ServedByOther")

		w.k3sServer("n2", `["server","--disable","servicelb"]`)
		w.shows("shop", "192.0.2.101 @lan True:AddressAssigned")
		w.hasEvent("shop", corev1.EventTypeNormal, eventAddressReleased, "192.0.2.11 is replaced by 192.0.2.101")

		w.Delete("services", "web", "shop")
		wait.For(t, "the Service is gone", func() bool { return w.Service("web", "shop") == nil })
	})
}

// Until then, kube-proxy serves them at the nodes' addresses.
func TestServicesOfServiceLBKeepTheirAddressesUntilAPoolHasOne(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.k3sServer("n1", `["server","--disable","servicelb"]`)
		w.servedByServiceLB("shop")
		w.start("")
		w.shows("shop", nodesAddresses+" False:NoPools")
		w.pool("lan", "192.0.2.100/32")
		w.shows("shop", "192.0.2.100 @lan True:AddressAssigned")
		w.servedByServiceLB("next")
		w.shows("next", nodesAddresses+" False:PoolExhausted")
		w.Delete("services", "web", "next")
		wait.For(t, "the Service is gone", func() bool { return w.Service("web", "next") == nil })
	})
}

func TestServiceThatServiceLBLeftUndeletedIsDeleted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.k3sServer("n1", `["server","--disable","servicelb"]`)
		w.servedByServiceLB("shop")
		w.Delete("services", "web", "shop")
		w.start("")
		wait.For(t, "the Service is gone", func() bool { return w.Service("web", "shop") == nil })
	})
}

// While ServiceLB runs, its finalizer is its own.
func TestFinalizerOfAnotherLoadBalancerStays(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.k3sServer("n1", `["server"]`)
		w.servedByServiceLB("shop")
		w.pool("lan", "192.0.2.100/31")
		w.start("")
		w.shows("shop", nodesAddresses+" False:ServedByOther")
		w.Delete("services", "web", "shop")
		w.shows("shop", nodesAddresses) // Herald has removed its condition
		if svc := w.Service("web", "shop"); len(svc.Finalizers) != 1 {
			t.Errorf("the finalizers are %v", svc.Finalizers)
		}
	})
}
