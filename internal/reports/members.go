package reports

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
)

// SessionEstablished is the State of a BGP session that exchanges routes.
const SessionEstablished = "Established"

// Members returns the speakers that are current or away, as each speaker sees them in the gossip ring.
func (r Speakers) Members(all []*v1beta1.Speaker) (out []network.Member) {
	for _, sp := range all {
		if r.States[sp.Name] == Gone {
			continue
		}
		is := func(condition string, status metav1.ConditionStatus) bool {
			return meta.IsStatusConditionPresentAndEqual(sp.Status.Conditions, condition, status)
		}
		hasSession := slices.ContainsFunc(sp.Status.Sessions, func(s v1beta1.BGPSession) bool { return s.State == SessionEstablished })
		m := network.Member{Node: sp.Name, Version: sp.Status.Version, Away: r.States[sp.Name] == Away, Health: network.Health{
			Draining: sp.Status.Draining,
			Steers:   steers(sp),
			Outdated: sp.Status.Features != nil && sp.Status.Features.Outdated,
			Impaired: network.Families{
				IPv4: slices.Contains(sp.Status.Impaired, v1beta1.IPv4), IPv6: slices.Contains(sp.Status.Impaired, v1beta1.IPv6),
			},
			ServicePathDown: is(v1beta1.SpeakerServicePathHealthy, metav1.ConditionFalse),
			ServicePathSilent: slices.ContainsFunc(sp.Status.Conditions, func(c metav1.Condition) bool {
				return c.Type == v1beta1.SpeakerServicePathHealthy && c.Reason == v1beta1.ReasonNoAnswer
			}),
			Unheard: len(sp.Status.Sessions) > 0 && !sp.Status.Observing && !hasSession,
		}}
		for _, i := range sp.Status.Interfaces {
			m.Health.Interfaces = append(m.Health.Interfaces, interfaceOf(i))
		}
		out = append(out, m)
	}
	return out
}

// Unattended returns what other nodes need to ask a node for its connections while it has no speaker. It reports false if the node
// has no rules that answer, or if an earlier version has written the report.
func Unattended(sp *v1beta1.Speaker) (network.Health, bool) {
	h := network.Health{Rules: network.FlowRules}
	for _, i := range sp.Status.Interfaces {
		if len(i.Addresses) > 0 { // only these tell a link from a private bridge
			h.Interfaces = append(h.Interfaces, interfaceOf(i))
		}
	}
	return h, len(h.Interfaces) > 0 && hasRules(sp)
}

// hasRules reports whether a node steers, or still has the rules of its last speaker.
func hasRules(sp *v1beta1.Speaker) bool {
	path := meta.FindStatusCondition(sp.Status.Conditions, v1beta1.SpeakerServicePathHealthy)
	hasBooted := path != nil && path.Reason == v1beta1.ReasonStarting
	starts := sp.Status.Features != nil && sp.Status.Features.Steering.State == v1beta1.FeatureStarting
	return steers(sp) || starts && !hasBooted
}

func interfaceOf(i v1beta1.SpeakerInterface) network.Interface {
	out := network.Interface{Name: i.Name, MAC: network.ParseMAC(i.MAC), ARP: i.ARP, NDP: i.NDP, Subnets: Subnets(i)}
	if i.Silent {
		out.Link = network.LinkSilent
	}
	for _, text := range i.Addresses {
		if addr, _ := netip.ParseAddr(text); addr.Is4() {
			out.IPv4 = addr
		} else if addr.Is6() {
			out.IPv6 = addr
		}
	}
	return out
}

// Subnets returns the subnets of an interface, without those that cannot be parsed.
func Subnets(i v1beta1.SpeakerInterface) (out []netip.Prefix) {
	for _, subnet := range i.Subnets {
		if p, err := netip.ParsePrefix(subnet); err == nil {
			out = append(out, p.Masked())
		}
	}
	return out
}

// steers reports whether a node steers. Speakers of earlier versions only say if it does not.
func steers(sp *v1beta1.Speaker) bool {
	if f := sp.Status.Features; f != nil {
		return f.Steering.State == v1beta1.FeatureActive
	}
	return !meta.IsStatusConditionTrue(sp.Status.Conditions, v1beta1.SpeakerNotSteering)
}
