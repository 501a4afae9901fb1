package config

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"heraldlb.io/herald/api/v1beta1"
)

// L2Advertisement selects the addresses to announce by ARP and NDP, and the nodes and interfaces for it.
type L2Advertisement struct {
	Name string
	Selection

	// Interfaces are names and patterns of the interfaces to use, sorted. Nil means each interface whose subnet contains the
	// address.
	Interfaces []string

	// Rebalance decides whether a preferred node takes an address from an owner that could keep it.
	Rebalance v1beta1.Rebalance

	preferred []preference
}

// preference is the weight of the nodes that a selector matches.
type preference struct {
	weight int
	node   labels.Selector
}

// NamesInterface reports whether a name or pattern in Interfaces matches an interface.
func (a L2Advertisement) NamesInterface(name string) bool {
	return slices.ContainsFunc(a.Interfaces, func(pattern string) bool { return MatchInterface(pattern, name) })
}

// AnnouncesOn reports whether the addresses of a pool can be announced on an interface of a node with these labels. For a pool that no
// L2Advertisement selects, these are all.
func (c *Config) AnnouncesOn(pool string, node labels.Set, ifname string) bool {
	selected := false
	for _, a := range c.L2Advertisements {
		if !a.SelectsPool(pool) {
			continue
		}
		selected = true
		if a.SelectsNode(node) && (a.Interfaces == nil || ifname == "" || a.NamesInterface(ifname)) {
			return true
		}
	}
	return !selected
}

// Weight returns how much a node with these labels is preferred; 0 means not at all.
func (a L2Advertisement) Weight(node labels.Set) int {
	sum := 0
	for _, p := range a.preferred {
		if p.node.Matches(node) {
			sum += p.weight
		}
	}
	return sum
}

// MatchInterface reports whether a name or pattern matches an interface's name. In a shell's patterns, both "!" and "^" negate
// a set; package path supports only "^".
func MatchInterface(pattern, name string) bool {
	ok, err := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name)
	return ok && err == nil
}

var (
	interfacePattern = regexp.MustCompile(`^([^][\\/\s]|\[\^?([^][\\/\s^-](-[^][\\/\s^-])?)+\])+$`)
	interfaceName    = regexp.MustCompile(`^[^/\s]{1,15}$`)
)

// l2Advertisement validates an advertisement and adds it.
func (b *builder) l2Advertisement(a *v1beta1.L2Advertisement) {
	v := b.validator(KindL2Advertisement, a)
	out := L2Advertisement{
		Name:       a.Name,
		Selection:  v.selection(a.Spec.NodeSelectors, a.Spec.ServiceSelectors, a.Spec.Distribution, a.Spec.ReturnPath),
		Interfaces: sorted(a.Spec.Interfaces),
		Rebalance:  cmp.Or(a.Spec.Rebalance, v1beta1.RebalanceNever),
	}
	checkList(v, "spec.interfaces", a.Spec.Interfaces, 256, "to mean each whose subnet holds the address")
	for i, pattern := range a.Spec.Interfaces {
		if !interfacePattern.MatchString(pattern) || len(pattern) > 63 {
			v.refuse(fmt.Sprintf("spec.interfaces[%d]", i), ReasonInvalidValue,
				"%q: must be the name of an interface or a pattern such as eth*, eth? or bond[0-3], without spaces, slashes and backslashes", pattern)
		}
	}
	checkList(v, "spec.preferredNodeSelectors", a.Spec.PreferredNodeSelectors, maxSelectors, "to prefer no node")
	for i, p := range a.Spec.PreferredNodeSelectors {
		field := fmt.Sprintf("spec.preferredNodeSelectors[%d]", i)
		v.within(field+".weight", int64(p.Weight), 1, 100)
		if s, ok := v.selector(field+".preference", &p.Preference); ok {
			out.preferred = append(out.preferred, preference{int(p.Weight), s})
		}
	}
	if out.Rebalance != v1beta1.RebalanceNever && out.Rebalance != v1beta1.RebalanceOnPreference {
		v.refuse("spec.rebalance", ReasonInvalidValue, "%q: must be Never or OnPreference", a.Spec.Rebalance)
	}
	out.IgnoresPods = !ptr.Deref(a.Spec.FollowPods, true)
	out.Pools = b.pools(v, a.Spec.IPAddressPools, a.Spec.IPAddressPoolSelectors)
	if !v.refused {
		b.config.L2Advertisements = append(b.config.L2Advertisements, out)
	}
}
