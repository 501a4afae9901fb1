package service

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestAnnotationsWithoutEffectAreNamedWithTheirReplacement(t *testing.T) {
	const remove = "remove it, or use one of heraldlb.io/address-pool, heraldlb.io/addresses, heraldlb.io/allow-shared-ip, " +
		"heraldlb.io/allow-shared-namespaces, heraldlb.io/egress, heraldlb.io/try"
	for name, want := range map[string]string{
		"heraldlb.io/address":             "Herald has no annotation heraldlb.io/address for Services: use heraldlb.io/addresses",
		"heraldlb.io/loadBalancerIPs":     "Herald has no annotation heraldlb.io/loadBalancerIPs for Services: use heraldlb.io/addresses",
		"heraldlb.io/addressPool":         "Herald has no annotation heraldlb.io/addressPool for Services: use heraldlb.io/address-pool",
		"heraldlb.io/shared-ip":           "Herald has no annotation heraldlb.io/shared-ip for Services: use heraldlb.io/allow-shared-ip",
		"heraldlb.io/hostname":            "Herald has no annotation heraldlb.io/hostname for Services: " + remove,
		"kube-vip.io/loadbalancerIPs":     "kube-vip.io/loadbalancerIPs is a request to another load balancer: use heraldlb.io/addresses",
		"lbipam.cilium.io/ips":            "lbipam.cilium.io/ips is a request to another load balancer: use heraldlb.io/addresses",
		"metallb.io/loadBalancerIPs":      "", // Herald follows it
		"heraldlb.io/allocated-addresses": "",
		"example.com/address":             "",
	} {
		svc := &corev1.Service{}
		svc.Annotations = map[string]string{name: "192.0.2.111"}
		if got := fmt.Sprint(Ignored(svc)); got != "["+want+"]" {
			t.Errorf("%s: %s, want [%s]", name, got, want)
		}
	}
}

func TestRequestToAnotherLoadBalancerMayStandBesideOurs(t *testing.T) {
	svc := &corev1.Service{}
	svc.Annotations = map[string]string{"kube-vip.io/loadbalancerIPs": "192.0.2.111", AnnotationAddresses: "192.0.2.111"}
	if got := Ignored(svc); len(got) > 0 {
		t.Errorf("reported: %q", got)
	}
}
