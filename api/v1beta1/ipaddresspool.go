package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// IPAddressPool is a set of addresses that the controller may give to Services of type LoadBalancer.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=pool
// +kubebuilder:printcolumn:name="Addresses",type=string,JSONPath=`.spec.addresses`
// +kubebuilder:printcolumn:name="Auto",type=boolean,JSONPath=`.spec.autoAssign`
// +kubebuilder:printcolumn:name="Accepted",type=string,JSONPath=`.status.conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name="Available",type=string,JSONPath=`.status.conditions[?(@.type=="Available")].status`
// +kubebuilder:printcolumn:name="IPv4 used",type=integer,JSONPath=`.status.ipv4.assigned`
// +kubebuilder:printcolumn:name="IPv4 free",type=string,JSONPath=`.status.ipv4.available`
// +kubebuilder:printcolumn:name="IPv6 used",type=integer,JSONPath=`.status.ipv6.assigned`
// +kubebuilder:printcolumn:name="IPv6 free",type=string,JSONPath=`.status.ipv6.available`
// +kubebuilder:printcolumn:name="Drain",type=boolean,JSONPath=`.spec.drain`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type IPAddressPool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   IPAddressPoolSpec   `json:"spec"`
	Status IPAddressPoolStatus `json:"status,omitempty"`
}

// IPAddressPoolSpec is the desired state of a pool.
//
// +kubebuilder:validation:XValidation:rule=`has(self.addresses) || has(self.dhcp) || has(self.nodes)`,message=`the pool has no addresses: set addresses, or write dhcp: {} or nodes: {ports: ["80", "443"]}`
// +kubebuilder:validation:XValidation:rule=`!has(self.nodes) || !has(self.addresses) && !has(self.dhcp) && !has(self.exclude) && !has(self.prefixWithin) && !has(self.namespaceQuota) && !has(self.egress) && !(has(self.avoidBuggyIPs) && self.avoidBuggyIPs)`,message="with nodes, all Services use the same addresses: remove addresses, dhcp, exclude, prefixWithin, avoidBuggyIPs, namespaceQuota and egress"
// +kubebuilder:validation:XValidation:rule=`!has(self.dhcp) || !has(self.addresses) && !has(self.exclude) && !has(self.prefixWithin) && !(has(self.avoidBuggyIPs) && self.avoidBuggyIPs)`,message="with dhcp, the server chooses the addresses: remove addresses, exclude, prefixWithin and avoidBuggyIPs"
type IPAddressPoolSpec struct {
	// CEL does not compare addresses. The rules below compare the octets of IPv4 ranges as numbers: all four for the order, and
	// the first two to find 0.0.0.0/8, 127.0.0.0/8, 169.254.0.0/16 and 224.0.0.0/4 in the middle of a range. What they do not
	// find of IPv6 ranges, package config does.

	// addresses of the pool. Each entry is a CIDR prefix (192.0.2.0/24, 2001:db8::/64), an inclusive range
	// (192.0.2.10-192.0.2.20) or an address. A pool can contain IPv4 and IPv6 entries. All addresses of a prefix are used, including
	// the first and the last. An IPv6 entry whose first 64 bits are zero (::1:0/112) contains only the host part of addresses: their
	// prefix is that of the nodes, and when it changes, Services get new addresses. Required without dhcp or nodes.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=2
	// +kubebuilder:validation:items:MaxLength=96
	// +kubebuilder:validation:items:XValidation:rule=`isIP(self.trim()) || isCIDR(self.trim()) || self.matches('^[^-]+-[^-]+$') && isIP(self.split('-')[0].trim()) && isIP(self.split('-')[1].trim())`,message="must be an address, a prefix such as 192.0.2.0/24 or a range such as 192.0.2.10-192.0.2.20, without zone and not IPv4-mapped"
	// +kubebuilder:validation:items:XValidation:rule=`!isCIDR(self.trim()) || cidr(self.trim()) == cidr(self.trim()).masked()`,message="the prefix has bits set beyond its length: clear them, or use a range"
	// +kubebuilder:validation:items:XValidation:rule=`self.matches('^[^-:]*(-[^-:]*)?$') || self.matches('^[^-]*:[^-]*(-[^-]*:[^-]*)?$')`,message="the range mixes IPv4 and IPv6: use one range for each"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^[0-9. ]+-[0-9. ]+$') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim()) || [self.replace(' ', '').replace('-', '.').split('.')].all(n, int(n[0]) * 16777216 + int(n[1]) * 65536 + int(n[2]) * 256 + int(n[3]) <= int(n[4]) * 16777216 + int(n[5]) * 65536 + int(n[6]) * 256 + int(n[7]))`,message="the range ends before it starts: use its lowest address first"
	// +kubebuilder:validation:items:XValidation:rule=`isIP(self.trim()) ? ip(self.trim()).isGlobalUnicast() && !self.trim().startsWith('0.') : isCIDR(self.trim()) ? ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/4', '255.255.255.255/32', '::/127', 'fe80::/10', 'ff00::/8'].all(no, !cidr(self.trim()).containsCIDR(no) && !cidr(no).containsCIDR(self.trim())) : !self.matches('^[^-]+-[^-]+$') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim()) || ip(self.split('-')[0].trim()).isGlobalUnicast() && ip(self.split('-')[1].trim()).isGlobalUnicast() && (!self.matches('^[0-9. -]+$') || [self.replace(' ', '').replace('-', '.').split('.')].all(n, [[0, 255], [32512, 32767], [43518, 43518], [57344, 61439]].all(no, int(n[0]) * 256 + int(n[1]) > no[1] || int(n[4]) * 256 + int(n[5]) < no[0])))`,message="Services cannot use unspecified, loopback, link-local, multicast or broadcast addresses: remove them"
	// +listType=atomic
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// dhcp makes the pool lease an IPv4 address for each Service from the DHCP server of the nodes' network. {} is
	// enough. Such addresses are announced by ARP only.
	//
	// +optional
	DHCP *PoolDHCP `json:"dhcp,omitempty"`

	// nodes makes Services use the addresses that nodes already have, each Service with ports of its own. Nothing is
	// announced, so no address moves when a node fails.
	//
	// +optional
	Nodes *PoolNodes `json:"nodes,omitempty"`

	// exclude lists addresses that the pool never assigns, such as those of routers and other hosts, in the same format
	// as addresses. A Service that already has an excluded address keeps it.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=2
	// +kubebuilder:validation:items:MaxLength=96
	// +kubebuilder:validation:items:XValidation:rule=`isIP(self.trim()) || isCIDR(self.trim()) || self.matches('^[^-]+-[^-]+$') && isIP(self.split('-')[0].trim()) && isIP(self.split('-')[1].trim())`,message="must be an address, a prefix such as 192.0.2.0/24 or a range such as 192.0.2.10-192.0.2.20, without zone and not IPv4-mapped"
	// +kubebuilder:validation:items:XValidation:rule=`!isCIDR(self.trim()) || cidr(self.trim()) == cidr(self.trim()).masked()`,message="the prefix has bits set beyond its length: clear them, or use a range"
	// +kubebuilder:validation:items:XValidation:rule=`self.matches('^[^-:]*(-[^-:]*)?$') || self.matches('^[^-]*:[^-]*(-[^-]*:[^-]*)?$')`,message="the range mixes IPv4 and IPv6: use one range for each"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^[0-9. ]+-[0-9. ]+$') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim()) || [self.replace(' ', '').replace('-', '.').split('.')].all(n, int(n[0]) * 16777216 + int(n[1]) * 65536 + int(n[2]) * 256 + int(n[3]) <= int(n[4]) * 16777216 + int(n[5]) * 65536 + int(n[6]) * 256 + int(n[7]))`,message="the range ends before it starts: use its lowest address first"
	// +listType=atomic
	// +optional
	Exclude []string `json:"exclude,omitempty"`

	// prefixWithin selects the prefix for host parts (see addresses) if the nodes have several: it must be within this one, for
	// example fd00::/8 or the range of a provider. If omitted, global prefixes precede unique local ones.
	//
	// +kubebuilder:validation:MinLength=4
	// +kubebuilder:validation:MaxLength=43
	// +kubebuilder:validation:XValidation:rule=`isCIDR(self) && cidr(self).ip().family() == 6 && cidr(self).prefixLength() <= 64 && cidr(self) == cidr(self).masked()`,message="must be an IPv6 prefix of at most 64 bits, such as fd00::/8, without bits set beyond its length"
	// +optional
	PrefixWithin string `json:"prefixWithin,omitempty"`

	// autoAssign allows the pool to serve Services that request neither this pool nor one of its addresses.
	//
	// +kubebuilder:default=true
	// +optional
	AutoAssign *bool `json:"autoAssign,omitempty"`

	// avoidBuggyIPs excludes IPv4 addresses that end in .0 or .255. Some old network devices treat them as network and
	// broadcast addresses.
	//
	// +optional
	AvoidBuggyIPs bool `json:"avoidBuggyIPs,omitempty"`

	// serviceAllocation selects the Services that the pool serves, and sets the pool's priority.
	//
	// +optional
	ServiceAllocation *ServiceAllocation `json:"serviceAllocation,omitempty"`

	// drain stops the pool from assigning addresses to Services. Services that have an address of the pool keep it.
	//
	// +optional
	Drain bool `json:"drain,omitempty"`

	// namespaceQuota is the maximum number of addresses of this pool that the Services of one namespace can hold. If
	// omitted, there is no limit.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	NamespaceQuota *int32 `json:"namespaceQuota,omitempty"`

	// egress sets whether the pods of Services use the Services' addresses of this pool for connections out of the
	// cluster. The annotation heraldlb.io/egress of a Service overrides the policy.
	//
	// +optional
	Egress *PoolEgress `json:"egress,omitempty"`
}

// PoolNodes selects the nodes whose addresses Services use, and the ports that they may have.
type PoolNodes struct {
	// ports that Services may have, for all protocols: single ones ("443") or inclusive ranges ("8000-8099"). A Service
	// takes its ports away from the programs of the nodes. Those of SSH, Kubernetes and Herald are always refused.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:XIntOrString
	// +kubebuilder:validation:items:Type=""
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=11
	// +kubebuilder:validation:items:Pattern=`^[1-9][0-9]*(-[1-9][0-9]*)?$`
	// +listType=atomic
	Ports []string `json:"ports"`

	// selectors select the nodes by their labels. A node must match one of them. If omitted, all nodes are selected.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	Selectors []metav1.LabelSelector `json:"selectors,omitempty"`

	// addressType is "ExternalIP", "InternalIP" or "Both": the type of the addresses in the status of the Nodes. If
	// omitted, a node's ExternalIP is used if it has one of the IP family, and else its InternalIP. If an ExternalIP is on
	// no interface of its node, as behind NAT, the InternalIP is used too.
	//
	// +kubebuilder:validation:Enum=ExternalIP;InternalIP;Both
	// +optional
	AddressType string `json:"addressType,omitempty"`
}

// PoolEgress is how pods use the addresses of their Services for connections out of the cluster.
type PoolEgress struct {
	// policy is "None", "Preferred" or "Required". With None, connections of pods have the address of their node. With
	// Preferred, they have the Service's address. If a node cannot use that address, they have the node's address
	// instead with Preferred, and are dropped with Required.
	//
	// +kubebuilder:default=None
	// +optional
	Policy EgressPolicy `json:"policy,omitempty"`

	// except lists destinations to which connections do not have the Service's address, as addresses (192.0.2.1) or
	// prefixes (192.0.2.0/24). Other pods and the nodes need not be listed.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=2
	// +kubebuilder:validation:items:MaxLength=96
	// +kubebuilder:validation:items:XValidation:rule=`isIP(self.trim()) || isCIDR(self.trim())`,message="must be an address or a prefix such as 192.0.2.0/24, without zone and not IPv4-mapped"
	// +kubebuilder:validation:items:XValidation:rule=`!isCIDR(self.trim()) || cidr(self.trim()) == cidr(self.trim()).masked()`,message="the prefix has bits set beyond its length: clear them"
	// +listType=atomic
	// +optional
	Except []string `json:"except,omitempty"`
}

// EgressPolicy is whether pods use the addresses of their Services for connections out of the cluster.
//
// +kubebuilder:validation:Enum=None;Preferred;Required
type EgressPolicy string

// The values of EgressPolicy.
const (
	EgressNone      EgressPolicy = "None"
	EgressPreferred EgressPolicy = "Preferred"
	EgressRequired  EgressPolicy = "Required"
)

// ServiceAllocation selects the Services that a pool serves. If namespaces or namespaceSelectors are set, the Service's
// namespace must be listed or match. If serviceSelectors is set, the Service must match.
type ServiceAllocation struct {
	// priority orders the pools that can serve a Service: the lowest number is used first, and 0 is used last.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	Priority int32 `json:"priority,omitempty"`

	// namespaces lists namespaces whose Services the pool serves, in addition to those that namespaceSelectors match.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	// +optional
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors select namespaces by their labels. At least one selector must match, unless the namespace is
	// listed in namespaces.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	NamespaceSelectors []metav1.LabelSelector `json:"namespaceSelectors,omitempty"`

	// serviceSelectors select Services by their labels. At least one selector must match.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	ServiceSelectors []metav1.LabelSelector `json:"serviceSelectors,omitempty"`
}

// IPAddressPoolStatus is the observed state of a pool.
type IPAddressPoolStatus struct {
	// conditions of the pool. "Accepted" reports whether the pool is valid and in use, and if not, why. "Available"
	// reports whether it has addresses for new Services.
	//
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// ipv4 counts the pool's IPv4 addresses. Omitted if it has none.
	//
	// +optional
	IPv4 *AddressCounts `json:"ipv4,omitempty"`

	// ipv6 counts the pool's IPv6 addresses. Omitted if it has none.
	//
	// +optional
	IPv6 *AddressCounts `json:"ipv6,omitempty"`

	// usedByHosts lists addresses of the pool that are not assigned, because a host outside the cluster had them first,
	// at most 100.
	//
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	UsedByHosts []string `json:"usedByHosts,omitempty"`

	// leases of a pool with dhcp, sorted by MAC address. The controller lists them, and the speakers get and renew them.
	//
	// +listType=map
	// +listMapKey=mac
	// +optional
	Leases []PoolLease `json:"leases,omitempty"`

	// declined lists the addresses that a pool with dhcp has declined within the last day. It declines at most three.
	//
	// +listType=atomic
	// +optional
	Declined []DeclinedAddress `json:"declined,omitempty"`

	// portsInUse lists the ports that Services use on the addresses of a pool with nodes, at most 1,000. The API server
	// refuses edits that conflict with them.
	//
	// +kubebuilder:validation:MaxItems=1000
	// +listType=atomic
	// +optional
	PortsInUse []PortInUse `json:"portsInUse,omitempty"`
}

// MaxPortsInUse is the maximum length of IPAddressPoolStatus.PortsInUse.
const MaxPortsInUse = 1000

// PortInUse is a port that a Service uses on the address of a node.
type PortInUse struct {
	// port is the number of the port.
	Port int32 `json:"port"`

	// protocol is "TCP", "UDP" or "SCTP".
	Protocol string `json:"protocol"`

	// service is the namespace and name of the Service. The API server, k0s and MicroK8s are "default/kubernetes".
	Service string `json:"service"`

	// assigned: this pool has assigned the port.
	//
	// +optional
	Assigned bool `json:"assigned,omitempty"`

	// selector of the Service, if a pool has assigned the port. A Service with the same pods may add the port.
	//
	// +optional
	Selector map[string]string `json:"selector,omitempty"`
}

// MaxUsedByHosts is the maximum length of IPAddressPoolStatus.UsedByHosts.
const MaxUsedByHosts = 100

// AddressCounts counts the addresses of one IP family. total and available are decimal numbers in strings, because the
// size of an IPv6 prefix exceeds every integer type of JSON and Go.
type AddressCounts struct {
	// total is the number of addresses that the pool can assign, without excluded addresses, as a decimal number.
	//
	// +kubebuilder:validation:Pattern=`^(0|[1-9][0-9]{0,38})$`
	Total string `json:"total"`

	// assigned is the number of addresses that Services hold, including those counted in outside.
	//
	// +kubebuilder:validation:Minimum=0
	Assigned int64 `json:"assigned"`

	// available is the number of addresses that are free for new Services, as a decimal number.
	//
	// +kubebuilder:validation:Pattern=`^(0|[1-9][0-9]{0,38})$`
	Available string `json:"available"`

	// outside is the number of assigned addresses that are no longer part of the pool. Services keep them until they
	// release them.
	//
	// +kubebuilder:validation:Minimum=0
	Outside int64 `json:"outside"`
}

// IPAddressPoolList is a list of pools.
//
// +kubebuilder:object:root=true
type IPAddressPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []IPAddressPool `json:"items"`
}
