package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/service"
)

const busyCluster = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, namespace: metallb-system}
spec: {addresses: [192.0.2.0/24, 2001:db8::/112]}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: edge, namespace: metallb-system}
spec: {addresses: [203.0.113.0/24], autoAssign: false}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan, namespace: metallb-system}
spec: {ipAddressPools: [lan]}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: edge, namespace: metallb-system}
spec: {ipAddressPools: [edge]}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: router, namespace: metallb-system}
spec: {myASN: 64512, peerASN: 64513, peerAddress: 10.0.0.1}
`

// busyServices returns Services as MetalLB leaves them, with all ways to request addresses.
func busyServices() []*corev1.Service {
	var out []*corev1.Service
	for i := range 50 {
		svc := &corev1.Service{
			TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
			ObjectMeta: metav1.ObjectMeta{Namespace: fmt.Sprintf("team-%d", i%3), Name: fmt.Sprintf("svc-%02d", i), Annotations: map[string]string{}},
			Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol},
				Selector: map[string]string{"app": fmt.Sprint(i)}, Ports: []corev1.ServicePort{{Port: int32(1000 + i)}}},
		}
		address := fmt.Sprintf("192.0.2.%d", 200-i)
		switch i % 7 {
		case 1:
			svc.Spec.IPFamilies = append(svc.Spec.IPFamilies, corev1.IPv6Protocol)
			svc.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
			address += fmt.Sprintf(",2001:db8::%x", 100+i)
		case 2:
			svc.Annotations["metallb.universe.tf/loadBalancerIPs"] = address
		case 3:
			svc.Annotations["metallb.io/address-pool"] = "edge"
			address = fmt.Sprintf("203.0.113.%d", i)
		case 4:
			svc.Annotations["metallb.io/allow-shared-ip"] = "everybody" // in three namespaces
			address = "192.0.2.250"
		case 5:
			svc.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
		case 6:
			svc.Spec.LoadBalancerIP = address
		}
		for one := range strings.SplitSeq(address, ",") {
			svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: one})
		}
		out = append(out, svc)
	}
	return out
}

func TestServicesOfMetalLBKeepTheirAddresses(t *testing.T) {
	cluster := busyServices()
	inputs := []Input{{Name: "metallb.yaml", Text: busyCluster}}
	for _, svc := range cluster {
		object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(svc)
		if err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, Input{Name: "cluster", Object: object})
	}
	r := metalLB.convert(inputs)
	if !r.Complete() {
		t.Fatalf("findings:\n%s", remarks(r))
	}
	if problems := lostAddresses(t, r, cluster, r.Services); problems != nil {
		t.Errorf("after the migration:\n%s", strings.Join(problems, "\n"))
	}
	if lostAddresses(t, r, cluster, nil) == nil {
		t.Error("the Services keep their addresses even without the annotations")
	}
}

// lostAddresses allocates the addresses of Services with these annotations, and returns the differences.
func lostAddresses(t *testing.T, r Result, cluster []*corev1.Service, annotations []Annotations) (problems []string) {
	t.Helper()
	resources, _ := config.Parse("out", map[string]string{"out": Documents(r.Objects)})
	inForce, _ := config.New(resources)
	after := Cluster{Config: inForce}
	for _, svc := range cluster {
		svc = svc.DeepCopy()
		for _, a := range annotations {
			if a.Namespace == svc.Namespace && a.Name == svc.Name {
				maps.Copy(svc.Annotations, a.Set)
			}
		}
		after.Services = append(after.Services, *svc)
	}
	assignments := allocate(after)
	for _, svc := range cluster {
		b := loadBalancer{Service: svc}
		if got := assignments[b.key()]; got.Refusal != nil || !slices.Equal(got.Addresses, b.held()) {
			problems = append(problems, fmt.Sprintf("%v had %v and gets %v", b.key(), b.held(), got))
		}
	}
	return problems
}

// convert is Convert with allocate.
func (p Product) convert(inputs []Input) Result { return p.Convert(inputs, allocate) }

// allocate is a Predictor with only the allocator, because this package is below the controller. The tests of the
// command use the controller.
func allocate(c Cluster) map[types.NamespacedName]Assignment {
	allocator := ipam.New()
	allocator.SetPools(c.Config.Pools)
	for _, namespace := range c.Namespaces {
		allocator.SetNamespace(namespace.Name, namespace.Labels)
	}
	var requests []service.Request
	for i := range c.Services {
		req, _ := service.Of(&c.Services[i], "")
		allocator.Seat(req)
		requests = append(requests, req)
	}
	// Requested addresses go first.
	slices.SortStableFunc(requests, func(x, y service.Request) int { return len(y.Addresses) - len(x.Addresses) })
	all := map[types.NamespacedName]Assignment{}
	for _, req := range requests {
		result := allocator.Allocate(req)
		one := Assignment{Refusal: result.Refusal}
		for _, lease := range result.Addresses {
			one.Addresses = append(one.Addresses, lease.Addr)
		}
		all[req.Key] = one
	}
	return all
}
