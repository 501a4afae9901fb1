package service

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	v4 = corev1.IPv4Protocol
	v6 = corev1.IPv6Protocol
)

// balanced returns a Service of type LoadBalancer with these edits.
func balanced(edits ...func(*corev1.Service)) *corev1.Service {
	svc := &corev1.Service{}
	svc.Namespace, svc.Name = "web", "shop"
	svc.Spec.Type = corev1.ServiceTypeLoadBalancer
	svc.Spec.IPFamilies = []corev1.IPFamily{v4}
	for _, edit := range edits {
		edit(svc)
	}
	return svc
}

func class(name string) func(*corev1.Service) {
	return func(svc *corev1.Service) { svc.Spec.LoadBalancerClass = &name }
}

func families(policy corev1.IPFamilyPolicy, families ...corev1.IPFamily) func(*corev1.Service) {
	return func(svc *corev1.Service) {
		svc.Spec.IPFamilyPolicy = &policy
		svc.Spec.IPFamilies = families
	}
}

func TestWhichServicesHeraldServes(t *testing.T) {
	clusterIP := func(svc *corev1.Service) { svc.Spec.Type = corev1.ServiceTypeClusterIP }
	deleted := func(svc *corev1.Service) { svc.DeletionTimestamp = &metav1.Time{} }
	for _, c := range []struct {
		name  string
		svc   *corev1.Service
		class string
		want  bool
	}{
		{"no class", balanced(), "", true},
		{"Herald's class", balanced(class("heraldlb.io/herald")), "", true},
		{"another class", balanced(class("example.com/other")), "", false},
		{"an empty class, which is another class", balanced(class("")), "", false},
		{"another type", balanced(clusterIP), "", false},
		{"a Service that is being deleted", balanced(deleted), "", false},
		{"the configured class", balanced(class("example.com/b")), "example.com/b", true},
		{"no class, but one is configured", balanced(), "example.com/b", false},
		{"Herald's default class, but another is configured", balanced(class(Class)), "example.com/b", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, got := Of(c.svc, c.class); got != c.want {
				t.Errorf("ours: %v, want %v", got, c.want)
			}
		})
	}
}

func TestRequestedFamilies(t *testing.T) {
	for _, c := range []struct {
		name     string
		svc      *corev1.Service
		families []corev1.IPFamily
		all      bool
	}{
		{"SingleStack wants exactly one", balanced(families(corev1.IPFamilyPolicySingleStack, v6)), []corev1.IPFamily{v6}, true},
		{"SingleStack wants the first of two", balanced(families(corev1.IPFamilyPolicySingleStack, v6, v4)), []corev1.IPFamily{v6}, true},
		{"RequireDualStack wants both or nothing", balanced(families(corev1.IPFamilyPolicyRequireDualStack, v4, v6)), []corev1.IPFamily{v4, v6}, true},
		{"PreferDualStack wants the available ones, its primary family first", balanced(families(corev1.IPFamilyPolicyPreferDualStack, v6, v4)), []corev1.IPFamily{v6, v4}, false},
		{"PreferDualStack on a cluster of one family wants that one", balanced(families(corev1.IPFamilyPolicyPreferDualStack, v4)), []corev1.IPFamily{v4}, true},
		{"without spec.ipFamilies the cluster IPs decide", balanced(func(svc *corev1.Service) {
			svc.Spec.IPFamilies = nil
			svc.Spec.ClusterIPs = []string{"2001:db8::1"}
		}), []corev1.IPFamily{v6}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			req, ok := Of(c.svc, "")
			if !ok {
				t.Fatal("not ours")
			}
			if !reflect.DeepEqual(req.Families, c.families) || req.AllFamilies != c.all {
				t.Errorf("families %v, all %v; want %v, %v", req.Families, req.AllFamilies, c.families, c.all)
			}
		})
	}
}

func TestHeldAddresses(t *testing.T) {
	holding := func(annotation string, ips ...string) *corev1.Service {
		return balanced(func(svc *corev1.Service) {
			if annotation != "" {
				svc.Annotations = map[string]string{AnnotationPool: annotation}
			}
			for _, ip := range ips {
				svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
			}
		})
	}
	a4, a6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, c := range []struct {
		name string
		svc  *corev1.Service
		want Addresses
	}{
		{"no address", balanced(), nil},
		{"addresses without a pool", holding("", "192.0.2.1"), []Held{{Addr: a4}}},
		{"both addresses from the one pool named", holding("lan", "192.0.2.1", "2001:db8::1"), []Held{{a4, "lan", Virtual}, {a6, "lan", Virtual}}},
		{"each address from its own pool", holding("lan4,lan6", "192.0.2.1", "2001:db8::1"), []Held{{a4, "lan4", Virtual}, {a6, "lan6", Virtual}}},
		{"more addresses than pools named", holding("a,b", "192.0.2.1", "192.0.2.2", "192.0.2.3"),
			[]Held{{a4, "a", Virtual}, {netip.MustParseAddr("192.0.2.2"), "b", Virtual}, {netip.MustParseAddr("192.0.2.3"), "", Virtual}}},
		{"invalid addresses are ignored", holding("lan", "", "nonsense"), nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			req, _ := Of(c.svc, "")
			if !reflect.DeepEqual(req.Held, c.want) {
				t.Errorf("holds %v, want %v", req.Held, c.want)
			}
			if want := (types.NamespacedName{Namespace: "web", Name: "shop"}); req.Key != want {
				t.Errorf("key %v, want %v", req.Key, want)
			}
		})
	}
}

// Users may apply old annotations from Git. Changing the status needs a separate permission.
func TestAssignedAddressesAreReadFromConditionNotAnnotations(t *testing.T) {
	for message, want := range map[string]string{
		"Holds 192.0.2.1 and 2001:db8::1 from pool lan":                                   "192.0.2.1 lan, 2001:db8::1 lan",
		"Holds 192.0.2.1 from pool lan4 and 2001:db8::1 from pool lan6":                   "192.0.2.1 lan4, 2001:db8::1 lan6",
		"Holds 192.0.2.1 from pool lan; no IPv6 address: 2001:db8::1 is in use":           "192.0.2.1 lan",
		"Requested address 2001:db8::1 is used by Node n1; keeps 192.0.2.1 from pool lan": "192.0.2.1 lan",
		"192.0.2.1 in status.loadBalancer was written by another client":                  "",
		`Sharing key is "; keeps 192.0.2.1 from pool lan", not "a": add addresses`:        "",
	} {
		svc := balanced(func(svc *corev1.Service) {
			svc.Annotations = map[string]string{AnnotationPool: "old", AnnotationAllocated: "192.0.2.1,2001:db8::1,192.0.2.99"}
			svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "2001:db8::1"}}
			svc.Status.Conditions = []metav1.Condition{{Type: ConditionAllocated, Message: message}}
		})
		var got []string
		for _, h := range AddressesOf(svc).Assigned() {
			got = append(got, h.Addr.String()+" "+h.Pool)
		}
		if text := strings.Join(got, ", "); text != want {
			t.Errorf("%q: Herald assigned %q, want %q", message, text, want)
		}
	}
}

// Without a condition, the managed fields show which client wrote the addresses.
func TestAddressesOfOtherClientsAreNotOursDespiteAnnotations(t *testing.T) {
	for manager, given := range map[string]int{"": 1, FieldManager: 1, "tailscale-operator": 0} {
		svc := balanced(func(svc *corev1.Service) {
			svc.Annotations = map[string]string{AnnotationPool: "lan", AnnotationAllocated: "192.0.2.1"}
			svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
			if manager != "" {
				svc.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "status", Manager: manager}}
			}
		})
		if got := AddressesOf(svc).Assigned(); len(got) != given {
			t.Errorf("written by %q: Herald assigned %v", manager, got)
		}
	}
}

func TestPoolAnnotation(t *testing.T) {
	for want, pools := range map[string][]string{
		"":          nil,
		"lan":       {"lan", "lan"},
		"lan4,lan6": {"lan4", "lan6"},
	} {
		if got := PoolAnnotation(pools); got != want {
			t.Errorf("PoolAnnotation(%q) = %q, want %q", pools, got, want)
		}
	}
}

func TestMarked(t *testing.T) {
	if Marked(balanced()) {
		t.Error("a Service without Herald's fields is marked")
	}
	condition := balanced(func(svc *corev1.Service) {
		svc.Status.Conditions = []metav1.Condition{{Type: "example.com/Other"}, {Type: ConditionAllocated, Reason: "x"}}
	})
	if !Marked(condition) || Condition(condition).Reason != "x" {
		t.Error("the condition is ignored")
	}
	if !Marked(balanced(func(svc *corev1.Service) { svc.Annotations = map[string]string{AnnotationPool: "lan"} })) {
		t.Error("the annotation is ignored")
	}
}

func TestWaitingSince(t *testing.T) {
	seen := time.Date(2026, 1, 1, 12, 0, 0, 500, time.UTC)
	for _, c := range []struct {
		name          string
		created, want time.Time
	}{
		{"just created", seen.Truncate(time.Second), seen.Truncate(time.Second)},
		{"created during a change of the leader", seen.Add(-15 * time.Second), seen.Add(-15 * time.Second)},
		{"created long ago", seen.Add(-time.Hour), seen},
		{"the API server's clock is ahead", seen.Add(time.Second), seen},
	} {
		if got := WaitingSince(c.created, seen); !got.Equal(c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
