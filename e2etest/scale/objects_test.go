package scale

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

const (
	usualNamespace  = "web"
	greedyNamespace = "greedy" // its Services have session affinity
	poolName        = "many"
)

// app is a Service with its pods.
type app struct {
	number int
	addr   netip.Addr // invalid until it has one
	pods   []node
	greedy bool
}

// newApp returns an app with one to five pods on differing nodes. They depend only on its number and that of the nodes.
func newApp(number, nodes int) app {
	random := rand.New(rand.NewPCG(1, uint64(number)))
	a := app{number: number}
	for _, n := range random.Perm(nodes)[:1+random.IntN(5)] {
		a.pods = append(a.pods, node(n))
	}
	return a
}

func (a app) name() string       { return fmt.Sprintf("app-%05d", a.number) }
func (a app) runsOn(n node) bool { return slices.Contains(a.pods, n) }

func (a app) namespace() string {
	if a.greedy {
		return greedyNamespace
	}
	return usualNamespace
}

// withFirstPodOn returns the app after its first pod has moved.
func (a app) withFirstPodOn(n node) app {
	a.pods = append([]node{n}, a.pods[1:]...)
	return a
}

func (a app) service() *corev1.Service {
	clusterIP := fmt.Sprintf("10.250.%d.%d", a.number>>8, a.number&255)
	affinity := corev1.ServiceAffinityNone
	if a.greedy {
		affinity = corev1.ServiceAffinityClientIP
	}
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: a.namespace(), Name: a.name(), Labels: map[string]string{"app": a.name()}},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": a.name()}, SessionAffinity: affinity,
			ClusterIP: clusterIP, ClusterIPs: []string{clusterIP}, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol},
			IPFamilyPolicy: new(corev1.IPFamilyPolicySingleStack), ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyCluster,
			Ports: []corev1.ServicePort{{Name: "http", Protocol: corev1.ProtocolTCP, Port: 80, TargetPort: intstr.FromInt32(8080)}},
		},
	}
}

// settledStatus returns the status that an earlier controller has left. This one would need minutes to write it for all Services.
func (s setting) settledStatus(a app) corev1.ServiceStatus {
	how, way := "by L2 from node "+preferred(a.addr, a.pods).String(), reports.Way{Subnets: []string{lan.String()}}
	if s.hasBGP() {
		how, way.Routers = "by BGP", []string{routerAddr.String()}
	}
	addr := a.addr.String()
	condition := func(kind, reason, message string) metav1.Condition {
		return metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: reason, Message: message, LastTransitionTime: metav1.Now()}
	}
	return corev1.ServiceStatus{
		LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: addr, IPMode: new(corev1.LoadBalancerIPModeVIP)}}},
		Conditions: []metav1.Condition{
			condition(service.ConditionAllocated, service.ReasonAssigned, service.Holds+addr+" from pool "+poolName),
			condition(service.ConditionAnnounced, service.ReasonAnnounced, addr+" is announced "+how),
			condition(service.ConditionReachable, string(v1beta1.ResultReached), addr+" "+way.Answers()),
		},
	}
}

func (a app) endpoints() *discoveryv1.EndpointSlice {
	labels := map[string]string{
		discoveryv1.LabelServiceName: a.name(), discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io",
	}
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: a.namespace(), Name: a.name(), Labels: labels},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Protocol: new(corev1.ProtocolTCP), Port: new(int32(8080))}},
	}
	for _, n := range a.pods {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses:  []string{fmt.Sprintf("10.%d.%d.%d", int(n), a.number>>8, a.number&255)},
			Conditions: discoveryv1.EndpointConditions{Ready: new(true), Serving: new(true), Terminating: new(false)},
			NodeName:   new(n.String()),
			TargetRef:  &corev1.ObjectReference{Kind: "Pod", Namespace: a.namespace(), Name: a.name() + "-" + n.String()},
		})
	}
	return slice
}

func (n node) object() *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: n.String(), Labels: map[string]string{corev1.LabelHostname: n.String()}},
		Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: n.addr().String()}},
		},
	}
}

// createObjects creates the nodes, the configuration and the apps that exist from the start.
func (c *cluster) createObjects() {
	for _, name := range []string{usualNamespace, greedyNamespace} {
		c.api.Create("namespaces", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	for n := range node(c.nodes) {
		c.api.Create("nodes", n.object())
	}
	meta := metav1.ObjectMeta{Name: poolName}
	c.api.Create("ipaddresspools", &v1beta1.IPAddressPool{
		ObjectMeta: meta, Spec: v1beta1.IPAddressPoolSpec{Addresses: []string{c.pool().String()}},
	})
	if c.hasBGP() {
		c.api.Create("bgpadvertisements", &v1beta1.BGPAdvertisement{
			ObjectMeta: meta, Spec: v1beta1.BGPAdvertisementSpec{Distribution: c.distribution},
		})
		c.api.Create("bgppeers", &v1beta1.BGPPeer{
			ObjectMeta: metav1.ObjectMeta{Name: "router"},
			Spec:       v1beta1.BGPPeerSpec{PeerAddress: routerAddr.String(), PeerASN: new(int64(routerASN)), MyASN: new(int64(nodeASN))},
		})
	} else {
		c.api.Create("l2advertisements", &v1beta1.L2Advertisement{
			ObjectMeta: meta, Spec: v1beta1.L2AdvertisementSpec{Distribution: c.distribution},
		})
	}
	for number := range c.services {
		a := newApp(number, c.nodes)
		a.addr, a.greedy = c.address(number), number < c.greedy
		c.create(a)
		c.apps = append(c.apps, a)
	}
}

func (c *cluster) create(a app) {
	c.api.Create("endpointslices", a.endpoints())
	svc := a.service()
	if a.addr.IsValid() {
		svc.Annotations = map[string]string{service.AnnotationPool: poolName, service.AnnotationAllocated: a.addr.String()}
		svc.Status = c.settledStatus(a)
	}
	c.api.Create("services", svc)
}

// update writes where the pods of an app are now. Unlike the methods that can fail the benchmark, it can run on any goroutine.
func (c *cluster) update(a app) error {
	c.apps[a.number] = a
	ref := apiserver.Ref{Resource: "endpointslices", Namespace: a.namespace(), Name: a.name()}
	err := c.api.Edit(ref, func(apiserver.Object) (apiserver.Object, error) { return apiserver.Encode(a.endpoints()) })
	c.played.set(a)
	return err
}
