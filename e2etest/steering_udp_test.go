package e2etest

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/steering"
)

func exchange(t *testing.T, session net.Conn) app.Answer {
	t.Helper()
	session.SetDeadline(time.Now().Add(5 * time.Second))
	answer, err := probe.Datagram(session)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// Nothing tells such a session from a single request, so its node would not be asked for it after another kind of move.
func TestSessionWithOneExchangeSurvivesAMoveByChoice(t *testing.T) {
	belongsTo(t, lightPart)
	needsKubeProxy(t)
	addrs := serviceOn(t, "young-sessions", 58, "n1")
	waitForRules(t, addrs)
	first := map[net.Conn]app.Answer{}
	for _, a := range addrs {
		reachable(t, lab.Client, a)
		session, err := cluster.Dialer(lab.Client)(t.Context(), "udp", hostPort(a, app.EchoPort))
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		first[session] = exchange(t, session)
	}

	time.Sleep(2 * time.Second) // the pods of a new Service can count as new for so long, and the address would move without a test
	t.Cleanup(func() { patchNode(t, "n1", `{"spec":{"unschedulable":null}}`) })
	patchNode(t, "n1", `{"spec":{"unschedulable":true}}`)
	within(t, 20*time.Second, func(context.Context) error {
		if at := owners(t, addrs); slices.Contains(at, "n1") {
			return fmt.Errorf("the owners are %v", at)
		}
		return nil
	})
	time.Sleep(2 * steering.Settling) // until then, a former owner is asked whatever it reports
	for session, want := range first {
		if got := exchange(t, session); got != want {
			t.Errorf("the answer from %s was %+v, and is now %+v", session.RemoteAddr(), want, got)
		}
	}
}

// The pod is on n3, so n1 passes packets on while it is cordoned. The sessions are too young to be in its report.
func TestCordonKeepsSessionsThatHaveJustBegun(t *testing.T) {
	belongsTo(t, lightPart)
	needsKubeProxy(t)
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterPort, "")...))
	apply(t, app.Deployment{Name: "on-n3", Replicas: 1, NodeSelector: map[string]string{"kubernetes.io/hostname": "n3"}}.Manifest())
	routed := map[string]string{"heraldlb.io/address-pool": "routed"}
	address := addresses(service(t, app.Service{Name: "on-n3", Selects: "on-n3", Annotations: routed}))[0]
	waitUntilAllNodesServe(t, address)

	first := map[net.Conn]app.Answer{}
	for range 40 { // so that each node gets some
		session, err := cluster.Dialer(lab.Remote)(t.Context(), "udp", hostPort(address, app.EchoPort))
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		first[session] = exchange(t, session)
	}
	defer patchNode(t, "n1", `{"spec":{"unschedulable":null}}`)
	patchNode(t, "n1", `{"spec":{"unschedulable":true}}`)
	for began := time.Now(); time.Since(began) < 3*steering.Settling; time.Sleep(10 * time.Millisecond) {
		for session, want := range first {
			if got := exchange(t, session); got != want {
				t.Fatalf("%v after the cordon, the answer %+v has changed to %+v", time.Since(began), want, got)
			}
		}
	}
}

// Right after a cordon, each new flow visits all nodes. A node that dies then must delay them only until its death is detected.
func TestNewFlowsWorkSoonIfANodeDiesRightAfterACordon(t *testing.T) {
	belongsTo(t, longPart)
	needsKubeProxy(t)
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterBFDPort, "routed")...))
	apply(t, app.Deployment{Name: "on-n2", Replicas: 1, NodeSelector: map[string]string{"kubernetes.io/hostname": "n2"}}.Manifest())
	routed := map[string]string{"heraldlb.io/address-pool": "routed"}
	address := addresses(service(t, app.Service{Name: "on-n2", Selects: "on-n2", Annotations: routed}))[0]
	for _, c := range []struct{ story, cordoned, dies string }{{"no cordon", "", "n3"}, {"a cordon", "n3", "n1"}} {
		t.Run(c.story, func(t *testing.T) {
			waitUntilAllNodesServe(t, address)
			flows := probe.Connect(t.Context(), probe.ConnectConfig{
				Dial: cluster.Dialer(lab.Remote), Network: "udp", Address: hostPort(address, app.EchoPort), Interval: 10 * time.Millisecond,
			})
			defer flows.Stop()
			succeed := func(n int) {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				if err := flows.Wait(ctx, n); err != nil {
					t.Fatal(err)
				}
			}
			succeed(300) // until nodes no longer ask each other because one has joined
			if c.cordoned != "" {
				defer patchNode(t, c.cordoned, `{"spec":{"unschedulable":null}}`)
				patchNode(t, c.cordoned, `{"spec":{"unschedulable":true}}`)
				succeed(20)
			}
			died := time.Now()
			if err := cluster.Kill(t.Context(), c.dies); err != nil {
				t.Fatal(err)
			}
			defer waitForGossip(t)
			defer waitForNode(t, c.dies)
			defer restore(t, cluster.Start, c.dies)
			succeed(400)
			r := flows.Stop()
			failed := r.FailureWindow()
			t.Logf("%v; they failed for %v", r, failed)
			failedEarly := len(r.Failures) > 0 && failed.From.Before(died.Add(-r.Pause))
			if failedEarly || failed.Length() > time.Second+r.Pause {
				t.Errorf("new flows failed for %v, want at most a second from %s", failed, died.Format("15:04:05.000"))
			}
		})
	}
}
