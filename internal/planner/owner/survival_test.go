package owner

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster/clustertest"
)

// stays checks that nothing has moved, and the reason that n1 gives.
func (f *following) stays(story, reason string) {
	f.Helper()
	f.expect(story)
	if got := f.planners["n1"].WhyKept(vipAddr); got != reason {
		f.Errorf("%s: the reason is %q, want %q", story, got, reason)
	}
}

func TestAddressMovesByChoiceOnlyIfItsTrafficSurvives(t *testing.T) {
	// These follow the pod a on n1. Each "|" stands for a minute, and each "," for a moment.
	const scaledDown, evicted, rolled = "a@n1 b@n2 | b@n2", "a@n1! b@n2? | b@n2? | b@n2", "a@n1 b@n2, a@n1! b@n2"
	const flows, affinity = v1beta1.StaysFlows, v1beta1.StaysSessionAffinity
	for story, c := range map[string]struct {
		protocol           corev1.Protocol
		affinity, allNodes bool
		pods, flows, stays string
	}{
		"only TCP":                              {pods: scaledDown},
		"UDP flows to the other pod":            {protocol: "UDP", pods: scaledDown, flows: "b"},
		"SCTP associations":                     {protocol: "SCTP", pods: scaledDown, flows: "b", stays: flows},
		"flows only to the pod that is gone":    {protocol: "SCTP", pods: scaledDown, flows: "a"},
		"flows, and the only pod is evicted":    {protocol: "SCTP", pods: evicted, flows: "a b"},
		"flows to a pod that finishes":          {protocol: "SCTP", pods: rolled, flows: "a", stays: flows},
		"it finishes at once":                   {protocol: "SCTP", pods: rolled + ", b@n2", flows: "a b"},
		"its successor gets flows meanwhile":    {protocol: "SCTP", pods: rolled + "| b@n2", flows: "a b", stays: flows},
		"affinity to the one pod that is left":  {affinity: true, pods: scaledDown, stays: affinity},
		"affinity, and the only pod is evicted": {affinity: true, pods: evicted},
		"affinity, and it is updated":           {affinity: true, pods: rolled},
		"the owner decides nothing":             {protocol: "SCTP", affinity: true, allNodes: true, pods: scaledDown, flows: "b"},
	} {
		f := newFollowing(t)
		spec := &f.services[0].Spec
		spec.Ports, f.flows = []corev1.ServicePort{{Port: 80}, {Port: 81, Protocol: c.protocol}}, strings.Fields(c.flows)
		if c.affinity {
			spec.SessionAffinity = corev1.ServiceAffinityClientIP
		}
		if c.allNodes {
			f.advertise("{distribution: AllNodes}")
		}
		for minute := range strings.SplitSeq("a@n1 |"+c.pods, "|") {
			for moment := range strings.SplitSeq(minute, ",") {
				f.pods(strings.Fields(moment)...)
			}
			f.pass(time.Minute)
		}
		if c.stays == "" {
			f.expect(story, "n2 PodElsewhere")
			continue
		}
		f.cordon("n1")
		f.stays(story, c.stays)
	}
}

func TestFindingFromBeforeAChangeOfPodsAllowsNoMove(t *testing.T) {
	f := newFollowing(t)
	f.services[0].Spec.Ports, f.flows = []corev1.ServicePort{{Port: 81, Protocol: "SCTP"}}, []string{"a"}
	f.pods("a@n1")
	f.pods("a@n1!", "b@n2")
	f.pass(time.Minute)
	f.service("shop", clustertest.WithPods(f.services[0], "b@n2"))
	if f.agree(f); len(f.planners["n1"].Misplaced()) > 0 {
		t.Error("the owner reports the address because the last test has shown only flows to the old pod")
	}
	f.pass(0)
	f.expect("so does a new one", "n2 PodElsewhere")
}

// kube-proxy gives new clients to a terminating pod until another one is ready.
func TestAddressStaysForWhatHasJustBegunWithATerminatingPod(t *testing.T) {
	for reason, begin := range map[string]func(*following){
		v1beta1.StaysFlows:            func(f *following) { f.flows = []string{"a"} },
		v1beta1.StaysPacketsRewritten: func(f *following) { f.forwarded = true },
	} {
		f := newFollowing(t)
		f.services[0].Spec.Ports = []corev1.ServicePort{{Port: 80}, {Port: 80, Protocol: "SCTP"}}
		f.pods("a@n1")
		f.pass(time.Minute)
		f.pods("a@n1!", "b@n2?")
		begin(f)
		f.service("shop", clustertest.WithPods(f.services[0], "a@n1!", "b@n2"))
		if f.agree(f); len(f.planners["n1"].Misplaced()) > 0 {
			t.Errorf("%s: the owner reports the address without a new test", reason)
		}
		f.pass(0)
		f.stays("the old pod still serves", reason)
	}
}

func TestAddressNeverGoesToAPodThatIsBeingReplaced(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n2")
	f.move("n1")
	f.expect("a user moves it", "n1 Requested")
	f.pods("a@n2", "b@n3?")
	f.stays("a rolling update begins", v1beta1.StaysPinned)
	f.pods("a@n2!", "b@n3?")
	f.stays("only the old pod serves", v1beta1.StaysPodReplaced)
	f.pods("a@n2!", "b@n3")
	f.expect("the new one is ready", "n3 PodElsewhere")

	for old, updated := range map[string]string{"n2": "n3", "n3": "n2"} {
		f = newFollowing(t)
		f.pods("v1-a@n1")
		f.pods("v1-a@n1", "v1-b@"+old, "v2-c@"+updated)
		f.pods("v1-a@n1!", "v1-b@"+old, "v2-c@"+updated)
		f.expect("the first of two pods is replaced", updated+" PodElsewhere")
	}
}

func TestRewrittenPacketsStopOnlyOptionalMoves(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n1")
	f.ring[2].Health.SawRewrite = true
	f.pods("b@n2")
	f.stays("a third node has seen them", v1beta1.StaysPacketsRewritten)
	f.ring[2].Health.SawRewrite = false
	f.pass(0)
	f.expect("its verdict has expired", "n2 PodElsewhere")
	f.ring[2].Health.SawRewrite = true
	f.move("n1")
	f.expect("a user asks", "n1 Requested")
}

func TestAddressMovesByChoiceOnlyAfterItsConnectionsHavePassedATest(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n1", "b@n2")
	f.move("n1")
	f.pass(time.Minute)
	f.moves = nil
	owner := f.planners["n1"]
	if wanted := owner.WantsPreflight(); len(wanted) > 0 {
		t.Errorf("%v are tested although they are to stay", wanted)
	}
	f.service("shop", clustertest.WithPods(f.services[0], "b@n2"))
	if f.agree(f); len(owner.Misplaced()) > 0 {
		t.Error("the owner reports the address before the test")
	}
	f.forwarded = true
	f.pass(2 * time.Hour)
	f.stays("the network changes the packets of a connection", v1beta1.StaysPacketsRewritten)
	f.forwarded = false
	f.pass(0)
	f.expect("that connection has ended", "n2 PodElsewhere")
}

func TestOwnerReportsAnAddressAsSoonAsItsEvictedPodHasASuccessor(t *testing.T) {
	for story, c := range map[string]struct{ before, after string }{
		"the old pod is gone":                   {"b@n2?", "b@n2"},
		"it has ended, and is still listed":     {"a@n1?!", "a@n1?! b@n2"},
		"it is removed as the new one is ready": {"a@n1!", "b@n2"},
	} {
		f := newFollowing(t)
		f.services[0].Spec.Ports = []corev1.ServicePort{{Port: 80}, {Port: 80, Protocol: "SCTP"}}
		f.pods("a@n1")
		f.pass(time.Minute)
		f.pods(strings.Fields(c.before)...)
		f.stays(story+", and the new one starts", "")
		f.service("shop", clustertest.WithPods(f.services[0], strings.Fields(c.after)...))
		if f.agree(f); len(f.planners["n1"].Misplaced()) == 0 {
			t.Errorf("%s: the owner waits for a test", story)
		}
	}
}
