package lifecycle

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/service"
)

// One configuration, with everything that the earliest build does not know, and as docs/upgrade.md says to rewrite it.
const (
	poolAndAdvertisement = `
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, annotations: {heraldlb.io/allow-release: "true"}}
spec: {%s}
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan}
spec: {ipAddressPools: [lan]%s}
`
	newPool          = `addresses: [192.0.2.100, 192.0.2.101, "::1:0/120"], prefixWithin: "2001:db8::/32", egress: {policy: None}`
	newAdvertisement = `, returnPath: Routed, followPods: false, distribution: EntryNode`
	rewrittenPool    = `addresses: [192.0.2.100/32, 192.0.2.101/32, "2001:db8:1::1:0/120"]`
)

func TestTheWayBackWithEveryNewField(t *testing.T) {
	t.Run("to 8c27f62 with objects", func(t *testing.T) {
		wayBack(t, defaultManifest(), build(t, parts.EarlierBuilds[2]).Manifest, configureObjects, "herald-reserved-ports")
	})
	t.Run("to b4d1078 with a ConfigMap", func(t *testing.T) {
		wayBack(t, filepath.Join(root, "manifests", "herald-configmap.yaml"), build(t, parts.EarlierBuilds[0]).ConfigMap, configureConfigMap,
			"herald-reserved-ports herald-controller-pods")
	})
}

// wayBack follows docs/upgrade.md. unknown are the names that the page adds for this build.
func wayBack(t *testing.T, current, earlier string, configure func(*transcript, string), unknown string) {
	without(t)
	t.Cleanup(func() {
		begin(t).kubectl("delete", "--ignore-not-found", "-f", current)
		without(t)
	})
	r, s := newReader(t), begin(t)
	s.kubectl("apply", "--server-side", "-f", current)
	configure(s, fmt.Sprintf(poolAndAdvertisement, newPool, newAdvertisement))
	had := s.serve("before", "lan")
	s.answers(had[0])
	reachable := func(ctx context.Context) bool {
		svc, err := kube.CoreV1().Services("default").Get(ctx, "before", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return meta.FindStatusCondition(svc.Status.Conditions, service.ConditionReachable) != nil
	}
	wait.Within(s.t, patience, func(ctx context.Context) error {
		if current == defaultManifest() && !reachable(ctx) { // with a ConfigMap, speakers report nothing
			return fmt.Errorf("the Service has no condition %s", service.ConditionReachable)
		}
		return nil
	})

	configure(s, fmt.Sprintf(poolAndAdvertisement, rewrittenPool, ""))
	s.kubectl("apply", "--server-side", "-f", earlier)
	s.running(parts.ImageTag)
	prune := block(t, "upgrade.md", "herald-pool-ports")
	r.run(s, lab.CP, strings.TrimSpace(prune.Text)+" "+unknown+`
		diff <(kubectl get $kinds -l app.kubernetes.io/part-of=herald -o name | sort) \
			<(kubectl get -f `+earlier+` -o name | grep -E '^(validating|clusterrole)' | sort)`)
	r.follow(s, "upgrade.md", "heraldlb.io/Reachable")

	if reachable(t.Context()) {
		t.Errorf("the Service still has the condition %s", service.ConditionReachable)
	}
	if now := s.addresses("before"); !slices.Equal(now, had) {
		t.Errorf("the Service had %v, and has %v", had, now)
	}
	for _, a := range slices.Concat(had, s.serve("after", "lan")) {
		if a.Is6() && !netip.MustParsePrefix("2001:db8:1::1:0/120").Contains(a) {
			t.Fatalf("a Service has %s, which lacks the prefix", a)
		}
		s.answers(a)
	}
}
