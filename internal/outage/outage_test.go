package outage

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// scene is a cluster of three nodes with three pods each, and its controllers, in simulated time.
type scene struct {
	*testing.T
	api     *kubetest.API
	answers atomic.Bool // whether the pods of n2 answer although their node does not
	there   atomic.Bool // whether n2 answers, and with it its pods
}

func stage(t *testing.T, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{T: t, api: kubetest.New(t)}
		for i := range 3 {
			name := fmt.Sprint("n", i)
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
			node.Status.NodeInfo.BootID = "first"
			s.api.Create("nodes", node)
			s.api.Create("leases", &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-node-lease", Name: name}})
			s.api.Create("speakers", &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: v1beta1.SpeakerStatus{Gossip: v1beta1.GossipStatus{Majority: true, Members: 3}}})
			for j := range 3 {
				p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: fmt.Sprintf("%s-%d", name, j)}, Spec: corev1.PodSpec{NodeName: name}}
				p.Status.PodIP = fmt.Sprintf("10.0.%d.%d", i, j)
				p.Status.Conditions = []corev1.PodCondition{{Type: corev1.ContainersReady, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: corev1.ConditionTrue}}
				s.api.Create("pods", p)
			}
		}
		s.api.EditPod("web", "n2-2", func(p *corev1.Pod) { p.Status.Conditions[1].Status = corev1.ConditionFalse })
		play(s)
	})
}

// watcher runs a Watcher until stop is called or the test ends.
func (s *scene) watcher(leads bool) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	client, registry := s.api.Client(), prometheus.NewRegistry()
	events := kube.NewEvents(client, "controller", log.NewNopLogger(), registry)
	w := New(Options{
		Client: client, Speakers: client.Speakers(), Nodes: client.Nodes(), Events: events,
		Logger: log.NewNopLogger(), Registry: registry, Percent: 34, Leading: func() bool { return leads },
		Answers: func(within time.Duration, ports ...netip.AddrPort) bool {
			if s.answers.Load() || s.there.Load() || slices.ContainsFunc(ports, func(p netip.AddrPort) bool { return !strings.HasPrefix(p.String(), "10.0.2.") }) {
				return true
			}
			time.Sleep(within)
			return false
		},
	})
	var running sync.WaitGroup
	if err := kube.Run(ctx, w.Speakers, w.Nodes); err != nil {
		s.Fatal(err)
	}
	running.Go(func() { events.Run(ctx) })
	running.Go(func() {
		if err := w.Run(ctx); err != nil {
			s.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(stop)
	return stop
}

// report makes the speakers of n0 and n1 report whether they see n2's speaker, and whether n2 answers.
func (s *scene) report(member, answers bool) {
	s.there.Store(answers)
	for _, by := range []string{"n0", "n1"} {
		s.api.EditSpeaker(by, func(sp *v1beta1.Speaker) {
			sp.Status.Gossip.Missing, sp.Status.Unreachable = nil, nil
			if !member {
				sp.Status.Gossip.Missing = []string{"n2"}
			}
			if !answers {
				sp.Status.Unreachable = []v1beta1.UnreachableNode{{Node: "n2"}}
			}
		})
	}
}

func (s *scene) heartbeat() {
	s.api.EditLease("kube-node-lease", "n2", func(l *coordinationv1.Lease) { l.Labels = map[string]string{"at": time.Now().String()} })
}

// after waits, and returns the pods that are ready then.
func (s *scene) after(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	var out []string
	for _, p := range s.api.Pods() {
		if kube.PodReady(p) {
			out = append(out, p.Name)
		}
	}
	return strings.Join(out, " ")
}

func (s *scene) want(what, got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("%s: the ready pods are %s, want %s", what, got, want)
	}
}

// writes returns the number of writes to pods.
func (s *scene) writes() int {
	return len(slices.DeleteFunc(s.api.Writes(), func(w string) bool { return !strings.HasPrefix(w, "PATCH pods/status ") }))
}

const (
	all     = "n0-0 n0-1 n0-2 n1-0 n1-1 n1-2 n2-0 n2-1" // n2-2 is never ready
	without = "n0-0 n0-1 n0-2 n1-0 n1-1 n1-2"
)

func TestPodsOfADeadNodeAreNotReady(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(true)
		s.watcher(false)
		s.report(false, false)
		s.want("0.2 s after n2 became unreachable", s.after(200*time.Millisecond), without)
		s.want("a minute later", s.after(time.Minute), without)
		if n := s.writes(); n != 2 {
			s.Errorf("%d writes for two ready pods", n)
		}
		for _, p := range s.api.Pods() {
			if reason := p.Status.Conditions[1].Reason; strings.HasPrefix(p.Name, "n2-") && (reason == kube.ReasonNodeUnreachable) != (p.Name != "n2-2") {
				s.Errorf("%s is not ready for the reason %q", p.Name, reason)
			}
		}
		s.report(false, true)
		s.want("n2 answers, but has no speaker yet", s.after(time.Minute), without)
		s.report(true, true)
		s.want("n2 has returned", s.after(200*time.Millisecond), all)
		s.after(time.Minute)
		if n := s.writes(); n != 4 {
			s.Errorf("%d writes, want two more", n)
		}
		var reasons []string
		for _, e := range s.api.Events("n2") {
			reasons = append(reasons, e.Reason)
		}
		slices.Sort(reasons)
		if !slices.Equal(reasons, []string{eventPodsNotReady, eventPodsReady}) {
			s.Errorf("the events of n2 are %v", reasons)
		}
	})
}

func TestStandbyControllerActsWithoutALeader(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(false)
		s.report(false, false)
		s.want("0.8 s after n2 became unreachable", s.after(800*time.Millisecond), without)
	})
}

func TestSignOfLifeKeepsPodsReady(t *testing.T) {
	for name, sign := range map[string]func(s *scene){
		"a heartbeat":                  func(s *scene) { s.heartbeat() },
		"its speaker writes":           func(s *scene) { s.api.EditSpeaker("n2", func(sp *v1beta1.Speaker) { sp.Status.Gossip.Members = 1 }) },
		"its witnesses reach it again": func(s *scene) { s.report(true, true) },
	} {
		t.Run(name, func(t *testing.T) {
			stage(t, func(s *scene) {
				s.watcher(true)
				s.report(false, false)
				s.want("n2 does not answer", s.after(time.Second), without)
				sign(s)
				s.want(name, s.after(bootDelay+200*time.Millisecond), all)
				s.want("a minute later", s.after(time.Minute), all)
			})
		})
	}
	for name, status := range map[string]v1beta1.GossipStatus{
		"it has reported that it misses all others": {Members: 1, Missing: []string{"n0", "n1"}},
		"it has reported that it misses a witness":  {Members: 2, Missing: []string{"n1"}, Majority: true},
	} {
		t.Run(name, func(t *testing.T) {
			stage(t, func(s *scene) {
				s.watcher(true)
				s.api.EditSpeaker("n2", func(sp *v1beta1.Speaker) { sp.Status.Gossip = status })
				s.report(false, false)
				s.want("n2 is partitioned from the others", s.after(time.Minute), all)
				if n := s.writes(); n > 0 {
					s.Errorf("%d writes", n)
				}
			})
		})
	}
	t.Run("its pods answer", func(t *testing.T) {
		stage(t, func(s *scene) {
			s.watcher(true)
			s.answers.Store(true)
			s.report(false, false)
			s.want("only its pods answer", s.after(time.Minute), all)
			if n := s.writes(); n > 0 {
				s.Errorf("%d writes", n)
			}
		})
	})
}

// n3 died first, so the last report of n2 says that n3 is missing. Then n3 returns, and becomes a witness of n2.
func TestLastReportOfADeadNodeIsNoSignOfLife(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Second} { // in which too few witnesses report n2
		stage(t, func(s *scene) {
			s.api.Create("speakers", &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: "n3"}})
			s.api.EditSpeaker("n2", func(sp *v1beta1.Speaker) { sp.Status.Gossip.Missing = []string{"n3"} })
			s.watcher(true)
			s.report(false, false)
			s.want("n2 does not answer", s.after(time.Second), without)
			if gap > 0 {
				s.api.EditSpeaker("n1", func(sp *v1beta1.Speaker) { sp.Status.Unreachable = nil })
				s.after(gap)
			}
			s.api.EditSpeaker("n3", func(sp *v1beta1.Speaker) {
				sp.Status.Gossip = v1beta1.GossipStatus{Majority: true, Missing: []string{"n2"}}
				sp.Status.Unreachable = []v1beta1.UnreachableNode{{Node: "n2"}}
			})
			s.want(fmt.Sprint("n3 reports it too, after a gap of ", gap), s.after(time.Minute), without)
		})
	}
}

// The node's firewall may drop all connections, and it has no speaker that could report.
func TestNodeWithoutASpeakerHasTimeForAHeartbeat(t *testing.T) {
	for _, lives := range []bool{true, false} {
		stage(t, func(s *scene) {
			s.api.Delete("speakers", "", "n2")
			s.report(false, false)
			s.watcher(true)
			s.want("a moment later", s.after(9*time.Second), all)
			if lives {
				s.heartbeat()
				s.want("after a heartbeat of its kubelet", s.after(time.Minute), all)
			} else {
				s.want("without a heartbeat of its kubelet", s.after(4*time.Second), without)
			}
		})
	}
}

func TestFlappingNodeCausesNoWrites(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(true)
		s.watcher(false)
		s.report(false, false)
		s.want("n2 does not answer", s.after(time.Second), without)
		s.report(true, true)
		s.want("it answers again", s.after(time.Second), all)
		before := s.writes()
		for range 10 {
			s.report(false, false)
			s.after(2 * time.Second)
			s.report(true, true)
			s.after(2 * time.Second)
		}
		if n := s.writes() - before; n > 0 {
			s.Errorf("%d writes while it was flapping", n)
		}
		s.report(false, false)
		s.want("it remains unreachable", s.after(flapDelay+time.Second), without)
	})
}

func TestShortOutageChangesNothing(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(true)
		s.report(false, false)
		s.after(askTimeout / 2) // the pods are being asked
		s.report(true, true)
		s.want("n2 was unreachable for a moment", s.after(time.Minute), all)
		if n := s.writes(); n > 0 {
			s.Errorf("%d writes", n)
		}
	})
}

func TestOneWitnessIsNotEnough(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(true)
		s.api.EditSpeaker("n0", func(sp *v1beta1.Speaker) {
			sp.Status.Gossip.Missing, sp.Status.Unreachable = []string{"n2"}, []v1beta1.UnreachableNode{{Node: "n2"}}
		})
		s.want("only n0 cannot reach n2", s.after(time.Minute), all)
	})
}

// The reports of the speakers can arrive before the update of the Node.
func TestPodsOfARebootedNodeAreNotRestored(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(true)
		s.report(false, false)
		s.after(time.Second)
		s.api.EditNode("n2", func(n *corev1.Node) { n.Status.NodeInfo.BootID = "second" })
		s.report(true, true)
		s.want("n2 has rebooted", s.after(time.Minute), without)
	})
	stage(t, func(s *scene) { // a kubelet renews the Lease first
		s.watcher(true)
		s.report(false, false)
		s.after(time.Second)
		s.heartbeat()
		s.want("n2 has a kubelet again", s.after(time.Second), without)
		s.api.EditNode("n2", func(n *corev1.Node) { n.Status.NodeInfo.BootID = "second" })
		s.want("n2 has reported that it rebooted", s.after(time.Minute), without)
	})
}

// The API server rejects writes for a while. Afterwards, the pods match the state of the node.
func TestFailedWritesAreRepeatedWhileTheNodeIsDead(t *testing.T) {
	stage(t, func(s *scene) {
		s.watcher(true)
		refuse := func(r *http.Request) int {
			if r.Method == http.MethodPatch {
				return http.StatusServiceUnavailable
			}
			return 0
		}
		s.api.Fault(refuse)
		s.report(false, false)
		s.want("writes fail", s.after(time.Minute), all)
		s.api.Fault(nil)
		s.want("writes succeed", s.after(lastRetry+time.Second), without)
		s.report(true, true)
		s.want("n2 has returned", s.after(time.Second), all)
		s.api.Fault(refuse)
		s.report(false, false)
		s.after(time.Minute)
		s.answers.Store(true)
		s.api.Fault(nil)
		s.want("its pods answer when writes succeed again", s.after(time.Minute), all)
	})
}
