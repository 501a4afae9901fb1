package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"go4.org/netipx"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// kubeVIP covers the ConfigMap of kube-vip-cloud-provider, which assigns addresses, and the annotations of kube-vip, which announces them.
var kubeVIP = Product{
	Name:  kubeVIPName,
	Title: kubeVIPName,
	Resources: append(resources("v1", "services"),
		object("v1", "configmaps", "kube-system", "kubevip"), object("apps/v1", "daemonsets", "kube-system", "kube-vip-ds")),
	tables: []table{
		{"The ConfigMap", "IPAddressPool and L2Advertisement", kubeVIPMap},
		{"The environment of kube-vip's pods, where `svc_enable` is true (the rest is about kube-vip's own work)", "", kubeVIPEnv},
	},
	other: (*conversion).kubeVIP,
	share: []func([]loadBalancer){shareByAddress, shareAcrossNamespaces},
	annotations: slices.Concat([]rule{
		{from: "kube-vip.io/loadbalancerIPs", to: service.AnnotationAddresses, convert: withoutDHCP, note: "with heraldlb.io/allow-shared-ip where several Services have the address"},
	}, unconverted(NoEqual, "write an L2Advertisement with serviceSelectors and interfaces", "kube-vip.io/serviceInterface", "kube-vip.io/serviceVLAN"), []rule{
		{from: "kube-vip.io/ignore", level: NoEqual, note: "a Service that Herald is to leave alone has another spec.loadBalancerClass"},
		{from: "kube-vip.io/loadbalancerHostname", level: NoEqual, note: "spec.dhcp.hostname of a pool sets the host names of all its leases"},
		{from: "kube-vip.io/requestedIP", level: NoEqual, note: "reserve the address in the DHCP server for the MAC address of the Service's new lease"},
		{from: "kube-vip.io/hwaddr", level: Check, note: "a lease of Herald has another MAC address: move a reservation in " +
			"the DHCP server to the one in the Service's condition heraldlb.io/Leased"},
		{from: "kube-vip.io/egress", level: Check, note: "supported as it is, where the steering container works. UDP servers call from the port of their Service if it has one pod"},
		{from: "kube-vip.io/egress-ipv6", level: NotNeeded, note: "pods use the Service's addresses of both families"},
		{from: "kube-vip.io/egress-internal", level: NotNeeded, note: "Herald always uses nftables"},
		{from: "kube-vip.io/forwardUPNP", level: NoEqual, note: "forward the port on the router"},
		{from: "kube-vip.io/ignore-service-security", level: NotNeeded, note: "Herald does not filter traffic"},
		{from: "kube-vip.io/rp_filter", level: NotNeeded, note: "Herald does not add addresses to interfaces"},
		{from: "kube-vip.io/flush-conntrack", level: NotNeeded, note: "it belongs to egress"},
		{from: "kube-vip.io/leaseName", level: NotNeeded, note: "owners are agreed on by gossip, without Leases"},
		{from: "kube-vip.io/forcePerServiceElection", level: NotNeeded, note: "each address has an owner of its own"},
	}, unconverted(NoEqual, "egress applies to all destinations, except those in spec.egress.except of the pool",
		"kube-vip.io/egress-allowed-networks", "kube-vip.io/egress-denied-networks", "kube-vip.io/egress-destination-ports", "kube-vip.io/egress-source-ports"),
		unconverted("", "kube-vip's own", "kube-vip.io/vipHost", "kube-vip.io/active-endpoint", "kube-vip.io/active-endpoint-ipv6")),
}

// kubeVIPMap is only for the documentation. The keys contain names of namespaces, so functions convert them.
var kubeVIPMap = []rule{
	{from: "data.cidr-global", to: "spec.addresses", note: "IPAddressPool global"},
	{from: "data.cidr-NAMESPACE", to: "spec.addresses", note: "IPAddressPool NAMESPACE, with serviceAllocation.namespaces. When it is exhausted, Services of the namespace are served from pools that are open to all"},
	{from: "data.range-global", to: "spec.addresses", note: "IPAddressPool global; omitted if there is cidr-global, which takes precedence"},
	{from: "data.range-NAMESPACE", to: "spec.addresses", note: "IPAddressPool NAMESPACE; omitted if there is cidr-global or cidr-NAMESPACE, which take precedence"},
	{from: "data.interface-global", to: "spec.interfaces", note: "of the L2Advertisement of each pool without one of its own"},
	{from: "data.interface-NAMESPACE", to: "spec.interfaces", note: "of the L2Advertisement NAMESPACE"},
	{from: "data.allow-share-global", level: Check, note: shareNote},
	{from: "data.allow-share-NAMESPACE", level: Check, note: shareNote},
	{from: "data.skip-end-ips-in-cidr", to: "spec.addresses", note: "with true, an IPv4 prefix becomes a range without its first and last address"},
	{from: "data.search-order", level: NoEqual, note: orderNote},
}

// kubeVIPEnv contains environment variables of kube-vip's pods that affect Services. They are only reported, because kube-vip often stays for
// the API server's address, with the same sessions and interfaces.
var kubeVIPEnv = []rule{
	{from: "bgp_enable", level: Refused, note: "write a BGPPeer for each router, and BGPAdvertisements in place of the L2Advertisements. bgp_as is myASN, an entry of bgp_peers is peerAddress:peerASN:password:ebgpMultiHop. A router takes one session from a node, so kube-vip's has to end first"},
	{from: "vip_routingtable", level: Refused, note: "Herald does not change the nodes' routing tables. It sends " +
		"its routes by BGP to the routing daemon on the node, such as BIRD or FRR, which passes them on: write a " +
		"BGPPeer for that daemon, and BGPAdvertisements in place of the L2Advertisements"},
	{from: "cp_enable", level: Check, note: "these pods also hold the API server's address, so do not remove them: " +
		"set svc_enable to false. Herald can take over that address later, with heraldctl control-plane manifest"},
	{from: "vip_wireguard", level: Refused, note: "Herald announces nothing through WireGuard"},
	{from: "vip_servicesinterface", level: Check, note: interfaceNote},
	{from: "vip_interface", level: Check, note: interfaceNote},
	{from: "lb_class_only", level: Check, note: "run Herald with --lb-class=kube-vip.io/kube-vip-class, or it serves the Services without a class"},
}

const (
	kubeVIPName = "kube-vip-cloud-provider"
	globalPool  = "global"
	shareNote   = "Services that share an address now get heraldlb.io/allow-shared-ip; add it to new ones"
	orderNote   = "addresses are assigned from the lowest on"
	skipEnds    = "skip-end-ips-in-cidr"

	interfaceNote = "Herald answers on the interfaces whose subnet holds the address: if this one's does not, name it in spec.interfaces of the L2Advertisements"
)

type entry struct {
	key, value string
	line       int
}

func (c *conversion) kubeVIP(s *source) bool {
	if s.kind != "ConfigMap" || s.group != "" {
		return c.kubeVIPPods(s)
	}
	byKind := map[string]map[string]entry{"cidr": {}, "range": {}, "interface": {}, "allow-share": {}}
	data := Child(s.node, "data")
	if data == nil || data.Kind != yaml.MappingNode || s.name != "kubevip" && !slices.ContainsFunc(data.Content, isRange) {
		return false
	}
	var unknown []entry
	for i := 0; i+1 < len(data.Content); i += 2 {
		e := entry{data.Content[i].Value, data.Content[i+1].Value, data.Content[i].Line}
		if !c.sortKey(s, byKind, e) {
			unknown = append(unknown, e)
		}
	}
	if len(unknown) == len(data.Content)/2 {
		return false
	}
	for _, e := range unknown {
		c.report(s, e.line, "data."+e.key, NoEqual, "unknown key, ignored")
	}
	c.kubeVIPPools(s, byKind)
	return true
}

// isRange reports whether a key contains addresses. Other ConfigMaps than kube-vip's have none.
func isRange(key *yaml.Node) bool {
	return strings.HasPrefix(key.Value, "cidr-") || strings.HasPrefix(key.Value, "range-")
}

// sortKey adds an entry to its kind and namespace, and reports whether the key is known.
func (c *conversion) sortKey(s *source, byKind map[string]map[string]entry, e entry) bool {
	for kind := range byKind {
		if namespace, ok := strings.CutPrefix(e.key, kind+"-"); ok && namespace != "" {
			byKind[kind][namespace] = e
			if kind == "allow-share" && e.value == "true" {
				c.report(s, e.line, "data."+e.key, Check, shareNote)
			}
			return true
		}
	}
	if e.key == "search-order" && e.value == "desc" {
		c.report(s, e.line, "data."+e.key, NoEqual, orderNote)
	}
	return e.value == "" || e.key == "search-order" || e.key == skipEnds
}

// kubeVIPPods reports the settings of kube-vip's pods for Services.
func (c *conversion) kubeVIPPods(s *source) bool {
	spec := cmp.Or(Child(s.node, "spec", "template", "spec"), Child(s.node, "spec"))
	if spec == nil {
		return false
	}
	for _, container := range entries(spec, "containers") {
		env := map[string]*yaml.Node{}
		for _, one := range entries(container, "env") {
			env[Text(one, "name")] = Child(one, "value")
		}
		if services := env["svc_enable"]; services == nil || services.Value != "true" {
			continue
		}
		c.reportSettings(s, kubeVIPEnv, func(name string) *yaml.Node { return env[name] })
		return true
	}
	return false
}

// kubeVIPPools creates a pool and an L2Advertisement for the addresses of each namespace. Prefixes have precedence over ranges, including
// global ones.
func (c *conversion) kubeVIPPools(s *source, byKind map[string]map[string]entry) {
	cidr, ranges := byKind["cidr"], byKind["range"]
	used := maps.Clone(cidr)
	_, globalPrefix := cidr[globalPool]
	for _, namespace := range slices.Sorted(maps.Keys(ranges)) {
		e := ranges[namespace]
		if _, prefix := cidr[namespace]; prefix || globalPrefix {
			c.report(s, e.line, "data."+e.key, NotNeeded, "%s ignored it, because a cidr key takes precedence", c.product.Title)
			continue
		}
		used[namespace] = e
	}
	for _, namespace := range slices.Sorted(maps.Keys(used)) {
		e := used[namespace]
		addresses := c.kubeVIPAddresses(s, e)
		if addresses == nil {
			continue
		}
		pool := c.draft(s, config.KindIPAddressPool, namespace)
		pool.set("spec.addresses", distinct(addresses), e.line)
		l2 := c.draft(s, config.KindL2Advertisement, namespace)
		l2.set("spec.ipAddressPools", []any{namespace}, e.line)
		if namespace != globalPool {
			pool.set("spec.serviceAllocation.namespaces", []any{namespace}, e.line)
		}
		for _, from := range []string{namespace, globalPool} {
			if one, ok := byKind["interface"][from]; ok && l2.get("interfaces") == nil {
				l2.set("spec.interfaces", []any{one.value}, one.line)
			}
		}
	}
	if len(used) > 0 {
		c.report(s, s.node.Line, "", Check, "the ConfigMap does not say how kube-vip announces: with ARP it is as written here; with BGP write BGPPeers and BGPAdvertisements in place of the L2Advertisements")
	}
	if _, hasGlobal := used[globalPool]; hasGlobal && len(used) > 1 {
		c.report(s, s.node.Line, "", Check, "a namespace with a pool of its own never got an address of the global one; with Herald it does when its own is exhausted")
	}
}

// kubeVIPAddresses converts a list of prefixes and ranges. It returns nil if they cannot be a pool.
func (c *conversion) kubeVIPAddresses(s *source, e entry) any {
	f := &field{c: c, s: s, path: "data." + e.key, node: &yaml.Node{Line: e.line}}
	var out []any
	for one := range strings.SplitSeq(e.value, ",") {
		one = strings.TrimSpace(one)
		if one == "0.0.0.0/32" {
			f.report(Refused, "leases are not carried over: write an IPAddressPool with spec.dhcp, whose Services get new ones")
			return nil
		}
		addresses := f.prefix(one)
		if Text(s.node, "data", skipEnds) == "true" && !strings.Contains(one, ":") {
			addresses = withoutEnds(addresses)
		}
		out = append(out, addresses)
	}
	return out
}

// withoutEnds converts a prefix to a range without the first and last address, unless this would be empty.
func withoutEnds(entry any) any {
	prefix, err := netip.ParsePrefix(fmt.Sprint(entry))
	if err != nil || prefix.Addr().BitLen()-prefix.Bits() < 2 {
		return entry
	}
	r := netipx.RangeOfPrefix(prefix)
	return netipx.IPRangeFrom(r.From().Next(), r.To().Prev()).String()
}

// withoutDHCP omits addresses that mean a request to a DHCP server.
func withoutDHCP(f *field) any {
	if value, _ := f.value.(string); value == "0.0.0.0" || value == "::" {
		f.report(NoEqual, "its lease is not carried over: it gets another address, from DHCP if a pool has spec.dhcp")
		return nil
	}
	return f.value
}
