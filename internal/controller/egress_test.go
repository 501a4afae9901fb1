package controller

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/service"
)

func TestEgressFollowsLiveNodesAndNamesTheFirstAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.100/31")
		for node, problem := range map[string]string{"n1": "", "n2": "it has no rules"} {
			w.node(node)
			w.EditSpeaker(node, func(s *v1beta1.Speaker) {
				s.Status.Egress = []v1beta1.EgressStatus{{Namespace: "web", Name: "shop", Problem: problem}}
			})
		}
		w.start("")
		w.service("shop", fromPool("lan,lan"))
		endsWith := func(end string) {
			t.Helper()
			wait.For(t, "the condition ends with "+end, func() bool {
				c := service.EgressCondition(w.Service("web", "shop"))
				return c != nil && strings.HasSuffix(c.Message, end)
			})
		}
		endsWith("node n2: it has no rules")
		w.EditNode("n2", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionUnknown })
		w.EditSpeaker("n1", func(s *v1beta1.Speaker) { s.Status.Gossip.Missing = []string{"n2"} })
		endsWith("come from 192.0.2.100")
	})
}
