package controller

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/service"
)

// stillShows fails the test unless shown returns want after a minute.
func (w *world) stillShows(name, want string) {
	w.t.Helper()
	time.Sleep(time.Minute)
	if got := w.shown(name); got != want {
		w.t.Fatalf("Service %s shows %q, want %q", name, got, want)
	}
}

// listsPorts waits until the status of the pool nodes has these ports in use.
func (w *world) listsPorts(want string) {
	w.t.Helper()
	wait.For(w.t, "the ports in use are "+want, func() bool { return fmt.Sprint(w.Pool("nodes").Status.PortsInUse) == want })
}

func withExternalIP(address string) func(*corev1.Service) {
	return func(svc *corev1.Service) {
		svc.Spec.Type, svc.Spec.ExternalIPs = corev1.ServiceTypeClusterIP, []string{address}
	}
}

// holdingNodes gives a Service the addresses of both nodes, as if an earlier controller had assigned them.
func holdingNodes(svc *corev1.Service) {
	holding("nodes", "192.0.2.11", "192.0.2.12")(svc)
	service.Condition(svc).Message = "Uses addresses of nodes: 192.0.2.11 and 192.0.2.12 from pool nodes"
}

func addPort(port int32) func(*corev1.Service) {
	return func(svc *corev1.Service) { svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Port: port}) }
}

func TestPortThatIsUsedElsewhereIsNotAssigned(t *testing.T) {
	for name, use := range map[string]func(*corev1.Service){
		"in externalIPs": withExternalIP("192.0.2.11"),
		"by another load balancer": func(svc *corev1.Service) {
			svc.Spec.LoadBalancerClass = new("example.com/other")
			svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.11"}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				w := withNodePool(t)
				w.service("ingress", onPort(80), use)
				w.start("")
				w.service("shop", onPort(80))
				w.shows("shop", "False:PortInUse")
				w.hasEvent("shop", corev1.EventTypeWarning, eventAllocationFailed, "on 192.0.2.11 is used by Service web/ingress")
				w.EditService("web", "ingress", onPort(81))
				w.shows("shop", onBothNodes)
				w.listsPorts("[{80 TCP web/shop true map[]} {81 TCP web/ingress false map[]}]")
				w.series("with two ports", `herald_pool_node_addresses{family="IPv4",pool="nodes"} 2
					herald_pool_ports_in_use{pool="nodes"} 2`,
					"herald_pool_addresses", "herald_pool_node_addresses", "herald_pool_ports_in_use")

				w.EditService("web", "shop", addPort(81)) // it leaves only the address with the conflict
				w.shows("shop", "192.0.2.12 @nodes False:PortInUse")
				w.Delete("services", "web", "ingress")
				w.shows("shop", onBothNodes)
			})
		})
	}
}

func TestServiceKeepsAPortThatItHadFirst(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const inConflict = "192.0.2.11 192.0.2.12 @nodes False:PortInUse"
		w := withNodePool(t)
		stop := w.start("")
		w.service("shop", onPort(80))
		w.shows("shop", onBothNodes)
		w.service("later", onPort(80), withExternalIP("192.0.2.11"))
		w.service("earlier", onPort(80), withExternalIP("192.0.2.13"))
		w.stillShows("shop", inConflict)
		w.nodeAt("n3", "192.0.2.13")
		w.stillShows("shop", inConflict)
		stop()
		w.start("")
		w.stillShows("shop", inConflict)
	})
}

func TestOlderServiceKeepsAPortThatTwoHeraldsHaveAssigned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.service("older", onPort(80), func(svc *corev1.Service) { svc.Spec.LoadBalancerClass = new("example.com/b") })
		stop := w.start("example.com/b")
		w.shows("older", onBothNodes)
		stop()
		w.service("younger", onPort(80), holdingNodes)
		w.start("")
		w.shows("younger", "False:PortInUse")
		w.stillShows("older", onBothNodes)
	})
}

func TestPortOfTheAPIServerIsNotAssigned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		serverAt := func(name, address string, port int32) {
			s := &discoveryv1.EndpointSlice{
				Endpoints: []discoveryv1.Endpoint{{Addresses: []string{address}}}, Ports: []discoveryv1.EndpointPort{{Port: &port}},
			}
			s.Namespace, s.Name, s.Labels = "default", name, map[string]string{discoveryv1.LabelServiceName: "kubernetes"}
			w.Create("endpointslices", s)
		}
		serverAt("on-a-node", "192.0.2.11", 8443)
		serverAt("outside", "198.51.100.1", 443)
		w.service("console", onPort(8443))
		w.service("shop", onPort(443))
		w.start("")
		w.shows("shop", onBothNodes)
		w.hasEvent("console", corev1.EventTypeWarning, eventAllocationFailed, "is used by the API server")
		w.Delete("endpointslices", "default", "on-a-node") // the server restarts
		w.stillShows("console", "False:PortInUse")

		serverAt("new", "192.0.2.12", 443)
		w.shows("shop", "192.0.2.11 @nodes False:PortInUse")
	})
}

func TestPortIsFreeOnlyAfterItsServiceHasBeenWritten(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.pool("public", "192.0.2.100")
		w.start("")
		w.service("old", onPort(80))
		w.shows("old", onBothNodes)
		w.service("new", onPort(80), fromPool("nodes"))
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/services/old") {
				return http.StatusInternalServerError
			}
			return 0
		})
		w.EditService("web", "old", fromPool("public"))
		w.stillShows("new", "False:PortInUse")
		w.Fault(nil)
		w.stillShows("new", onBothNodes)
	})
}

func TestServicesWithTheSamePodsCanBeMerged(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		selects := func(app string) func(*corev1.Service) {
			return func(svc *corev1.Service) { svc.Spec.Selector = map[string]string{"app": app} }
		}
		w := withNodePool(t)
		w.start("")
		w.service("http", onPort(80), selects("ingress"))
		w.service("https", onPort(443), selects("ingress"))
		w.shows("https", onBothNodes)
		w.EditService("web", "http", addPort(443))
		w.stillShows("http", "192.0.2.11 192.0.2.12 @nodes False:PortInUse")
		w.EditService("web", "https", selects("another"))
		w.shows("https", "False:PortInUse")
		w.shows("http", onBothNodes)
	})
}

func TestPortOfADistributionIsInUseOnlyOnItsNodes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		label := func(key string) {
			w.EditNode("n1", func(n *corev1.Node) { n.Labels = map[string]string{key: "true"} })
		}
		w.start("")
		w.service("shop", onPort(80))
		w.shows("shop", onBothNodes)
		w.EditService("web", "shop", addPort(9443))
		w.stillShows("shop", onBothNodes)
		w.Delete("services", "web", "shop")
		w.listsPorts("[]")

		time.Sleep(time.Minute) // so that only the label can cause the next status
		label("node.k0sproject.io/role")
		const user = " TCP default/kubernetes false map[]}"
		w.listsPorts("[{8132" + user + " {8133" + user + " {9443" + user + "]") // for the admission policy
		w.service("admin", onPort(9443))
		w.shows("admin", "False:PortInUse")
		w.hasEvent("admin", corev1.EventTypeWarning, eventAllocationFailed, "on 192.0.2.11 is used by k0s")

		label("microk8s.io/cluster")
		w.shows("admin", onBothNodes)
		w.nodePool("high", "25000")
		w.service("agent", onPort(25000), fromPool("high"))
		w.shows("agent", "False:PortInUse")
		w.Delete("nodes", "", "n1")
		w.shows("agent", "192.0.2.12 @high True:AddressAssigned")
	})
}

func TestServiceKeepsAPortOfADistributionThatAnEarlierReleaseAssigned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		w.EditNode("n1", func(n *corev1.Node) { n.Labels = map[string]string{"node.k0sproject.io/role": "control-plane"} })
		w.service("old", onPort(9443), holdingNodes)
		w.start("")
		w.stillShows("old", "192.0.2.11 192.0.2.12 @nodes False:PortInUse")
		w.EditService("web", "old", addPort(8132))
		w.shows("old", "192.0.2.12 @nodes False:PortInUse")
	})
}

func TestPortsConflictForEachAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.nodeAt("n1", "192.0.2.11")
		w.externalIP("n1", "198.18.0.11", true)
		for name, kind := range map[string]string{"lan": "InternalIP", "vpn": "ExternalIP", "both": "Both"} {
			w.nodePool(name, "80-81")
			w.EditPool(name, func(p *v1beta1.IPAddressPool) { p.Spec.Nodes.AddressType = kind })
			w.service(name, onPort(81), fromPool("unknown"))
		}
		w.start("")
		w.EditService("web", "lan", fromPool("lan"))
		w.shows("lan", "192.0.2.11 @lan True:AddressAssigned")
		w.EditService("web", "vpn", fromPool("vpn"))
		w.shows("vpn", "198.18.0.11 @vpn True:AddressAssigned")
		w.EditService("web", "both", fromPool("both"))
		w.shows("both", "False:PortInUse")
		w.EditService("web", "both", onPort(80))
		w.shows("both", "198.18.0.11 192.0.2.11 @both True:AddressAssigned")
	})
}

// The next controller knows only the status, so what that does not show must not keep another Service waiting.
func TestPoolThatAddsNoAddressReservesNoPort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := withNodePool(t)
		for _, node := range []string{"n1", "n2"} {
			label := map[string]string{"name": node}
			w.EditNode(node, func(n *corev1.Node) { n.Labels = label })
			w.nodePool(node, "80")
			w.EditPool(node, func(p *v1beta1.IPAddressPool) { p.Spec.Nodes.Selectors = []metav1.LabelSelector{{MatchLabels: label}} })
		}
		w.EditNode("n2", func(n *corev1.Node) { n.Annotations = map[string]string{cluster.AnnotationDrain: "true"} })
		w.start("")
		w.service("first", onPort(80), fromPool("n1,nodes"))
		w.shows("first", "192.0.2.11 @n1 True:AddressAssigned")
		w.service("second", onPort(80), fromPool("n2"))
		w.shows("second", "192.0.2.12 @n2 True:AddressAssigned")
		w.stillShows("first", "192.0.2.11 @n1 False:PortInUse")
	})
}
