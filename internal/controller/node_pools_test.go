package controller

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/service"
)

// withNodePool returns a cluster with two nodes, and a pool with their addresses that allows all low ports.
func withNodePool(t *testing.T) *world {
	w := newWorld(t)
	for name, address := range map[string]string{"n1": "192.0.2.11", "n2": "192.0.2.12"} {
		w.node(name)
		w.EditNode(name, func(n *corev1.Node) {
			n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}
		})
	}
	p := &v1beta1.IPAddressPool{Spec: v1beta1.IPAddressPoolSpec{Nodes: &v1beta1.PoolNodes{Ports: []string{"1-9999"}}}}
	p.Name = "nodes"
	w.Create("ipaddresspools", p)
	return w
}

func onPort(port int32) func(*corev1.Service) {
	return func(svc *corev1.Service) { svc.Spec.Ports = []corev1.ServicePort{{Port: port}} }
}

func fromPool(name string) func(*corev1.Service) {
	return func(svc *corev1.Service) {
		if svc.Annotations == nil {
			svc.Annotations = map[string]string{}
		}
		svc.Annotations[service.AnnotationAddressPool] = name
	}
}

const onBothNodes = "192.0.2.11 192.0.2.12 @nodes True:AddressAssigned"

func TestEachPortOnNodesHasOneService(t *testing.T) {
	w := withNodePool(t)
	stop := w.start("")
	w.service("old", onPort(81))
	w.shows("old", onBothNodes)
	w.service("shop", onPort(80))
	w.shows("shop", onBothNodes)
	if given := service.Given(w.Service("web", "shop")); given != nil {
		t.Errorf("speakers would announce %v", given)
	}

	w.EditService("web", "old", onPort(80)) // its age does not let it take the port away
	w.shows("old", "False:PortInUse")
	w.hasEvent("old", corev1.EventTypeWarning, eventAllocationFailed, "held by Service web/shop")
	stop()
	w.start("")
	w.service("far", onPort(10000))
	w.shows("far", "False:PortNotAllowed")
	w.shows("shop", onBothNodes)

	w.EditService("web", "shop", onPort(22))
	w.shows("shop", "False:PortNotAllowed")
	w.shows("old", onBothNodes)
}

func TestNodeThatIsNotReadyLeavesTheStatusUnlessItIsTheLast(t *testing.T) {
	w := withNodePool(t)
	w.start("")
	w.service("shop", onPort(80))
	w.shows("shop", onBothNodes)
	w.EditNode("n1", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionFalse })
	w.shows("shop", "192.0.2.12 @nodes True:AddressAssigned")
	w.Delete("nodes", "", "n2")
	w.shows("shop", "192.0.2.11 @nodes True:AddressAssigned")
	w.EditNode("n1", func(n *corev1.Node) {
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: "203.0.113.1"})
	})
	w.shows("shop", "203.0.113.1 @nodes True:AddressAssigned")
	w.Delete("ipaddresspools", "", "nodes")
	w.shows("shop", "False:NoPools")
}

func TestServiceMovesBetweenNodesAndAnotherPoolOnlyIfItCan(t *testing.T) {
	w := withNodePool(t)
	w.pool("lan", "192.0.2.1")
	w.start("")
	w.service("ssh", onPort(22))
	w.shows("ssh", "192.0.2.1 @lan True:AddressAssigned") // lan is the first pool
	w.EditService("web", "ssh", fromPool("nodes"))
	w.shows("ssh", "192.0.2.1 @lan False:PortNotAllowed")

	w.service("shop", onPort(80), fromPool("nodes"))
	w.shows("shop", onBothNodes)
	w.EditService("web", "shop", fromPool("lan"))
	w.shows("shop", "192.0.2.11 192.0.2.12 @nodes False:PoolExhausted")

	w.EditService("web", "ssh", onPort(2222))
	w.shows("ssh", onBothNodes)
	w.shows("shop", "192.0.2.1 @lan True:AddressAssigned")
}

func TestServiceOfServiceLBGetsTheAddressesOfNodes(t *testing.T) {
	w := withNodePool(t)
	w.k3sServer("server", `["server","--disable","servicelb"]`)
	w.servedByServiceLB("traefik")
	w.start("")
	w.shows("traefik", onBothNodes)
	w.EditService("web", "traefik", onPort(22))
	kubetest.Eventually(t, "the Service has no address", func() bool {
		return len(w.Service("web", "traefik").Status.LoadBalancer.Ingress) == 0
	})
}
