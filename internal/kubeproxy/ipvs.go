package kubeproxy

import "os"

// UsesIPVS reports whether this node has the interface to which kube-proxy in IPVS mode adds all addresses of Services.
func UsesIPVS() bool {
	_, err := os.Stat("/proc/sys/net/ipv4/conf/kube-ipvs0") // cheaper than a list of all interfaces
	return err == nil
}
