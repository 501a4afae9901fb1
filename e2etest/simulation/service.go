package simulation

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/planner/plannertest"
)

// deadPodsTime is how long the controller takes to mark the pods of a node without power as not ready.
const deadPodsTime = 800 * time.Millisecond

// service is a Service with one address and a TCP port.
type service struct {
	w     *world
	name  string
	addr  netip.Addr
	local bool  // its externalTrafficPolicy
	pods  []pod // all that it ever had

	record
}

type pod struct {
	node *node
	ends time.Duration // zero unless it was deleted
}

func (p pod) exists() bool { return p.ends == 0 || p.node.w.now() < p.ends }
func (p pod) runs() bool {
	return p.exists() && !p.node.has(script.PowerOff, script.Halt, script.Pause)
}

func addressOf(service string) netip.Addr { return addressOn(script.LAN, 100+service[0]-'a') }

func (w *world) addService(step script.Step) {
	s := &service{w: w, name: step.Service, addr: addressOf(step.Service), local: step.Action == script.CreateLocal}
	s.record = newRecord()
	s.replacePods(step)
	w.services = append(w.services, s)
}

func (w *world) service(name string) *service {
	return w.services[slices.IndexFunc(w.services, func(s *service) bool { return s.name == name })]
}

func (s *service) replacePods(step script.Step) {
	for i, p := range s.pods {
		if p.ends == 0 {
			s.pods[i].ends = step.End()
		}
	}
	for _, n := range s.w.nodes {
		if slices.Contains(step.Nodes, n.name) {
			s.pods = append(s.pods, pod{node: n})
		}
	}
}

// hasPodOn reports whether a node has a pod that was not deleted.
func (s *service) hasPodOn(n *node) bool { return slices.Contains(s.pods, pod{node: n}) }

func (s *service) deleted() bool {
	deletes := func(step *script.Step) bool { return step.Action == script.Delete && step.Service == s.name }
	return slices.ContainsFunc(s.w.inForce, deletes)
}

// servedBy reports whether a client gets to a pod if it sends its packets to a node.
func (s *service) servedBy(n *node) bool { return n.lan.reachesCore() && s.isForwardedBy(n) }

// isForwardedBy reports whether the packets that arrive at a node get to a pod.
func (s *service) isForwardedBy(n *node) bool {
	isUsable := func(p pod) bool { return p.runs() && (p.node == n || !s.local && n.internal.reaches(p.node.internal)) }
	return !s.deleted() && slices.ContainsFunc(s.pods, isUsable)
}

// inAPI returns the Service with its endpoints. The pods of a halted node stay ready: its kubelet is gone, and its kernel answers.
func (s *service) inAPI() cluster.Service {
	if s.deleted() {
		return cluster.Service{}
	}
	object := plannertest.Service(s.name, corev1.ServiceExternalTrafficPolicyCluster, s.addr.String())
	object.Spec.Ports = []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 80}}
	if s.local {
		object.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	var pods []string
	for i, p := range s.pods {
		text := fmt.Sprintf("%c@%s", 'A'+i, p.node.name)
		if off := s.w.stepOn(p.node.name, "", script.PowerOff); off != nil && s.w.now() >= off.At+deadPodsTime {
			text += "?"
		}
		if p.ends != 0 {
			text += "!"
		}
		if p.exists() {
			pods = append(pods, text)
		}
	}
	return clustertest.WithPods(object, pods...)
}
