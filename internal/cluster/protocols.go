package cluster

import (
	corev1 "k8s.io/api/core/v1"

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
