package speaker

import (
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// fakeSteering records the table once it is ready.
type fakeSteering struct {
	notReady  error
	lingering network.AddressFilter
	portsFull string
	blocked   string
	returned  *steering.Returned
}

func (s *fakeSteering) Steer(steering.Table)                {}
func (s *fakeSteering) Ready() error                        { return s.notReady }
func (s *fakeSteering) Count(bool)                          {}
func (s *fakeSteering) Flushed() bool                       { return false }
func (s *fakeSteering) Connections() (int, bool)            { return 0, true }
func (s *fakeSteering) Lingering() network.AddressFilter    { return s.lingering }
func (s *fakeSteering) PortsFull() string                   { return s.portsFull }
func (s *fakeSteering) PortsElsewhere() *network.PortRanges { return &network.PortRanges{} }
func (s *fakeSteering) Blocked() string                     { return s.blocked }
func (s *fakeSteering) Returned() *steering.Returned        { return s.returned }
func (s *fakeSteering) Changed() <-chan struct{}            { return nil }

// Routers send a new node packets of connections that other nodes serve.
func TestRoutesWaitUntilTheNodeSteers(t *testing.T) {
	for _, comes := range []bool{true, false} {
		routers := &fakeBGP{}
		l, s := speakingLoop(t, routers, false), &fakeSteering{notReady: errors.New("not yet")}
		l.SteerBy(s)
		if wake := l.step(); len(routers.peers) > 0 || !wake.Before(time.Now().Add(steeringPatience)) {
			t.Errorf("%v receive routes before the node steers; the next step is at %v", routers.peers, wake)
		}
		if comes {
			l.started, s.notReady = true, nil
			if l.step(); len(routers.peers) > 0 || l.steering.holdBack.After(time.Now().Add(steering.Settling)) {
				t.Errorf("%v receive routes before the node knows all others, which it does at %v", routers.peers, l.steering.holdBack)
			}
		}
		l.steering.holdBack = time.Now() // it has waited long enough
		if l.step(); len(routers.peers) == 0 {
			t.Errorf("the node steers: %t, and no router receives routes", comes)
		}
	}
}

func TestRollingUpdateWaitsForRoutes(t *testing.T) {
	for _, c := range []struct {
		story    string
		notReady error
		waits    bool
	}{
		{"the container has not answered yet", errors.New("it is starting"), true},
		{"the node has just begun to steer", nil, true},
		{"eBPF replaces kube-proxy", errors.ErrUnsupported, false},
	} {
		routers := &fakeBGP{}
		l := speakingLoop(t, routers, false)
		l.ring.(*fakeRing).ready = nil
		l.SteerBy(&fakeSteering{notReady: c.notReady})
		if l.step(); (l.Ready() != nil) != c.waits || (len(routers.peers) == 0) != c.waits {
			t.Errorf("%s: %v receive routes, and the speaker is not ready because of: %v", c.story, routers.peers, l.Ready())
		}
		l.steering.holdBack = time.Now()
		if l.step(); l.Ready() != nil {
			t.Errorf("%s: after the wait, %v", c.story, l.Ready())
		}
	}
}

func TestLingeringConnectionsAreReportedInTheRing(t *testing.T) {
	l, s := speakingLoop(t, &fakeBGP{}, false), &fakeSteering{}
	l.SteerBy(s)
	l.started = true
	l.step()
	s.lingering.Add(netip.MustParseAddr("192.0.2.100"))
	if l.step(); l.health.Lingering != s.lingering {
		t.Errorf("the node reports %x, want %x", l.health.Lingering, s.lingering)
	}
}

func TestNodeReportsWhatItDoesNotSteer(t *testing.T) {
	for want, driver := range map[string]*fakeSteering{
		"drops packets to 192.0.2.100 on the loopback interface":              {blocked: "192.0.2.100"},
		"follow the routes of this node, and firewalls may drop them: no fwd": {returned: &steering.Returned{Problem: "no fwd"}},
	} {
		l := speakingLoop(t, &fakeBGP{}, false)
		l.SteerBy(driver)
		c := meta.FindStatusCondition(l.report.conditions(), v1beta1.SpeakerNotSteering)
		if c == nil || !strings.Contains(c.Message, want) {
			t.Errorf("the condition is %+v, want %q", c, want)
		}
	}
}

func TestNodeReportsByWhichWayAnswersLeave(t *testing.T) {
	one, two := []string{"eth0"}, []string{"eth0", "eth1"}
	for _, c := range []struct {
		name   string
		driver *fakeSteering // nil if there is no container
		ways   []string
		want   *v1beta1.ReturnPathStatus
	}{
		{"one network, no container", nil, one, nil},
		{"one network", &fakeSteering{returned: &steering.Returned{}}, one, nil},
		{"two networks", &fakeSteering{returned: &steering.Returned{Interfaces: two}}, two, &v1beta1.ReturnPathStatus{Interfaces: two}},
		{"the kernel refuses", &fakeSteering{returned: &steering.Returned{Problem: "no fwd"}}, two, &v1beta1.ReturnPathStatus{Problem: "no fwd"}},
		{"two networks, no container", nil, two,
			&v1beta1.ReturnPathStatus{Problem: "the node has several networks, but the speaker's pod has no steering container"}},
		{"eBPF replaces kube-proxy", &fakeSteering{returned: &steering.Returned{}, notReady: errors.New("no rules of kube-proxy")}, two,
			&v1beta1.ReturnPathStatus{Problem: "the node has several networks, but no rules of kube-proxy"}},
		{"the container is dead", &fakeSteering{}, two,
			&v1beta1.ReturnPathStatus{Problem: "the node has several networks, but its steering container does not answer"}},
	} {
		l := speakingLoop(t, &fakeBGP{}, false)
		if c.driver != nil {
			l.SteerBy(c.driver)
		}
		l.report.ways = c.ways
		if got := l.report.status().ReturnPath; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: it reports %+v, want %+v", c.name, got, c.want)
		}
	}
}

// Requests arrive by the BGP session with a router on eth1, and the default route leaves by eth0.
func TestWaysAreThoseOfRequestsAndOfTheDefaultRoute(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	l.step()
	l.report.uplinks = func(v4 bool) []string { return map[bool][]string{true: {"eth0"}}[v4] }
	l.state.Links = []network.Interface{{Name: "cni0", Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}},
		{Name: "eth1", Subnets: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}}
	if l.report.updateRoutes(); !slices.Equal(l.report.ways, []string{"eth0", "eth1"}) {
		t.Errorf("the ways are %v, want eth0 and eth1", l.report.ways)
	}
}

func TestFullSourcePortsAreReported(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	l.SteerBy(&fakeSteering{portsFull: "198.51.100.1:443"})
	c := meta.FindStatusCondition(l.report.conditions(), v1beta1.SpeakerEgressPortsFull)
	if c == nil || !strings.Contains(c.Message, "198.51.100.1:443") {
		t.Errorf("the condition is %+v", c)
	}
}

// The kernel goes on without the steering container. What it does then depends on the policy.
func TestNodeReportsWhatHappensToConnectionsThatItDoesNotTranslate(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	l.SteerBy(&fakeSteering{notReady: errors.New("no answer")})
	l.steering.egress = []serving.Egress{{Pods: 1}, {Pods: 1, Required: true}}
	for i, want := range []string{"so they have the address of the node: no answer", "so new ones are dropped if the pod has used the address before"} {
		if got := l.steering.egressStatus()[i]; got.Pods != 0 || !strings.Contains(got.Problem, want) {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

// Other nodes go on to ask a node whose container restarts, because its rules stay in the kernel.
func TestNodeReportsRulesUnlessItsContainerRefuses(t *testing.T) {
	for notReady, want := range map[error]network.Rules{
		nil:                      network.AnsweringRules,
		errors.New("restarting"): network.AnsweringRules,
		errors.ErrUnsupported:    network.NoRules,
	} {
		l := speakingLoop(t, &fakeBGP{}, false)
		l.SteerBy(&fakeSteering{notReady: notReady})
		l.started = true
		if l.step(); l.health.Rules != want {
			t.Errorf("the container says %v, and the node reports the rules %d, want %d", notReady, l.health.Rules, want)
		}
	}
}

func TestSpeakerThatLeavesReportsTheEndOfItsRules(t *testing.T) {
	for ends, want := range map[bool]network.Rules{false: network.AnsweringRules, true: network.NoRules} {
		l := speakingLoop(t, &fakeBGP{}, false)
		l.SteerBy(&fakeSteering{})
		l.SteerUntil(func() bool { return ends })
		l.started = true
		l.step()
		if l.leave(); l.health.Rules != want || l.health.Steers == ends {
			t.Errorf("the container is removed: %t, and the node reports %+v", ends, l.health)
		}
	}
}
