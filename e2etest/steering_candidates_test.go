package e2etest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/steering"
)

// These tests ask what a search costs other clients when one of its candidates cannot answer.

// searchingLab is a light lab with one address. Its policy is Local, and each of the three nodes has a pod.
type searchingLab struct {
	*install.Suite
	t    *testing.T
	addr netip.Addr
}

func newSearchingLab(t *testing.T, name string) searchingLab {
	belongsTo(t, timersPart)
	t.Parallel()
	if !*light {
		t.Skip("makes a light lab of its own: run it with -light")
	}
	l := searchingLab{install.Own(t, root, name, lab.Options{Light: true, Nodes: 3}), t, netip.MustParseAddr("192.0.2.200")}
	l.LogIfFailed(t)
	svc := app.Service{Type: "LoadBalancer", ExternalTrafficPolicy: string(local), IPFamilyPolicy: "SingleStack",
		Annotations: map[string]string{"heraldlb.io/address-pool": "searched"}}
	l.must(errors.Join(
		// On a busy machine, fast detection would take a pause for a death.
		install.Herald(t.Context(), l.Lab, l.Kube, root, "HERALD_FAILURE_DETECTION=default"),
		l.Lab.Apply(t.Context(), append(poolManifest("searched", "addresses: [192.0.2.200/32]"), l2Advertisement("searched", preferNode("n1"))...)),
		l.App(t.Context()),
		l.Lab.Apply(t.Context(), svc.Manifest())))
	l.waitForSteering("n1", "n2", "n3")
	return l
}

func (l searchingLab) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

func (l searchingLab) kubectl(args ...string) {
	l.t.Helper()
	_, err := l.Lab.Kubectl(l.t.Context(), args...)
	l.must(err)
}

func (l searchingLab) waitForSteering(nodes ...string) {
	l.t.Helper()
	for _, node := range nodes {
		within(l.t, time.Minute, func(ctx context.Context) error {
			return install.SpeakerShows(ctx, l.Lab, node, "herald_steering_active 1", "herald_gossip_ready 1")
		})
	}
}

// waitForLoss waits until some nodes take another one for dead.
func (l searchingLab) waitForLoss(nodes ...string) {
	l.t.Helper()
	for _, node := range nodes {
		within(l.t, time.Minute, func(ctx context.Context) error {
			return install.SpeakerShows(ctx, l.Lab, node, "herald_gossip_members 2", "herald_gossip_absences 0")
		})
	}
}

func (l searchingLab) move(to string) {
	l.t.Helper()
	within(l.t, time.Minute, func(ctx context.Context) error {
		if out, code := heraldctlOn(l.t, l.Lab)(l.t, "move", l.addr.String(), "--to", to, "--timeout", "5s"); code != 0 {
			return fmt.Errorf("heraldctl move exits with %d: %s", code, out)
		}
		return servedBy(ctx, l.Lab, l.addr, to)
	})
}

// leaveSessionOn makes a node serve a UDP session whose packets enter at n2. So n2 asks it for each new flow.
func (l searchingLab) leaveSessionOn(node string) {
	l.t.Helper()
	session, err := l.Lab.Dialer(lab.Client)(l.t.Context(), "udp", hostPort(l.addr, app.EchoPort))
	l.must(err)
	l.t.Cleanup(func() { session.Close() })
	for _, entry := range []string{node, node, "n2"} {
		l.move(entry)
		session.SetDeadline(time.Now().Add(5 * time.Second))
		if answer, err := probe.Datagram(session); err != nil || answer.Node != node {
			l.t.Fatalf("%s owns the address, and the session of %s gets the answer %+v (%v)", entry, node, answer, err)
		}
	}
}

// waitForNoFlowSearch waits until a node asks nobody for UDP flows. It gives up long before the kernel would forget a session.
func (l searchingLab) waitForNoFlowSearch(node string) {
	l.t.Helper()
	within(l.t, 15*time.Second, func(ctx context.Context) error {
		rules, err := l.Lab.Command(ctx, node, "nft", "list", "table", "ip", "herald").Output()
		if bytes.Contains(rules, []byte("chain udp-search-")) {
			return fmt.Errorf("%s still searches for UDP flows", node)
		}
		return err
	})
}

// newFlowsWhile opens UDP flows of one datagram while a node stops, and for a while after n2 has noticed that.
func (l searchingLab) newFlowsWhile(stop func(context.Context, string) error, node string) (r probe.Report, noticed time.Time) {
	l.t.Helper()
	flows := probe.Connect(l.t.Context(), probe.ConnectConfig{
		Dial: l.Lab.Dialer(lab.Client), Network: "udp", Address: hostPort(l.addr, app.EchoPort),
		Interval: 20 * time.Millisecond, Timeout: 3 * time.Second,
	})
	defer flows.Stop()
	l.must(stop(l.t.Context(), node))
	l.waitForLoss("n2")
	noticed = time.Now()
	within(l.t, time.Minute, func(ctx context.Context) error { return flows.Wait(ctx, 100) })
	return flows.Stop(), noticed
}

// evict deletes the pods on a node. A light lab cannot run kubectl drain.
func (l searchingLab) evict(node string) {
	l.t.Helper()
	l.kubectl("delete", "pods", "--field-selector", "spec.nodeName="+node)
}

func (l searchingLab) rebootsWithoutLoss(node string) {
	l.t.Helper()
	if r, _ := l.newFlowsWhile(l.Lab.ShutdownNetworkFirst, node); len(r.Failures) > 0 {
		l.t.Errorf("the reboot of %s has lost %d of %d new flows", node, len(r.Failures), r.Attempts)
	}
}

func TestRebootOfACordonedNodeLosesNoNewFlows(t *testing.T) {
	l := newSearchingLab(t, "e2e-cordoned")
	l.leaveSessionOn("n1")
	l.kubectl("cordon", "n1")
	l.evict("n1")
	l.waitForNoFlowSearch("n2")
	l.rebootsWithoutLoss("n1")
}

func TestRebootOfADrainedNodeLosesNoNewFlows(t *testing.T) {
	l := newSearchingLab(t, "e2e-drained")
	l.leaveSessionOn("n1")
	l.evict("n1")
	heraldctlOn(t, l.Lab).expect(t, 0, "drain n1 --wait", "no longer announces")
	l.rebootsWithoutLoss("n1")
}

func TestPowerFailureLosesNewFlowsOnlyUntilItIsDetected(t *testing.T) {
	l := newSearchingLab(t, "e2e-flows")
	l.leaveSessionOn("n3")
	r, noticed := l.newFlowsWhile(l.Lab.Kill, "n3")
	lost := r.FailureWindow()
	t.Logf("after a power failure, new flows were lost for %v", lost.Length().Round(time.Millisecond))
	if late := lost.To.Sub(noticed); late > steering.Settling {
		t.Errorf("the last one was lost %v after n2 had noticed the failure", late)
	}
}

// The last report of n1 says that it steers. Searches for the connections of n3 would pass it first, and its pod would reset them.
func TestNodeThatHasRebootedWithoutASpeakerIsNotAsked(t *testing.T) {
	l := newSearchingLab(t, "e2e-rebooted")
	ctx := t.Context()
	heraldctlOn(t, l.Lab).expect(t, 0, "speakers", "steering works on 3 nodes")
	speakerOn := func(node string) string {
		name, err := l.Lab.Kubectl(ctx, "--namespace", install.Namespace, "get", "pods", "--output", "jsonpath={.items[0].metadata.name}",
			"--selector", "app.kubernetes.io/component=speaker", "--field-selector", "spec.nodeName="+node)
		l.must(err)
		return "pod/" + string(name)
	}
	l.must(l.Lab.Kill(ctx, "n1"))
	l.kubectl("--namespace", install.Namespace, "set", "image", speakerOn("n1"), "*=localhost/missing")
	l.waitForLoss("n2", "n3")
	l.move("n3")
	l.must(l.Lab.Start(ctx, "n1"))
	within(t, time.Minute, func(ctx context.Context) error {
		return l.Lab.Command(ctx, "n1", "curl", "--silent", "--fail", "--max-time", "1", l.addr.String()).Run() // by its own kube-proxy
	})

	held, err := probe.Hold(ctx, probe.HoldConfig{
		Dial: l.Lab.Dialer(lab.Client), Address: hostPort(l.addr, app.EchoPort), Count: 10, Echo: 50 * time.Millisecond, Stall: time.Hour,
	})
	l.must(err)
	defer held.Stop()
	l.move("n2")
	// A speaker reads the last reports only if no other one runs, so both must have ended before the first one starts.
	for _, node := range []string{"n2", "n3"} {
		l.must(l.Lab.Freeze(ctx, node+"/kubelet"))
		l.must(l.Lab.Kill(ctx, node+"/speaker"))
	}
	l.kubectl("--namespace", install.Namespace, "delete", "--wait=false", speakerOn("n2"), speakerOn("n3"))
	l.must(errors.Join(l.Lab.Thaw(ctx, "n2/kubelet"), l.Lab.Thaw(ctx, "n3/kubelet")))
	l.waitForSteering("n2", "n3")
	heraldctlOn(t, l.Lab).expect(t, 0, "speakers -o wide", "PeerNotAnswering")
	waitForData(t, []*probe.Holder{held})
	if breaks := held.Report().Breaks; len(breaks) > 0 {
		t.Errorf("the restart of both speakers has ended %d connections, such as %+v", len(breaks), breaks[0])
	}
}
