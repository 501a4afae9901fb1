package cli

import (
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/e2etest/virtual"
)

func TestExplainFindsTheService(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		for _, namespace := range []string{"svc", "default"} { // svc is also short for Service
			twin := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "twin"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
			twin.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.1"}}
			api.Create("services", twin)
		}
		api.Create("services", &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "plain"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP}})
		for _, c := range []struct {
			args string
			code int
			want string
		}{
			{"web", ExitOK, "Service default/web\n"},
			{"svc/web", ExitOK, "Service default/web\n"},
			{"Service/web", ExitOK, "Service default/web\n"},
			{"default/web", ExitOK, "Service default/web\n"},
			{"service/default/web", ExitOK, "Service default/web\n"},
			{"192.0.2.100", ExitOK, "Service default/web\n"},
			{"2001:db8:1:0::1:0", ExitOK, "Service default/web\n"},

			{"front -n shop", ExitAttention, "No step failed, but something needs attention."},
			{"hidden", ExitAttention, "Service default/hidden\n"},
			{"192.0.2.102", ExitAttention, "Service default/hidden\n"},
			{"shop/back", ExitAttention, "Service shop/back\n"},
			{"plain", ExitAttention, "its type is ClusterIP"},

			{"wbe", ExitFailed, "no Service is named default/wbe: did you mean default/web?"},
			{"front", ExitFailed, "no Service is named default/front: did you mean shop/front?"},
			{"svc/front", ExitFailed, "no Service is named default/front: did you mean shop/front?"},
			{"nothing-like-it", ExitFailed, "no Service is named default/nothing-like-it\n"},
			{"192.0.2.10", ExitFailed, "no Service has the address 192.0.2.10: "},

			{"svc/twin", ExitUsage, "several Services match: did you mean heraldctl explain service default/twin or heraldctl explain service svc/twin?"},
			{"203.0.113.1", ExitUsage, "several Services match"},
			{"web local", ExitUsage, "takes the name or address of one Service"},
		} {
			got := run(t, api, append([]string{"explain"}, strings.Fields(c.args)...)...)
			if got.code != c.code || !strings.Contains(got.out+got.err, c.want) {
				t.Errorf("explain %s: exit %d, want %d, %q:\n%s%s", c.args, got.code, c.code, c.want, got.out, got.err)
			}
		}
		api.Fault(func(r *http.Request) int {
			if strings.HasSuffix(r.URL.Path, "/nodes") {
				return http.StatusForbidden
			}
			return 0
		})
		if got := run(t, api, "explain", "web"); got.code != ExitAttention || !strings.Contains(got.out, "some steps could not be checked") {
			t.Errorf("without permission to read Nodes: exit %d, %s%s", got.code, got.out, got.err)
		}
	})
}

func TestExplainSaysWhyAnObjectIsNotFound(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := clusterOf(t, func(obj *unstructured.Unstructured) {
			if obj.GetKind() == "DaemonSet" {
				_ = unstructured.SetNestedField(obj.Object, "n1", "spec", "template", "spec", "nodeSelector", corev1.LabelHostname)
			}
		})
		api.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n4"}})
		for _, c := range []struct{ unread, args, want string }{
			{"", "node n4", "no speaker runs on node n4: the DaemonSet herald-speaker excludes it"},
			{"", "node n9", "no Node is named n9"},
			{"speakers", "node n9", "explain Node n9: read Speakers: permission denied"},
			{"nodes", "node n9", "explain Node n9: read Nodes: permission denied"},
			{"ipaddresspools", "pool lan", "explain IPAddressPool lan: read the configuration: permission denied"},
			{"bgppeers", "router core", "explain BGPPeer core: read the configuration: permission denied"},
			{"speakers", "pool lna", "no IPAddressPool is named lna: did you mean lan?"},
		} {
			api.Fault(func(r *http.Request) int {
				if c.unread != "" && strings.HasSuffix(r.URL.Path, "/"+c.unread) {
					return http.StatusForbidden
				}
				return 0
			})
			if got := run(t, api, append([]string{"explain"}, strings.Fields(c.args)...)...); got.code != ExitFailed || !strings.Contains(got.err, c.want) {
				t.Errorf("explain %s without permission to read %q: exit %d, %q, want %q", c.args, c.unread, got.code, got.err, c.want)
			}
		}
	})
}
