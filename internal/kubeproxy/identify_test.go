package kubeproxy

import (
	"strings"
	"testing"
	"testing/fstest"

	"heraldlb.io/herald/api/v1beta1"
)

func TestServiceProxyIsKnownByItsInterfaces(t *testing.T) {
	for _, c := range []struct {
		interfaces string
		replaced   bool
		want       v1beta1.ServiceProxy
	}{
		{"lo eth0", false, v1beta1.ProxyOther},
		{"lo kube-ipvs0 cilium_host", true, v1beta1.ProxyIPVS},
		{"lo kube-bridge", false, v1beta1.ProxyOther},
		{"lo kube-bridge kube-dummy-if", true, v1beta1.ProxyKubeRouter},
		{"lo cilium_host", false, v1beta1.ProxyOther},
		{"lo cilium_host", true, v1beta1.ProxyCilium},
		{"", false, ""},
	} {
		root := fstest.MapFS{}
		for name := range strings.FieldsSeq(c.interfaces) {
			root["proc/sys/net/ipv4/conf/"+name+"/forwarding"] = &fstest.MapFile{}
		}
		if got := Identify(root, c.replaced); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
