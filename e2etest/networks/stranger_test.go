package networks

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/planner/owner"
)

// A pool contains the address of the network's gateway by mistake. The gateway used it first, so it keeps it, even if
// the node that detected the conflict fails.
func TestTheGatewaysAddressStaysItsOwn(t *testing.T) {
	t.Parallel()
	s := newScene(t, setting{})
	gateway := s.Host(lab.Router)
	s.pool("mistake", gateway.IPv4.String()+"/32", gateway.IPv6.String()+"/128")
	s.createService("mistake", "mistake", gateway.IPv4, gateway.IPv6)
	s.services(6)
	s.start(nodes...)
	s.waitForRing()
	s.findOwners()
	if place := s.owners[gateway.IPv4]; place != lab.Router {
		t.Fatalf("initially, %s is at %s", gateway.IPv4, place)
	}

	w := s.watch()
	for _, n := range nodes {
		s.speaker(n).end(syscall.SIGTERM)
		s.start(n)
		s.waitForRing()
	}
	w.check(stays)
	if t.Failed() {
		t.FailNow() // the following steps would test a node's address
	}

	// Other nodes learn of the end of a drain by gossip. Until then, they disagree about the next owner, and an address can
	// move twice. So a drain ends only when all other speakers know that they are drained.
	for i, n := range nodes {
		w = s.watch().waitForReplies()
		s.drain(n)
		if i == len(nodes)-1 {
			s.api.EditNode(nodes[0], func(node *corev1.Node) { delete(node.Annotations, owner.AnnotationDrain) })
		}
		w.waitUntilGone(n)
		w.check(leaves(n))
	}

	// The only node without a drain has all addresses. It announces the others first, and then probes for those of the gateway.
	holder := nodes[0]
	wait.Within(t, patience, func(ctx context.Context) error { return s.shows(ctx, holder, "herald_layer2_conflicts 2") })
	w = s.watch().waitForReplies()
	if err := s.Cut(t.Context(), holder); err != nil {
		t.Fatal(err)
	}
	s.speaker(holder).end(syscall.SIGKILL)
	s.members = slices.DeleteFunc(s.members, func(n string) bool { return n == holder })
	s.waitForRing()
	w.waitUntilGone(holder)
	w.check(leaves(holder))
}

// drain drains a node, and waits until its speaker knows that.
func (s *scene) drain(name string) {
	s.Helper()
	s.api.EditNode(name, func(node *corev1.Node) { node.Annotations = map[string]string{owner.AnnotationDrain: "true"} })
	wait.Within(s, patience, func(context.Context) error {
		if sp := s.api.Speaker(name); sp == nil || !sp.Status.Draining {
			return fmt.Errorf("the speaker on %s does not report its drain", name)
		}
		return nil
	})
}
