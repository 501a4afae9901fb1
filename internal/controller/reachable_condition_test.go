package controller

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// tries sets what a node found when it tried the address of Service web/shop.
func (w *world) tries(node string, result v1beta1.AttemptResult) {
	w.attempts(node, v1beta1.Attempt{Result: result})
}

// attempts is tries with further fields.
func (w *world) attempts(node string, a v1beta1.Attempt) {
	a.Namespace, a.Name, a.Address, a.Port = "web", "shop", "192.0.2.1", 80
	w.editSlice(node, func(s *v1beta1.AnnouncementSlice) { s.Attempts = []v1beta1.Attempt{a} })
}

func TestServiceReportsWhetherOtherNodesReachIt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.pool("lan", "192.0.2.1-192.0.2.9")
		for _, node := range []string{"n1", "n2", "n3"} {
			w.node(node)
		}
		w.start("")
		w.service("shop")
		w.announces("n1", byL2("n1", "192.0.2.1", v1beta1.RoleOwner, 1))
		says := func(when, want string) {
			t.Helper()
			w.saysAbout(when, "shop", service.ConditionReachable, want)
		}
		w.says("it is announced", "shop", "True Announced 192.0.2.1 is announced by L2 from node n1")
		says("nobody has tried", "none")
		w.tries("n2", v1beta1.ResultReached)
		says("a node has reached it", "True Reached 192.0.2.1 answers other nodes")
		w.tries("n3", v1beta1.ResultNoAnswer)
		says("another one has not", "False Partly 192.0.2.1 does not answer all connections to port 80 from node n3, but those from node n2")
		w.tries("n2", v1beta1.ResultNoAnswer)
		says("nobody reaches it", "False NoAnswer 192.0.2.1 does not answer connections to port 80 from nodes n2, n3")
		w.hasEvent("shop", corev1.EventTypeWarning, eventNotReachable, "from nodes n2, n3")
		w.tries("n2", v1beta1.ResultReached)
		w.tries("n3", v1beta1.ResultReached)
		says("it is mended", "True Reached 192.0.2.1 answers other nodes")
		w.hasEvent("shop", corev1.EventTypeNormal, eventReachable, "answers other nodes")
		w.attempts("n2", v1beta1.Attempt{Result: v1beta1.ResultReached, Router: "10.0.2.1"})
		says("a node reports its way", "True Reached 192.0.2.1 answers through router 10.0.2.1")
		for _, node := range []string{"n2", "n3"} {
			w.attempts(node, v1beta1.Attempt{Result: v1beta1.ResultFound, Reason: v1beta1.AttemptPortsLeft})
		}
		says("its TCP port refuses, and it has a UDP port",
			"Unknown NotTried 192.0.2.1 refuses connections to port 80, but may work at ports that other nodes do not check")
		w.EditService("web", "shop", func(svc *corev1.Service) { svc.Spec.LoadBalancerSourceRanges = []string{"127.0.0.1/32"} })
		says("its owner admits nobody", "False NoClientsAdmitted spec.loadBalancerSourceRanges admits no client on a network: 127.0.0.1/32")
	})
}

func TestMessageStaysWhileAllNodesTry(t *testing.T) {
	addrs, e := []netip.Addr{netip.MustParseAddr("192.0.2.1")}, &serviceState{svc: &corev1.Service{}}
	through := func(router, request string) reports.Attempt {
		return reports.Attempt{State: reports.Current, Attempt: &v1beta1.Attempt{
			Address: "192.0.2.1", Result: v1beta1.ResultReached, Router: router, Request: request}}
	}
	says := func(when, router string, all ...reports.Attempt) {
		t.Helper()
		e.reachable, _ = reachableCondition(addrs, all, nil, e)
		if want := "192.0.2.1 answers through router " + router; e.reachable.Message != want {
			t.Errorf("%s: %q, want %q", when, e.reachable.Message, want)
		}
	}
	says("a witness tries", "10.0.1.1", through("10.0.1.1", ""))
	says("heraldctl test asks another rack", "10.0.1.1", through("10.0.1.1", "1"), through("10.0.2.1", "1"))
	says("the witness has another router", "10.0.3.1", through("10.0.3.1", ""))
}
