package speaker

import (
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kubeproxy"
)

// hostInterval is after which time a step looks at the service proxy again. It causes no step of its own.
const hostInterval = time.Second

// hostPart reports what the controller must know before Services get the addresses of nodes.
type hostPart struct {
	basePart
	proxy   v1beta1.ServiceProxy
	checked time.Time
}

func (h *hostPart) update(c *changes) time.Time {
	// A proxy creates its interface with its first rules. The speaker has used these to read its Node.
	if _, read := h.state.Nodes[h.node]; read && (c.links || c.now.Sub(h.checked) >= hostInterval) {
		noRules := h.published.steering.SteeringFault().Reason == v1beta1.ReasonNoKubeProxy
		h.proxy = kubeproxy.Identify(h.system.Files, noRules || h.servicePath() == kubeproxy.Unmeasured)
		h.checked = c.now
	}
	return time.Time{}
}

func (h *hostPart) addStatus(s *v1beta1.SpeakerStatus) {
	s.ServiceProxy, s.IPVS = h.proxy, h.proxy.UsesIPVS()
	for _, addr := range h.state.Nodes[h.node].External {
		if has, known := h.announcer.HasAddress(addr); known {
			s.ExternalIPs = append(s.ExternalIPs, v1beta1.ExternalIP{Address: addr.String(), OnInterface: has})
		}
	}
}
