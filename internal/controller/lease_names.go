package controller

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/internal/network"
)

// macOf returns the MAC address of a new lease for a Service: see v1beta1.PoolLease. Services of one namespace with the
// same sharing key have the same one. n counts those that other leases already have.
//
// The result must never change, because users reserve addresses for it. Services cannot choose it: they could take the
// lease of another host.
func macOf(cluster, pool string, svc types.NamespacedName, sharingKey string, n int) string {
	name := "name " + svc.Name
	if sharingKey != "" {
		name = "key " + sharingKey
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %d", cluster, pool, svc.Namespace, name, n))
	const multicast, local = 1, 2 // bits of the first byte, see RFC 7042, 2.1
	sum[0] = sum[0]&^multicast | local
	return network.MACFrom(sum[:6]).String()
}

// naming is what is known about the host name of a lease.
type naming struct {
	namedAfter types.NamespacedName // a Service, which may be gone
	clash      string               // why the name has a suffix, as a clause, until an event has said so
}

// hostNames has the users of host names. A server gives a name to the client that asked last, so only one may ask.
type hostNames struct {
	nodes  map[string]bool
	leases map[string]*lease
}

// otherUser returns who keeps a lease from having a name, or an empty text. A Service that changes to another lease
// takes its name with it.
func (h hostNames) otherUser(name string, l *lease) string {
	other := h.leases[name]
	switch {
	case h.nodes[name]:
		return "a Node"
	case other == nil || l.services != nil && other.namedAfter == l.namedAfter:
		return ""
	case other.services == nil:
		return "the lease of a deleted Service"
	}
	return "Service " + other.namedAfter.String()
}

// nameLeases sets the host names of the leases. One that has a name keeps it, unless a Node has it too.
func (p *leasePart) nameLeases(all []*lease, nodeNames map[string]bool) {
	var inUse, unused, nameless []*lease
	for _, l := range all {
		if l.services != nil {
			inUse = append(inUse, l)
		} else {
			unused = append(unused, l)
		}
	}
	slices.SortStableFunc(inUse, func(x, y *lease) int { return older(x.services[0].svc, y.services[0].svc) })
	names := hostNames{nodeNames, map[string]*lease{}}
	for _, l := range inUse {
		at := slices.IndexFunc(l.services, l.hasNameOf)
		if l.namedAfter = l.services[max(at, 0)].key; at >= 0 && names.otherUser(l.Hostname, l) == "" {
			names.leases[l.Hostname] = l
		} else {
			nameless = append(nameless, l)
		}
	}
	for _, l := range unused { // a Service that is created again gets its name back, or loses the suffix
		if l.ReleasedAt != nil || strings.HasSuffix(l.Hostname, withSuffix("", l.MAC)) || names.otherUser(l.Hostname, l) != "" {
			l.Hostname = ""
		} else if l.Hostname != "" {
			names.leases[l.Hostname] = l
		}
	}
	for _, l := range nameless {
		names.assign(l)
	}
	p.reportClashes(inUse)
}

// wantedName returns the host name of the pool's template for a Service.
func (l *lease) wantedName(svc types.NamespacedName) string {
	template := cmp.Or(l.table.dhcp.Hostname, l.Hostname) // a pool that no longer has DHCP has no template
	return strings.NewReplacer("{name}", svc.Name, "{namespace}", svc.Namespace).Replace(template)
}

func (l *lease) hasNameOf(e *serviceState) bool {
	wanted := l.wantedName(e.key)
	return l.Hostname == wanted || l.Hostname == withSuffix(wanted, l.MAC)
}

// assign gives a lease a new name. If that is taken or too long, it ends with a part of the MAC address.
func (h hostNames) assign(l *lease) {
	name := l.wantedName(l.namedAfter)
	user, clash := h.otherUser(name, l), ""
	if user != "" {
		clash = fmt.Sprintf("%s has the name %s", user, name)
	}
	if user != "" || len(name) > validation.DNS1123LabelMaxLength {
		name = withSuffix(name, l.MAC)
	}
	if h.otherUser(name, l) != "" {
		l.Hostname = ""
		return
	}
	l.Hostname, l.clash, h.leases[name] = name, clash, l
}

// reportClashes records an event for each lease that has not got its name, when it has an address.
func (p *leasePart) reportClashes(inUse []*lease) {
	for _, l := range inUse {
		if l.clash != "" && !l.ordered {
			p.state.services[l.namedAfter].note(eventHostNameTaken, "%v has the host name %s, because %s: rename the "+
				"Service, or change spec.dhcp.hostname of the pool", l.addr(), l.Hostname, l.clash)
			p.state.markChanged(l.namedAfter)
			l.clash = ""
		}
	}
}

// withSuffix returns a host name that ends with the second half of a MAC address.
func withSuffix(name, mac string) string {
	suffix := "-" + strings.ReplaceAll(mac[len(mac)/2:], ":", "")
	return name[:min(len(name), validation.DNS1123LabelMaxLength-len(suffix))] + suffix
}

// firstLabel returns a name without its domain.
func firstLabel(name string) string {
	label, _, _ := strings.Cut(name, ".")
	return label
}
