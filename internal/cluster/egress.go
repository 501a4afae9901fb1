package cluster

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
)

// EgressIndex lists the Services with egress, so that planning it does not read all Services.
type EgressIndex struct {
	// Policies has the policy of each of these Services.
	Policies map[types.NamespacedName]v1beta1.EgressPolicy
	// Pods has their pods on this node, each with the Services that list it. The Service that has done so the longest is first.
	Pods map[netip.Addr][]types.NamespacedName
	// Revision changes with the Policies, with the addresses of these Services, and with the ports and pools of these addresses.
	Revision int
}

func newEgressIndex() EgressIndex {
	return EgressIndex{Policies: map[types.NamespacedName]v1beta1.EgressPolicy{}, Pods: map[netip.Addr][]types.NamespacedName{}}
}

// EgressPolicyOf returns the policy of a Service, or else that of its first pool that has one.
func EgressPolicyOf(s *State, svc Service) v1beta1.EgressPolicy {
	policy := svc.Egress
	for _, h := range svc.Held {
		if pool, _ := s.Config.Pool(s.PoolOf(h.Addr)); pool.Egress != v1beta1.EgressNone {
			policy = cmp.Or(policy, pool.Egress)
		}
	}
	return cmp.Or(policy, v1beta1.EgressNone)
}

// update updates the index after a Service has changed. Its ports also concern the Services that share its addresses.
func (x *EgressIndex) update(s *State, key types.NamespacedName, old, now Service) {
	did := x.Policies[key] != ""
	for pod := range old.Pods {
		if _, stays := now.Pods[pod]; !stays {
			x.removePod(pod, key)
		}
	}
	concernsEgress := x.setPolicy(s, key) || did
	if old.UID == now.UID && slices.Equal(old.Held, now.Held) && slices.Equal(old.Ports, now.Ports) {
		return
	}
	for _, h := range slices.Concat(old.Held, now.Held) {
		for _, other := range s.Holders[h.Addr] {
			concernsEgress = x.setPolicy(s, other) || concernsEgress
		}
	}
	if concernsEgress {
		x.Revision++
	}
}

// updateAll updates the index after the configuration has changed.
func (x *EgressIndex) updateAll(s *State) {
	for key := range s.Services {
		x.setPolicy(s, key)
	}
	x.Revision++
}

// setPolicy updates the policy and the pods of a Service in the index, and reports whether it is there.
func (x *EgressIndex) setPolicy(s *State, key types.NamespacedName) (uses bool) {
	svc := s.Services[key]
	policy := EgressPolicyOf(s, svc)
	onlyTried := len(svc.Held)+len(svc.Pods) == 0 // it has addresses of nodes
	if policy == v1beta1.EgressNone || onlyTried {
		policy = ""
	}
	if policy != x.Policies[key] {
		x.Revision++
	}
	if policy == "" {
		delete(x.Policies, key)
		for pod := range svc.Pods {
			x.removePod(pod, key)
		}
		return false
	}
	x.Policies[key] = policy
	for pod := range svc.Pods {
		if !slices.Contains(x.Pods[pod], key) {
			x.Pods[pod] = append(x.Pods[pod], key)
		}
	}
	return true
}

func (x *EgressIndex) removePod(pod netip.Addr, key types.NamespacedName) {
	x.Pods[pod] = slices.DeleteFunc(x.Pods[pod], func(k types.NamespacedName) bool { return k == key })
	if len(x.Pods[pod]) == 0 {
		delete(x.Pods, pod)
	}
}

// NamespaceOf returns the namespace of a pod in the index. A Service selects only pods of its own namespace. If another namespace
// lists the pod too, somebody has forged an EndpointSlice. Kubernetes corrects such slices, so the oldest entry is the true one.
func (x *EgressIndex) NamespaceOf(pod netip.Addr) string { return x.Pods[pod][0].Namespace }
