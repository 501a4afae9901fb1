package e2etest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
)

// Addresses leave a node when it is cordoned, before its speaker stops there, and when it is marked for a drain. They do not
// return by themselves.
func TestDrainMovesAddresses(t *testing.T) {
	belongsTo(t, containersPart)
	addrs := serviceOn(t, "drained", 63, "n1")
	// A second Service shares one of the addresses, so both Services move together.
	second := loadBalancer("drained-too", withAnnotation("heraldlb.io/address-pool", "drained"), withAnnotation("heraldlb.io/allow-shared-ip", "drain"))
	second.Spec.Ports[0].Port = 8080
	annotate(t, waitForAddresses(t, "drained"), "heraldlb.io/allow-shared-ip", "drain")
	createService(t, second)
	checkAddresses(t, second, addrs[0].String())
	// Session affinity keeps these addresses on a cordoned node until its speaker stops.
	if _, err := cluster.Kubectl(t.Context(), "patch", "service", "drained", "-p", `{"spec":{"sessionAffinity":"ClientIP"}}`); err != nil {
		t.Fatal(err)
	}
	created := 0
	// ownerOfNewService creates a Service whose addresses prefer n1, and returns their owner. It shows that all speakers have
	// received earlier changes of the node.
	ownerOfNewService := func(t *testing.T) string {
		t.Helper()
		created++
		name, number := fmt.Sprintf("new-%d", created), 63+created
		apply(t, append(dualStackPool(name, number), l2Advertisement(name, preferNode("n1"))...))
		svc := serviceFromPool(t, name, name)
		at := owners(t, addresses(svc))
		if at[0] == "n1" != (at[1] == "n1") {
			t.Errorf("the owners of %v are %v, want n1 for both or for none", addresses(svc), at)
		}
		return at[0]
	}
	t.Cleanup(func() { patchNode(t, "n1", `{"spec":{"unschedulable":null}}`) })

	var at []string
	t.Run("a cordoned node hands over what can move without harm, and gets no new addresses", func(t *testing.T) {
		free := serviceOn(t, "cordoned", 59, "n1")
		tr, moving := startTraffic(t, addrs, 5), startTraffic(t, free, 5)
		patchNode(t, "n1", `{"spec":{"unschedulable":true}}`)
		if steers := options.Network != lab.Cilium; steers {
			moving.waitForMove(t, "n1")
			moving.waitForConnections(t, 20)
			checkMoveEvents(t, "cordoned", free, "n1", checkMoved(t, moving.stopAndCheck(t), "n1"), "Cordoned")
		} else {
			checkStayed(t, moving.stopAndCheck(t), "n1")
		}
		if node := ownerOfNewService(t); node == "n1" {
			t.Errorf("n1 is cordoned and announces new addresses")
		}
		checkStayed(t, tr.stopAndCheck(t), "n1")
	})
	t.Run("addresses move before the speaker stops", func(t *testing.T) {
		tr := startTraffic(t, addrs, 0)
		restartSpeaker(t, "n1")
		waitForGossip(t)
		patchNode(t, "n1", `{"spec":{"unschedulable":null}}`)
		if node := ownerOfNewService(t); node != "n1" {
			t.Errorf("%s announces new addresses, want n1, which is preferred and no longer cordoned", node)
		}
		tr.waitForConnections(t, 50)
		at = checkMoved(t, tr.stopAndCheck(t), "n1")
		checkSharedAddress(t, addrs[0], at[0])
		checkMoveEvents(t, "drained", addrs, "n1", at, "Draining")
		checkMoveEvents(t, "drained-too", addrs[:1], "n1", at, "Draining")
	})
	t.Run("the drain annotation moves addresses, and they do not return", func(t *testing.T) {
		if len(at) == 0 {
			t.Skip("the addresses did not move in the previous subtest")
		}
		marked := serviceOn(t, "marked", 67, "n1")
		tr := startTraffic(t, marked, 0)
		patchNode(t, "n1", `{"metadata":{"annotations":{"heraldlb.io/drain":"true"}}}`)
		t.Cleanup(func() { patchNode(t, "n1", `{"metadata":{"annotations":{"heraldlb.io/drain":null}}}`) })
		tr.waitForMove(t, "n1")
		tr.waitForConnections(t, 20)
		patchNode(t, "n1", `{"metadata":{"annotations":{"heraldlb.io/drain":null}}}`)
		if node := ownerOfNewService(t); node != "n1" {
			t.Errorf("%s announces new addresses, want n1, which is preferred and no longer drained", node)
		}
		to := checkMoved(t, tr.stopAndCheck(t), "n1")
		checkMoveEvents(t, "marked", marked, "n1", to, "Draining")
	})
}

// checkSharedAddress fails the test unless both Services that share an address answer, and only this node announces it.
func checkSharedAddress(t *testing.T, a netip.Addr, node string) {
	t.Helper()
	for _, port := range []uint16{80, 8080} {
		within(t, 10*time.Second, func(ctx context.Context) error {
			_, err := get(ctx, "client", hostPort(a, port))
			return err
		})
	}
	got, err := cluster.Responders(t.Context(), a, 100)
	if err != nil || len(got) != 1 || got[node] != 100 {
		t.Errorf("answers to 100 requests for the shared address %s: %v, %v, want 100 from %s", a, got, err, node)
	}
}

// checkMoveEvents fails the test unless the Service has exactly one event for the move of each address, with the old owner,
// the new owner and the reason.
func checkMoveEvents(t *testing.T, service string, addrs []netip.Addr, from string, to []string, reason string) {
	t.Helper()
	notes := waitForEvents(t, service, "AddressMoved", len(addrs))
	for i, a := range addrs {
		at := slices.IndexFunc(notes, func(n string) bool { return strings.HasPrefix(n, a.String()+" ") })
		if at < 0 {
			t.Errorf("service %s has no event for the move of %s: %q", service, a, notes)
			continue
		}
		for _, part := range []string{"moved from node " + from + " to " + to[i] + ":", "(" + reason + ")"} {
			if !strings.Contains(notes[at], part) {
				t.Errorf("event %q of service %s does not contain %q", notes[at], service, part)
			}
		}
	}
}
