package cluster

import (
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
)

// Node has what Herald reads from a Node.
type Node struct {
	Name        string
	UID         types.UID
	Labels      labels.Set
	Annotations map[string]string // nil if it was read from a NodeSummary
	Addresses   []netip.Addr      // the internal ones, in the Node's order
	External    []netip.Addr      // its ExternalIPs; nil if it was read from a NodeSummary
	KubeletPort uint16            // 0 if it is unknown

	Excluded           bool // by the label node.kubernetes.io/exclude-from-external-load-balancers
	NotReady           bool
	NetworkUnavailable bool
	Cordoned           bool
	Draining           bool
	Speakerless        bool // no speaker is to run there, see Placement

	taints []corev1.Taint // those that can keep a speaker away
}

// NodeOf returns the Node of an API object. It reads the object's summary, so that all speakers see the same Node.
func NodeOf(n *corev1.Node) Node {
	out := Summarized(Summarize(n))
	out.Annotations = n.Annotations
	for _, a := range n.Status.Addresses {
		addr, err := netip.ParseAddr(a.Address)
		if err == nil && a.Type == corev1.NodeExternalIP && len(out.External) < v1beta1.MaxNodeAddresses {
			out.External = append(out.External, addr.Unmap())
		}
	}
	return out
}

// Summarized returns the Node that a NodeSummary describes.
func Summarized(s *v1beta1.NodeSummary) Node {
	out := Node{
		Name: s.Name, Labels: s.Labels, KubeletPort: uint16(s.KubeletPort), taints: s.Taints,
		NotReady: !s.Ready, NetworkUnavailable: s.NetworkUnavailable, Cordoned: s.Unschedulable, Draining: s.Draining,
	}
	_, out.Excluded = s.Labels[corev1.LabelNodeExcludeBalancers]
	for _, o := range s.OwnerReferences {
		if o.Kind == "Node" {
			out.UID = o.UID
		}
	}
	for _, text := range s.Addresses {
		if addr, err := netip.ParseAddr(text); err == nil {
			out.Addresses = append(out.Addresses, addr.Unmap())
		}
	}
	return out
}

// Restarts reports whether a speaker that is stopped on this node is expected to return soon, while the node continues to forward traffic.
// That is not so if the node is cordoned, drained, deleted, shut down or unknown, which the zero Node is. The condition Ready does not matter,
// because it is false for some seconds whenever the kubelet is restarted.
func (n Node) Restarts() bool { return n.Name != "" && !n.Cordoned && !n.Draining }

// ShutsDown reports whether the Node is in the state that a kubelet writes during a graceful shutdown.
func (n Node) ShutsDown() bool { return n.Draining && n.NotReady }

// equal reports whether two versions of a Node lead to the same decisions on announcements.
func (n Node) equal(o Node) bool {
	return n.Excluded == o.Excluded && n.NotReady == o.NotReady && n.NetworkUnavailable == o.NetworkUnavailable &&
		n.Cordoned == o.Cordoned && n.Draining == o.Draining && n.Speakerless == o.Speakerless && slices.Equal(n.Addresses, o.Addresses) && maps.Equal(n.Labels, o.Labels)
}
