package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/api/v1beta1"
)

// PoolNodes is the part of a pool whose Services use the addresses of nodes.
type PoolNodes struct {
	// AddressTypes are the types of a node's addresses to use, the preferred one first.
	AddressTypes []corev1.NodeAddressType
	// AllTypes means that an address of each type is used, and not only the preferred one.
	AllTypes bool
	// Ports are the entries of spec.nodes.ports, for messages.
	Ports []string

	allowed  []portRange
	selected selectors // nil for all nodes
}

// OnNodes reports whether the pool's Services use the addresses of nodes.
func (p Pool) OnNodes() bool { return p.Nodes != nil }

// portRange is an inclusive range of ports.
type portRange struct{ first, last int32 }

func (r portRange) contains(port int32) bool { return r.first <= port && port <= r.last }

// reservation is a range of ports that a program of the nodes needs.
type reservation struct {
	portRange
	user string
}

// reservedPorts are those that no pool can allow: without them, a node can no longer be managed or loses its cluster.
var reservedPorts = []reservation{
	{portRange{22, 22}, "SSH"},
	{portRange{179, 179}, "BGP"},
	{portRange{2379, 2382}, "etcd"},
	{portRange{3784, 3784}, "BFD"},
	{portRange{4784, 4784}, "BFD"},
	{portRange{4789, 4789}, "the network of pods (VXLAN)"},
	{portRange{6081, 6081}, "the network of pods (Geneve)"},
	{portRange{6443, 6444}, "the API server"},
	{portRange{7480, 7482}, "Herald"},
	{portRange{7947, 7948}, "Herald"},
	{portRange{8472, 8472}, "the network of pods (VXLAN)"},
	{portRange{9345, 9345}, "RKE2"},
	{portRange{10248, 10259}, "the kubelet and other components of Kubernetes"},
}

// PortUser returns who needs a port on the nodes' addresses, or an empty text if Services may have it.
func PortUser(port int32) string {
	for _, r := range reservedPorts {
		if r.contains(port) {
			return r.user
		}
	}
	return ""
}

// Allows reports whether the pool lists a port. See also PortUser.
func (n *PoolNodes) Allows(port int32) bool {
	return slices.ContainsFunc(n.allowed, func(r portRange) bool { return r.contains(port) })
}

// Selects reports whether the pool uses the addresses of a node with these labels.
func (n *PoolNodes) Selects(node labels.Set) bool { return n.selected == nil || n.selected.match(node) }

// poolNodes validates a pool that has spec.nodes.
func (v *validator) poolNodes(spec v1beta1.IPAddressPoolSpec, out *Pool) {
	const field, most = "spec.nodes", 64
	out.Addresses = &netipx.IPSet{}
	out.Nodes = &PoolNodes{
		AddressTypes: []corev1.NodeAddressType{corev1.NodeExternalIP, corev1.NodeInternalIP},
		Ports:        spec.Nodes.Ports,
		selected:     v.selectors(field+".selectors", spec.Nodes.Selectors, "to select all nodes"),
	}
	switch t := corev1.NodeAddressType(spec.Nodes.AddressType); {
	case slices.Contains(out.Nodes.AddressTypes, t):
		out.Nodes.AddressTypes = []corev1.NodeAddressType{t}
	case t == "Both":
		out.Nodes.AllTypes = true
	case t != "":
		v.refuse(field+".addressType", ReasonInvalidValue, "%.64q: must be ExternalIP, InternalIP or Both", t)
	}
	if len(spec.Nodes.Ports) == 0 {
		v.refuse(field+".ports", ReasonInvalidValue, `no Service could use the pool: list ports, such as ["80", "443"]`)
	}
	v.limit(field+".ports", len(spec.Nodes.Ports), most, "entries")
	for i, entry := range spec.Nodes.Ports {
		r, ok := parsePorts(entry)
		if !ok {
			v.refuse(fmt.Sprintf("%s.ports[%d]", field, i), ReasonInvalidValue,
				"%.64q: must be a port from 1 to 65535, or a range such as 8000-8099 with its lowest port first", entry)
		}
		out.Nodes.allowed = append(out.Nodes.allowed, r)
	}
	hasAddresses := spec.Addresses != nil || spec.DHCP != nil || spec.Exclude != nil || spec.PrefixWithin != ""
	if hasAddresses || spec.AvoidBuggyIPs || spec.NamespaceQuota != nil || spec.Egress != nil {
		v.refuse(field, ReasonConflictingFields, "all Services use the same addresses: remove addresses, dhcp, "+
			"exclude, prefixWithin, avoidBuggyIPs, namespaceQuota and egress, or move them to another pool")
	}
}

// parsePorts parses a port or a range of ports.
func parsePorts(entry string) (r portRange, ok bool) {
	first, last, isRange := strings.Cut(entry, "-")
	if !isRange {
		last = first
	}
	from, errFrom := strconv.ParseUint(first, 10, 16)
	to, errTo := strconv.ParseUint(last, 10, 16)
	valid := errFrom == nil && errTo == nil && first[0] != '0' && last[0] != '0' && from <= to
	return portRange{int32(from), int32(to)}, valid
}
