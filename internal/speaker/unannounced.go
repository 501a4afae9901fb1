package speaker

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/text"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/planner/owner"
)

// unannounced returns why no node announces an address.
func unannounced(s *cluster.State, addr netip.Addr) (reason, message string) {
	holders := s.Holders[addr]
	byL2, byBGP := len(s.ElectorateOf(addr).Advertisements) > 0, advertisedByBGP(s, addr)
	switch pool := s.PoolOf(addr); {
	case pool == "":
		return v1beta1.ReasonNoAdvertisement, "the address is not in any IPAddressPool: add it to a pool, or request another address"
	case !byL2 && !byBGP:
		const format = "no accepted %s selects pool %s and Service %s: create one, or check the conditions of the existing ones"
		return v1beta1.ReasonNoAdvertisement, fmt.Sprintf(format, s.Config.AdvertisementsFor(pool), pool, text.Join(holders, ","))
	case !slices.ContainsFunc(holders, func(k types.NamespacedName) bool { return s.Services[k].Of(addr).HasEndpoint() }):
		return v1beta1.ReasonNoEndpoints, fmt.Sprintf("Service %s has no ready endpoint: check its pods", text.Join(holders, ","))
	}
	var parts []string
	if byL2 {
		parts = append(parts, "no node can announce it by L2: "+grouped(whyNotByL2(s, addr)))
		if why := owner.Mismatch(s, addr); why != "" {
			parts = []string{why, parts[0]}
		}
	}
	if byBGP {
		parts = append(parts, "no node can announce it by BGP: "+grouped(whyNotByBGP(s, addr)))
	}
	return v1beta1.ReasonNoEligibleNode, strings.Join(parts, "; ")
}

// unserved returns why an address is announced for other Services, but not for this one.
func unserved(s *cluster.State, key types.NamespacedName, addr netip.Addr) (reason, message string) {
	if !s.Services[key].Of(addr).HasEndpoint() {
		return v1beta1.ReasonNoEndpoints, fmt.Sprintf("Service %s has no ready endpoint: check its pods", key)
	}
	return v1beta1.ReasonNoEligibleNode,
		fmt.Sprintf("no node can serve all Services that share the address, and it is announced for the others: give Service %s its own address", key)
}

// advertisedByBGP reports whether a BGPAdvertisement announces the address, from any node.
func advertisedByBGP(s *cluster.State, addr netip.Addr) bool {
	return len(s.RoutedBy(addr, s.Holders[addr])) > 0
}

// whyNotByL2 returns why each node cannot own an address.
func whyNotByL2(s *cluster.State, addr netip.Addr) map[string]string {
	out := map[string]string{}
	candidates := s.Candidates(addr)
	for i, v := range election.Explain(candidates, "") {
		out[v.Node] = fmt.Sprintf("%s (%s)", owner.Because(v.Reason), v.Reason)
		if candidates[i].Away && v.Reason == election.Unclaimed {
			out[v.Node] = "speaker restarting (Away)"
		}
	}
	return out
}

// whyNotByBGP returns why each node cannot announce an address by BGP.
func whyNotByBGP(s *cluster.State, addr netip.Addr) map[string]string {
	out := map[string]string{}
	for name := range s.Nodes {
		c, _ := s.Router(addr, name)
		switch why := c.Unfit(); why {
		case election.NotSelected:
			out[name] = fmt.Sprintf("not selected by any BGPAdvertisement of pool %s (%s)", s.PoolOf(addr), why)
		case election.NoInterface:
			switch member := s.Members[name]; {
			case member.Health.Unheard:
				out[name] = "no BGP session established (NoSession)"
			case member.Away:
				out[name] = "speaker restarting without graceful restart, so routers drop its routes (Away)"
			default:
				out[name] = "not selected by any BGPPeer (NoPeer)"
			}
		default:
			out[name] = fmt.Sprintf("%s (%s)", owner.Because(why), why)
		}
	}
	return out
}

// grouped returns the reasons of all nodes as a text, with the nodes that share a reason in a list.
func grouped(reasons map[string]string) string {
	nodes := map[string][]string{}
	var order []string
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		why := reasons[name]
		if nodes[why] == nil {
			order = append(order, why)
		}
		nodes[why] = append(nodes[why], name)
	}
	if len(order) == 0 {
		return "there is none"
	}
	var out []string
	for _, why := range order {
		out = append(out, text.First(nodes[why], 5)+": "+why)
	}
	return strings.Join(out, "; ")
}
