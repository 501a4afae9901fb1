package speaker

import (
	"context"
	"net/netip"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kubeproxy"
)

// Other nodes do not reach a Service that this node announces.
func TestOnlyWhatTheTrafficPassesIsBlamed(t *testing.T) {
	own, remote := netip.MustParseAddrPort("10.244.1.5:80"), netip.MustParseAddrPort("10.244.2.5:80")
	bridge := fstest.MapFS{
		"sys/class/net/eth0/bridge/nf_call_iptables":  {Data: []byte("0\n")},
		"proc/sys/net/bridge/bridge-nf-call-iptables": {Data: []byte("1\n")},
	}
	const proxyFails = "the service proxy of node n1 does not work: check kube-proxy there"
	for _, c := range []struct {
		name     string
		local    bool // the Service's policy
		isolated bool // a NetworkPolicy lets only a pod's own node reach it
		proxy    kubeproxy.Health
		files    fstest.MapFS
		want     string
	}{
		{name: "isolated pods", isolated: true, want: "node n1 does not reach the pods on node n2: " +
			"check the network plugin, firewalls, and whether NetworkPolicies admit the nodes"},
		{name: "isolated pods with policy Local", isolated: true, local: true},
		{name: "kube-proxy hangs", proxy: kubeproxy.Silent, want: proxyFails},
		{name: "kube-proxy hangs for longer than the grace", proxy: kubeproxy.Unhealthy, want: proxyFails},
		{name: "a bridge", files: bridge, want: "eth0 of node n1 is a bridge whose packets also pass the IP firewall: " +
			"set net.bridge.bridge-nf-call-iptables to 0"},
		{name: "a bridge with policy Local", files: bridge, local: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var diagnosis *diagnosisPart
			w := newWorldWith(t, func(l *Loop) {
				l.servicePath = func() kubeproxy.Health { return c.proxy }
				l.ring.(*fakeRing).pathDown = c.proxy == kubeproxy.Unhealthy
				diagnosis = partOf[*diagnosisPart](l)
				diagnosis.pods = func(context.Context, types.NamespacedName) ([]kube.Pod, error) {
					return []kube.Pod{{Node: "n1", Port: own}, {Node: "n2", Port: remote}}, nil
				}
				diagnosis.answers = func(_ time.Duration, ports ...netip.AddrPort) bool { return !c.isolated || ports[0] == own }
				diagnosis.system.Files = c.files
			})
			w.ring.become(nil)
			service := anywhere("192.0.2.100")
			if c.local {
				service = local("n1", "192.0.2.100")
			}
			service.Checks = cluster.ChecksFail
			w.serve("web", service)
			time.Sleep(2 * diagnoseEvery)
			synctest.Wait()
			if diagnosis.found.service != key("web") {
				t.Errorf("%s: the Service was not diagnosed", c.name)
			}
			if got := diagnosis.published.causes[key("web")].v4; got != c.want {
				t.Errorf("%s: the cause is %q, want %q", c.name, got, c.want)
			}
		})
	}
}
