package kubeproxy

import (
	"io/fs"

	"heraldlb.io/herald/api/v1beta1"
)

// Identify returns the kind of a node's service proxy, by the interfaces that it has created. root is the node's root
// directory. replaced means that kube-proxy does not seem to run.
func Identify(root fs.FS, replaced bool) v1beta1.ServiceProxy {
	has := func(name string) bool {
		_, err := fs.Stat(root, "proc/sys/net/ipv4/conf/"+name) // cheaper than a list of all interfaces
		return err == nil
	}
	switch {
	case has("kube-ipvs0"):
		return v1beta1.ProxyIPVS
	case has("kube-dummy-if"):
		return v1beta1.ProxyKubeRouter
	case replaced && has("cilium_host"):
		return v1beta1.ProxyCilium
	case has("lo"):
		return v1beta1.ProxyOther
	}
	return "" // the interfaces cannot be seen
}
