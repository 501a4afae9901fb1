package e2etest

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

// The nodes have two networks with a firewall each. Their default routes lead to one of them, and the clients are behind the other one.
func TestClientsBehindASecondRouterReachServices(t *testing.T) {
	if !*light {
		t.Skip("makes a light lab of its own: run it with -light")
	}
	own := install.Own(t, root, "e2e-return", lab.Options{Light: true, Gateway: true, Nodes: 2})
	l, kube := own.Lab, own.Kube
	if err := install.Manifest(t.Context(), l, kube, manifest(t, "herald-steering.yaml")); err != nil {
		t.Fatal(err)
	}
	advertise := func(path v1beta1.ReturnPath) {
		t.Helper()
		if err := l.Apply(t.Context(), append(poolManifest("returned", `addresses: [192.0.2.200-192.0.2.209, "2001:db8:1::200-2001:db8:1::209"]`), l2Advertisement("returned", "returnPath: "+string(path))...)); err != nil {
			t.Fatal(err)
		}
	}
	advertise(v1beta1.ReturnPathRouted)
	if err := own.App(t.Context()); err != nil {
		t.Fatal(err)
	}
	var all []netip.Addr
	for name, policy := range map[string]corev1.ServiceExternalTrafficPolicy{"anywhere": corev1.ServiceExternalTrafficPolicyCluster, "here": local} {
		if err := l.Apply(t.Context(), app.Service{Name: name, Selects: "testapp", Type: "LoadBalancer", ExternalTrafficPolicy: string(policy),
			Annotations: map[string]string{"heraldlb.io/address-pool": "returned"}}.Manifest()); err != nil {
			t.Fatal(err)
		}
		within(t, time.Minute, func(ctx context.Context) error {
			svc, err := kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{})
			if err == nil && len(addresses(svc)) < 2 {
				err = fmt.Errorf("Service %s has the addresses %v, want two", name, addresses(svc))
			}
			if err != nil {
				return err
			}
			all = append(all, addresses(svc)...)
			return nil
		})
	}
	for _, a := range all {
		within(t, time.Minute, func(ctx context.Context) error { return connects(ctx, l, lab.Client, hostPort(a, 80)) })
		if connects(t.Context(), l, lab.Remote, hostPort(a, 80)) == nil {
			t.Errorf("a client behind the second router reaches %s although answers follow the routes of the nodes", a)
		}
	}
	advertise(v1beta1.ReturnPathSymmetric)
	for _, a := range all {
		within(t, time.Minute, func(ctx context.Context) error { return connects(ctx, l, lab.Remote, hostPort(a, 80)) })
		for range 20 {
			if err := connects(t.Context(), l, lab.Remote, hostPort(a, 80)); err != nil {
				t.Errorf("a client behind the second router: %v", err)
			}
		}
	}
}

func connects(ctx context.Context, l *lab.Lab, from, to string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := l.Dialer(from)(ctx, "tcp", to)
	if err == nil {
		conn.Close()
	}
	return err
}
