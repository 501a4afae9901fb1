package cluster

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/network"
)

// Protocols says which kinds of traffic the ports of Services receive.
type Protocols struct {
	TCP, SCTP bool
	// DNS is UDP at network.DNSPort, which has no sessions. UDP is that at all other ports.
	DNS, UDP bool
}

func protocolsOf(ports []corev1.ServicePort) (out Protocols) {
	for _, p := range ports {
		switch {
		case p.Protocol == corev1.ProtocolSCTP:
			out.SCTP = true
		case p.Protocol != corev1.ProtocolUDP:
			out.TCP = true
		case p.Port == network.DNSPort:
			out.DNS = true
		default:
			out.UDP = true
		}
	}
	return out
}

func (p Protocols) or(o Protocols) Protocols {
	return Protocols{TCP: p.TCP || o.TCP, SCTP: p.SCTP || o.SCTP, DNS: p.DNS || o.DNS, UDP: p.UDP || o.UDP}
}

// SurvivesMoves reports whether steering keeps all traffic to an address when it enters through another node. It does not find SCTP
// associations, and each kube-proxy remembers session affinity for itself. With distribution AllNodes, the entry node decides nothing.
func (s *State) SurvivesMoves(addr netip.Addr) bool {
	suffers := func(key types.NamespacedName) bool {
		svc := s.Services[key]
		return svc.Affinity || svc.Protocols.SCTP || svc.Protocols.UDP && !s.FindsFlows
	}
	return !slices.ContainsFunc(s.Holders[addr], suffers) || s.Granted(addr).AllNodes
}

// allFindFlows returns State.FindsFlows.
func allFindFlows(members map[string]network.Member) bool {
	for _, m := range members {
		if m.Health.Rules.IgnoreFlows() || m.Health.SeesEarlierRules {
			return false
		}
	}
	return true
}
