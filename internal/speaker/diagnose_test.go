package speaker

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
)

// A NetworkPolicy lets only a pod's own node reach it, and other nodes do not reach the Service.
func TestOnlyPodsToWhichTheNodeForwardsAreBlamed(t *testing.T) {
	own, remote := netip.MustParseAddrPort("10.244.1.5:80"), netip.MustParseAddrPort("10.244.2.5:80")
	for _, c := range []struct {
		name    string
		service cluster.Service
		want    string
	}{
		{"policy Cluster", anywhere("192.0.2.100"), "node n1 does not reach the pods on node n2: " +
			"check the network plugin, firewalls, and whether NetworkPolicies admit the nodes"},
		{"policy Local", local("n1", "192.0.2.100"), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var diagnosis *diagnosisPart
			asked := make(chan struct{}, 100)
			w := newWorldWith(t, func(l *Loop) {
				diagnosis = partOf[*diagnosisPart](l)
				diagnosis.pods = func(context.Context, types.NamespacedName) ([]kube.Pod, error) {
					asked <- struct{}{}
					return []kube.Pod{{Node: "n1", Port: own}, {Node: "n2", Port: remote}}, nil
				}
				diagnosis.answers = func(_ time.Duration, ports ...netip.AddrPort) bool { return ports[0] == own }
			})
			w.ring.become(nil)
			c.service.Unreached = true
			w.serve("web", c.service)
			<-asked
			synctest.Wait()
			if got := diagnosis.published.causes[key("web")].v4; got != c.want {
				t.Errorf("%s: the cause is %q, want %q", c.name, got, c.want)
			}
		})
	}
}
