package controller

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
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

// nameLeases sets the host names of the leases. A server gives a name to the client that asked last. So if a node or the
// lease of an older Service has the name, or if it is too long, it ends with a part of the MAC address.
func (p *leasePart) nameLeases(nodeNames map[string]bool) {
	templates := map[*lease]string{}
	var inUse, unused []*lease
	for _, t := range p.tables {
		for _, l := range t.leases {
			if templates[l] = t.dhcp.Hostname; l.services != nil {
				inUse = append(inUse, l)
			} else {
				unused = append(unused, l)
			}
		}
	}
	slices.SortFunc(inUse, func(x, y *lease) int {
		return cmp.Or(older(x.services[0].svc, y.services[0].svc), cmp.Compare(x.MAC, y.MAC))
	})
	taken := maps.Clone(nodeNames)
	for _, l := range inUse {
		key := l.services[0].key
		template := cmp.Or(templates[l], l.Hostname) // a pool that no longer has DHCP has no template
		l.Hostname = strings.NewReplacer("{name}", key.Name, "{namespace}", key.Namespace).Replace(template)
		if taken[l.Hostname] || len(l.Hostname) > validation.DNS1123LabelMaxLength {
			l.Hostname = withSuffix(l.Hostname, l.MAC)
		}
		taken[l.Hostname] = true
	}
	for _, l := range unused {
		if taken[l.Hostname] {
			l.Hostname = ""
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
