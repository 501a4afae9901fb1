package cli

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
)

func TestNamespaceSelectsWhatIsListed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		for _, c := range []struct{ args, want, not string }{
			{"announcements", "shop/front", "nothing"},
			{"announcements -n default", "default/web", "shop/"},
			{"announcements -n shop", "shop/front", "default/"},
			{"announcements -n kube-system", "No announcements found", "default/"},
			{"announcements -n shop -A", "default/web", "nothing"},
			{"announcements -n shop --service default/web", "default/web", "shop/"},
			{"events -n shop", "shop/back", "default/"},
			{"events -n shop --for 192.0.2.100", "No events found", "default/"},
			{"events -n default --for shop/back", "shop/back", "default/"},
			{"observe -n shop", "shop/", "default/"},
			{"status -n shop", "of 2 Services", "default/"},
			{"status -n shpo", "There are no Services of type LoadBalancer (only namespace shpo)", "default/"},
			{"status -n shop -A", "Services", "only namespace"},
		} {
			if got := run(t, api, strings.Fields(c.args)...); !strings.Contains(got.out, c.want) || strings.Contains(got.out, c.not) {
				t.Errorf("%s: want %q and not %q:\n%s%s", c.args, c.want, c.not, got.out, got.err)
			}
		}
	})
}

func TestHeraldsOwnNamespaceSelectsAll(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, own := range []string{"herald-system", "lb"} {
			api := clusterOf(t, func(obj *unstructured.Unstructured) {
				if obj.GetNamespace() == "herald-system" {
					obj.SetNamespace(own)
				}
			})
			svc := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP}}
			svc.Namespace, svc.Name = own, "metrics"
			api.Create("services", svc)
			for _, command := range []string{"status", "observe", "announcements", "events"} {
				got, want := run(t, api, command, "-n", own), run(t, api, command, "--herald-namespace", own)
				if got.code != want.code || got.out != want.out {
					t.Errorf("%s -n %s: %+v, want %+v", command, own, got, want)
				}
				if !strings.HasPrefix(got.err, "showing all namespaces") || strings.Count(got.err, "\n") != 1 {
					t.Errorf("%s -n %s: the note is %q", command, own, got.err)
				}
			}

			api.EditService(own, "metrics", func(svc *corev1.Service) { svc.Spec.Type = corev1.ServiceTypeLoadBalancer })
			if got := run(t, api, "observe", "-n", own); got.err != "" || strings.Contains(got.out, "default/") {
				t.Errorf("%s has a Service of type LoadBalancer, but is not selected:\n%s%s", own, got.err, got.out)
			}
		}
	})
}

func TestNamespaceIsSelectedWithoutPermissionForDeployments(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		refuse(http.StatusForbidden, "deployments")(api)
		if got := run(t, api, "announcements", "-n", "shop"); got.err != "" || !strings.Contains(got.out, "shop/front") {
			t.Errorf("exit %d:\n%s%s", got.code, got.err, got.out)
		}
	})
}

// output is a buffer that tests read while a command writes.
type output struct {
	sync.Mutex
	bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.Lock()
	defer o.Unlock()
	return o.Buffer.Write(b)
}

func (o *output) String() string {
	o.Lock()
	defer o.Unlock()
	return o.Buffer.String()
}

func TestWatchPrintsAListAgainWhenItChanges(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var out output
		done := make(chan int)
		env := envOf(t, api, "pools", "-w")
		env.Out, env.Err = &out, &out
		go func() { done <- Run(ctx, env) }()
		wait.For(t, "the list is printed", func() bool { return strings.Contains(out.String(), "POOL") })
		added := &v1beta1.IPAddressPool{}
		added.Name, added.Spec.Addresses = "added", []string{"203.0.113.0/24"}
		api.Create("ipaddresspools", added)
		wait.For(t, "the list contains the new pool", func() bool { return strings.Contains(out.String(), "added") })
		if text := out.String(); strings.Count(text, "POOL ") != 2 || !strings.Contains(text, "\n\n12:00:00\nPOOL") {
			t.Errorf("printed\n%s", text)
		}
		stop()
		if code := <-done; code != ExitOK {
			t.Errorf("exit %d\n%s", code, out.String())
		}
	})
}
