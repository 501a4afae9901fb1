package e2etest

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

var (
	testedServices = flag.Int("tested-services", 30, "number of Services in TestManyServicesAreTested")
	testedRounds   = flag.Int("tested-rounds", 1, "how often TestManyServicesAreTested tests the healthy cluster")
)

// heraldctl test tries more Services than a node tries at once.
func TestManyServicesAreTested(t *testing.T) {
	belongsTo(t, lightPart)
	const name = "tested"
	ctl, n := heraldctl(t), *testedServices
	apply(t, append(poolManifest(name, `addresses: ["2001:db8:1::7:0/112"]`), l2Advertisement(name, "")...))
	t.Cleanup(func() { deleteServices(t, name) })
	works := func(svc *corev1.Service) {
		withFamilies(corev1.IPFamilyPolicySingleStack, corev1.IPv6Protocol)(svc)
		svc.Spec.Selector = map[string]string{"app": "testapp"}
	}
	announced := func(first, n int) {
		for i := range n {
			waitForAnnouncedCondition(t, fmt.Sprintf("%s-%03d", name, first+i), "True", "Announced", "")
		}
	}
	test := func(wantCode int) string {
		began := time.Now()
		out, code := ctl(t, "test")
		t.Logf("exit %d after %s:\n%s", code, time.Since(began).Round(time.Second), out)
		words := strings.Join(strings.Fields(out), " ")
		if code != wantCode || !strings.Contains(words, fmt.Sprint(" ", n, " n")) {
			t.Fatalf("want exit %d, and %d addresses with the same result", wantCode, n)
		}
		return out
	}
	createServices(t, name, name, 0, n, works)
	announced(0, n)
	for range *testedRounds {
		test(0)
	}

	createServices(t, name, name, n, 1, works, func(svc *corev1.Service) {
		svc.Spec.Ports[0].TargetPort = intstr.FromInt32(9999)
	})
	announced(n, 1)
	broken := fmt.Sprintf("default/%s-%03d", name, n)
	if out := test(3); !strings.Contains(out, broken) || strings.Count(out, "default/") != strings.Count(out, broken) {
		t.Errorf("want %s, and no other Service", broken)
	}

	createServices(t, name, "missing", n+1, 1, works)
	createServices(t, name, name, n+2, 1, works, func(svc *corev1.Service) { svc.Spec.Selector["app"] = "missing" })
	waiting, empty := fmt.Sprintf("%s-%03d", name, n+1), fmt.Sprintf("%s-%03d", name, n+2)
	waitForAnnouncedCondition(t, empty, "False", "NoEndpoints", "")
	ctl.expect(t, 3, "test tested-000 "+waiting, "has no address")
	ctl.expect(t, 3, "test "+empty, "not announced")
}
