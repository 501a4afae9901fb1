package lab

import (
	"fmt"
	"os"
	"path/filepath"
)

// sysctl is a kernel setting of a network namespace.
type sysctl struct {
	name, value string
	optional    bool // hosts also work on a kernel that refuses it
}

// sysctls returns the kernel settings of a host's network namespace. They are written in this order, before the host
// gets an interface. The initial values depend on the machine, so every setting that matters is here.
func sysctls(h Host) (all []sysctl) {
	set := func(name, value string) { all = append(all, sysctl{name: name, value: value}) }
	try := func(name, value string) { all = append(all, sysctl{name: name, value: value, optional: true}) }
	forward := "0"
	if h.Name == Router || h.Name == Gateway || h.isNode() {
		forward = "1"
	}
	set("net/ipv4/ip_forward", forward)
	for _, conf := range []string{"all", "default"} {
		set("net/ipv6/conf/"+conf+"/forwarding", forward)
		set("net/ipv6/conf/"+conf+"/disable_ipv6", "0")
		// Addresses must be usable immediately, and there must be no others.
		set("net/ipv6/conf/"+conf+"/accept_dad", "0")
		set("net/ipv6/conf/"+conf+"/accept_ra", "0")
		set("net/ipv6/conf/"+conf+"/autoconf", "0")
		// Replies may arrive by another way than requests were sent, as they do with a load balancer.
		set("net/ipv4/conf/"+conf+"/rp_filter", "0")
		set("net/ipv4/conf/"+conf+"/send_redirects", "0")
		set("net/ipv4/conf/"+conf+"/arp_ignore", "0")
		set("net/ipv4/conf/"+conf+"/arp_announce", "0")
	}
	// Only labs load br_netfilter. Hosts have no pods, and do without it.
	filterBridges := func(value string) {
		try("net/bridge/bridge-nf-call-iptables", value)
		try("net/bridge/bridge-nf-call-ip6tables", value)
	}
	switch {
	case h.Name == Router:
		// Addresses, protocol and ports choose the next hop. Policy 1 is only for kernels before 5.14. It prefers the hash
		// of the client's socket, which crosses a veth but no wire, and changes with each retransmission timeout.
		for _, family := range []string{"ipv4", "ipv6"} {
			set("net/"+family+"/fib_multipath_hash_policy", "1")
			try("net/"+family+"/fib_multipath_hash_fields", "0x37")
			try("net/"+family+"/fib_multipath_hash_policy", "3")
		}
	case h.Name == Switch:
		filterBridges("0") // a switch does not filter the frames that it forwards
	case h.isNode():
		filterBridges("1") // pods of one node can reach each other through a Service only if bridged packets pass conntrack
		// The defaults of kube-proxy, which that of light labs does not set.
		set("net/netfilter/nf_conntrack_tcp_timeout_established", "86400")
		set("net/netfilter/nf_conntrack_tcp_timeout_close_wait", "3600")
	}
	return all
}

func writeSysctls(settings []sysctl) error {
	for _, s := range settings {
		if err := os.WriteFile(filepath.Join("/proc/sys", s.name), []byte(s.value), 0); err != nil && !s.optional {
			return fmt.Errorf("sysctl %s: %w", s.name, err)
		}
	}
	return nil
}
