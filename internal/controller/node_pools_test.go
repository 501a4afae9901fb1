package controller

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/service"
)

// withNodePool returns a cluster with two nodes, and a pool with their addresses that allows all low ports.
func withNodePool(t *testing.T) *world {
	w := newWorld(t)
	w.nodeAt("n1", "192.0.2.11")
	w.nodeAt("n2", "192.0.2.12")
	w.nodePool("nodes", "1-9999")
	return w
}

func (w *world) nodeAt(name, address string) {
	w.node(name)
	w.EditNode(name, func(n *corev1.Node) {
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}
	})
}

// externalIP gives a node an ExternalIP, and lets its speaker report it.
func (w *world) externalIP(node, address string, onInterface bool) {
	w.EditNode(node, func(n *corev1.Node) {
		n.Status.Addresses = append(n.Status.Addresses[:1], corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: address})
	})
	w.EditSpeaker(node, func(s *v1beta1.Speaker) {
		s.Status.ExternalIPs = []v1beta1.ExternalIP{{Address: address, OnInterface: onInterface}}
	})
}

func (w *world) nodePool(name, ports string) {
	p := &v1beta1.IPAddressPool{Spec: v1beta1.IPAddressPoolSpec{Nodes: &v1beta1.PoolNodes{Ports: []string{ports}}}}
	p.Name = name
	w.Create("ipaddresspools", p)
}

// endpoint gives a Service an endpoint on a node, and returns the function that removes it.
func (w *world) endpoint(name, node string) (remove func()) {
	s := &discoveryv1.EndpointSlice{
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{NodeName: &node}},
	}
	s.Namespace, s.Name, s.Labels = "web", name+"-"+node, map[string]string{discoveryv1.LabelServiceName: name}
	w.Create("endpointslices", s)
	return func() { w.Delete("endpointslices", s.Namespace, s.Name) }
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

const (
	onBothNodes  = "192.0.2.11 192.0.2.12 @nodes True:AddressAssigned"
	onThreeNodes = "192.0.2.11 192.0.2.12 192.0.2.13 @nodes True:AddressAssigned"
)

func TestEachPortOnNodesHasOneService(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		stop := w.start("")
		w.service("old", onPort(81))
		w.shows("old", onBothNodes)
		w.service("shop", onPort(80))
		w.shows("shop", onBothNodes)
		if given := service.AddressesOf(w.Service("web", "shop")).From(service.Virtual); given != nil {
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
	})
}

func TestNodeThatIsNotReadyLeavesTheStatusUnlessItIsTheLast(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.start("")
		w.service("shop", onPort(80))
		w.shows("shop", onBothNodes)
		w.EditNode("n1", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionFalse })
		w.nodeAt("n3", "192.0.2.13")  // its address shows that the controller has also seen the change of n1
		w.shows("shop", onThreeNodes) // only the kubelet has failed
		w.Delete("nodes", "", "n3")
		w.Delete("speakers", "", "n3")
		w.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Gossip.Missing = []string{"n1"} })
		w.shows("shop", "192.0.2.12 @nodes True:AddressAssigned")
		w.Delete("nodes", "", "n2")
		w.shows("shop", "192.0.2.11 @nodes True:AddressAssigned")
		w.externalIP("n1", "203.0.113.1", true)
		w.shows("shop", "203.0.113.1 @nodes True:AddressAssigned")
		w.Delete("ipaddresspools", "", "nodes")
		w.shows("shop", "False:NoPools")
	})
}

func TestServiceMovesBetweenNodesAndAnotherPoolOnlyIfItCan(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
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
	})
}

func TestServiceOfServiceLBGetsTheAddressesOfNodes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.k3sServer("server", `["server","--disable","servicelb"]`)
		w.servedByServiceLB("traefik")
		w.start("")
		w.shows("traefik", onBothNodes)
		w.EditService("web", "traefik", onPort(22))
		wait.For(t, "the Service has no address", func() bool {
			return len(w.Service("web", "traefik").Status.LoadBalancer.Ingress) == 0
		})
	})
}

func TestPolicyLocalListsOnlyNodesWithAnEndpoint(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const (
			onFirst  = "192.0.2.11 @nodes True:AddressAssigned"
			onSecond = "192.0.2.12 @nodes True:AddressAssigned"
		)
		w := withNodePool(t)
		stop := w.start("")
		removeFirst := w.endpoint("shop", "n1")
		w.service("shop", onPort(80), func(svc *corev1.Service) {
			svc.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			svc.Spec.Selector = map[string]string{"app": "shop"}
		})
		w.shows("shop", onFirst)
		w.says("with a pod", "shop", "True Announced The nodes announce their own addresses")
		w.hasCounts("nodes", "2 1 2 0", "none") // so that the pool cannot be deleted

		stop()
		removeFirst()
		w.start("")
		w.says("while the pod restarts", "shop", "False NoEndpoints The Service has no ready endpoint")
		w.shows("shop", onFirst)

		w.EditNode("n2", func(n *corev1.Node) { n.Annotations = map[string]string{cluster.AnnotationDrain: "true"} })
		w.endpoint("shop", "n2")
		w.shows("shop", onSecond) // a drained node is better than one without a pod
		w.endpoint("shop", "n1")
		w.shows("shop", onFirst)
	})
}

func TestServiceKeepsTheAddressesOfNodesWhenItCannotGetMore(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.nodePool("secure", "443")
		w.start("")
		w.service("shop", onPort(80), fromPool("nodes"))
		w.shows("shop", onBothNodes)
		w.EditService("web", "shop", fromPool("secure"))
		w.shows("shop", "192.0.2.11 192.0.2.12 @nodes False:PortNotAllowed")
		w.EditService("web", "shop", fromPool("nodes"))
		w.EditService("web", "shop", wants(corev1.IPFamilyPolicyRequireDualStack, v4, v6))
		w.shows("shop", "192.0.2.11 192.0.2.12 @nodes False:NoNodes")
		w.EditService("web", "shop", wants(corev1.IPFamilyPolicySingleStack, v4))
		w.shows("shop", onBothNodes)
		w.EditPool("nodes", func(p *v1beta1.IPAddressPool) { p.Spec.Nodes.AddressType = "ExternalIP" })
		w.shows("shop", "192.0.2.11 192.0.2.12 @nodes False:NoNodes")
		w.hasCondition("the pool", w.poolConditions("nodes"), conditionAvailable, metav1.ConditionFalse, "NoNodes")
	})
}

func TestNoNewServiceGetsAddressesOfNodesWithIPVS(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.start("")
		w.service("old", onPort(81))
		w.shows("old", onBothNodes)
		w.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.IPVS = true })
		w.hasCondition("the pool", w.poolConditions("nodes"), conditionAvailable, metav1.ConditionFalse, "ProxyUsesIPVS")
		w.service("shop", onPort(80))
		w.shows("shop", "False:ProxyUsesIPVS")
		w.shows("old", "192.0.2.11 192.0.2.12 @nodes False:ProxyUsesIPVS")
		w.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.IPVS = false })
		w.shows("shop", onBothNodes)
		w.proxyIs(v1beta1.ProxyKubeRouter) // now all nodes are cut off from each other
		w.shows("old", "False:ProxyUsesIPVS")
	})
}

func (w *world) proxyIs(proxy v1beta1.ServiceProxy) {
	for _, node := range []string{"n1", "n2"} {
		w.EditSpeaker(node, func(s *v1beta1.Speaker) { s.Status.ServiceProxy = proxy })
	}
}

func TestNoTimeoutReplacesTheReportAboutTheProxy(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.pool("public", "203.0.113.1") // the Service does not skip a pool that may serve it
		w.proxyIs("")
		w.start("")
		w.service("shop", onPort(80))
		time.Sleep(time.Hour)
		w.stillShows("shop", "False:WaitingForNodes")
		w.proxyIs(v1beta1.ProxyOther)
		w.shows("shop", onBothNodes)
		w.proxyIs("")
		w.stillShows("shop", onBothNodes)
	})
}

func TestCordonRemovesNoAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.start("")
		w.service("shop", onPort(80))
		w.EditNode("n1", func(n *corev1.Node) { n.Spec.Unschedulable = true })
		w.stillShows("shop", onBothNodes)
	})
}

func TestInternalIPIsListedBehindNAT(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const firstBehindNAT = "203.0.113.11 203.0.113.12 192.0.2.11 @nodes True:AddressAssigned"
		w := withNodePool(t)
		w.externalIP("n1", "203.0.113.11", false)
		w.externalIP("n2", "203.0.113.12", true)
		w.start("")
		w.service("shop", onPort(80))
		w.shows("shop", firstBehindNAT)
		w.nodeAt("n3", "127.0.0.1") // it only reports its proxy
		w.Delete("speakers", "", "n1")
		w.Delete("speakers", "", "n2")
		w.stillShows("shop", firstBehindNAT)
		w.service("new", onPort(81))
		w.shows("new", "203.0.113.11 203.0.113.12 192.0.2.11 192.0.2.12 @nodes True:AddressAssigned")
	})
}

func TestStandbyRemovesADeadNodeWithoutALeader(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.nodeAt("n3", "192.0.2.13")
		stop := w.start("")
		w.service("shop", onPort(80))
		w.shows("shop", onThreeNodes)
		w.pool("public", "203.0.113.1")
		w.service("mixed", onPort(81), fromPool("public,nodes"))
		w.hasEvent("mixed", corev1.EventTypeNormal, eventAddressAssigned, "203.0.113.1")
		stop()

		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		client := w.Client()
		c := New(Options{
			Client: client, Config: client.ConfigObjects(), Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry(),
		})
		if err := c.Start(ctx); err != nil {
			t.Fatal(err)
		}
		running.Go(func() { c.StandBy(ctx, func() bool { return false }) })
		for _, witness := range []string{"n1", "n2"} {
			w.EditSpeaker(witness, func(s *v1beta1.Speaker) {
				s.Status.Gossip.Majority, s.Status.Unreachable = true, []v1beta1.UnreachableNode{{Node: "n3"}}
			})
		}
		wait.For(t, "n3 has left the status", func() bool {
			return shownBy(w.Service("web", "shop")) == "192.0.2.11 and 192.0.2.12" &&
				shownBy(w.Service("web", "mixed")) == "203.0.113.1 and 192.0.2.11 and 192.0.2.12"
		})

		w.start("")
		w.hasEvent("shop", corev1.EventTypeNormal, eventAddressReleased, "192.0.2.13 is removed")
		w.shows("shop", onBothNodes)
	})
}

func TestEgressWithAddressesOfNodesIsReported(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.start("")
		w.service("shop", onPort(80), func(svc *corev1.Service) {
			svc.Annotations = map[string]string{service.AnnotationEgress: "Preferred"}
		})
		conditions := func() []metav1.Condition { return w.Service("web", "shop").Status.Conditions }
		w.hasCondition("shop", conditions, service.ConditionEgress, metav1.ConditionFalse, service.ReasonEgressIncomplete)
	})
}
