package e2etest

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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
	belongsTo(t, lightPart)
	if !*light {
		t.Skip("makes a light lab of its own: run it with -light")
	}
	own := install.Own(t, root, "e2e-return", lab.Options{Light: true, Gateway: true, Nodes: 2})
	l, kube := own.Lab, own.Kube
	if err := install.Herald(t.Context(), l, kube, root); err != nil {
		t.Fatal(err)
	}
	advertise := func(path v1beta1.ReturnPath) {
		t.Helper()
		if err := l.Apply(t.Context(), append(poolManifest("returned", `addresses: [192.0.2.200-192.0.2.209, "2001:db8:1::200-2001:db8:1::209"]`), l2Advertisement("returned", "returnPath: "+string(path))...)); err != nil {
			t.Fatal(err)
		}
	}
	advertise(v1beta1.ReturnPathSymmetric)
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
	onlyTheLANIsServed := func(why string) {
		t.Helper()
		for _, a := range all {
			within(t, time.Minute, func(ctx context.Context) error { return connects(ctx, l, lab.Client, hostPort(a, 80)) })
			within(t, time.Minute, func(ctx context.Context) error {
				if connects(ctx, l, lab.Remote, hostPort(a, 80)) == nil {
					return fmt.Errorf("a client behind the second router reaches %s although %s", a, why)
				}
				return nil
			})
		}
	}
	onlyTheLANIsServed("the return path is off")

	if _, err := l.Kubectl(t.Context(), commandOfExplain(t, l, "anywhere")...); err != nil {
		t.Fatal(err)
	}
	within(t, 2*time.Minute, func(ctx context.Context) error { return install.Ready(ctx, kube, len(l.Nodes())) })
	for _, a := range all {
		within(t, time.Minute, func(ctx context.Context) error { return connects(ctx, l, lab.Remote, hostPort(a, 80)) })
		for range 20 {
			if err := connects(t.Context(), l, lab.Remote, hostPort(a, 80)); err != nil {
				t.Errorf("a client behind the second router: %v", err)
			}
		}
	}

	advertise(v1beta1.ReturnPathRouted)
	onlyTheLANIsServed("its advertisement has returnPath Routed")
}

// commandOfExplain returns the arguments of the kubectl command with which heraldctl explain offers to turn the return path on.
func commandOfExplain(t *testing.T, l *lab.Lab, service string) (args []string) {
	t.Helper()
	offer := regexp.MustCompile(`(?s)requests arrive on eth0, and the default route uses mgmt0.*turn the return path on: kubectl ([^\n]*)`)
	within(t, time.Minute, func(ctx context.Context) error {
		program := filepath.Join(root, "bin", "heraldctl")
		out, err := exec.CommandContext(ctx, program, "explain", "service", service, "--kubeconfig", l.LocalKubeconfig()).Output()
		found := offer.FindSubmatch(out)
		if found == nil {
			return fmt.Errorf("heraldctl explain offers no command (%v):\n%s", err, out)
		}
		args = strings.Fields(string(found[1]))
		return nil
	})
	return args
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
