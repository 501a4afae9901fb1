package speaker

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/steering"
)

// fakeSteering is a steering container.
type fakeSteering struct {
	leaving steering.Leaving
	status  steering.Status
	table   steering.Table
	tables  int // how often it was replaced
	changed []netip.Addr
	counts  bool
}

func (s *fakeSteering) Change(c steering.Change) {
	s.table.Put(c.Entries)
	s.table.Paths, s.changed = c.Paths, append(s.changed, c.Entries.Addresses()...)
}

func (s *fakeSteering) Steer(t steering.Table)       { s.table, s.tables = t.Clone(), s.tables+1 }
func (s *fakeSteering) Count(on bool)                { s.counts = on }
func (s *fakeSteering) Preflight(l steering.Leaving) { s.leaving = l }
func (s *fakeSteering) Status() steering.Status      { return s.status }
func (s *fakeSteering) Changed() <-chan struct{}     { return nil }

func because(reason string) steering.Fault {
	return steering.Fault{Reason: reason, Message: "so it is"}
}

// What containers report.
var (
	works    = steering.Verdict{Works: true, Echoes: true}
	starting = steering.Status{Verdict: steering.Verdict{Works: true}}
	probing  = steering.Status{Phase: steering.Following}
	steers   = steering.Status{Phase: steering.Following, Verdict: works, Counted: true, PortsElsewhere: &network.PortRanges{}}
	silent   = steering.Status{Phase: steering.Silent, Verdict: works, Fault: because(v1beta1.ReasonContainerNotAnswering)}
	refusing = steering.Status{Phase: steering.Refusing, Fault: because(v1beta1.ReasonNoKubeProxy)}
	filtered = steering.Status{
		Phase: steering.Following, Verdict: steering.Verdict{Fault: because(v1beta1.ReasonSourceFiltered), Echoes: true},
	}
)

func with(s steering.Status, change func(*steering.Status)) steering.Status {
	change(&s)
	return s
}

func returning(s steering.Status, r steering.Returned) steering.Status {
	s.Returned = r
	return s
}

// Routers send a new node packets of connections that other nodes serve.
func TestRoutesWaitUntilTheNodeSteers(t *testing.T) {
	for _, comes := range []bool{true, false} {
		routers := &fakeBGP{}
		l, s := speakingLoop(t, routers, false), &fakeSteering{status: starting}
		l.SteerBy(s)
		if wake := l.step(); len(routers.peers) > 0 || !wake.Before(time.Now().Add(steeringPatience)) {
			t.Errorf("%v receive routes before the node steers; the next step is at %v", routers.peers, wake)
		}
		if comes {
			l.started, s.status = true, steers
			if l.step(); len(routers.peers) > 0 || l.holdBack.After(time.Now().Add(steering.Settling)) {
				t.Errorf("%v receive routes before the node knows all others, which it does at %v",
					routers.peers, l.holdBack)
			}
		}
		l.holdBack = time.Now() // it has waited long enough
		if l.step(); len(routers.peers) == 0 {
			t.Errorf("the node steers: %t, and no router receives routes", comes)
		}
	}
}

// After a boot, another node can reach a Service through this one before the container has found the rules of kube-proxy.
func TestNodeThatHasJustStartedTakesPartOnceItSteers(t *testing.T) {
	for _, c := range []struct {
		story  string
		status steering.Status
		waits  bool
	}{
		{"it steers", steers, false},
		{"the probes are not back yet", probing, true},
		{"the network drops them", filtered, false},
		{"kube-proxy is still unknown, or eBPF replaces it", refusing, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, container := speakingLoop(t, &fakeBGP{}, false), &fakeSteering{status: refusing}
			l.SteerBy(container)
			l.StartCarefully()
			n2 := alive("n2", on("eth0", "192.0.2.0/24"))
			l.ring.(*fakeRing).become(nil, n2)
			l.step()
			time.Sleep(2 * steeringPatience) // kube-proxy starts late
			container.status, n2.Health.Reached = c.status, []string{"n1"}
			l.state.SetMembers([]gossip.Member{n2})
			if l.step(); l.health.ServicePathDown != c.waits {
				t.Errorf("%s: the node waits: %t, want %t", c.story, l.health.ServicePathDown, c.waits)
			}
			time.Sleep(steeringPatience)
			if l.step(); l.health.ServicePathDown {
				t.Errorf("%s: the node never takes part", c.story)
			}
		})
	}
}

func TestRollingUpdateWaitsForRoutes(t *testing.T) {
	for _, c := range []struct {
		story  string
		status steering.Status
		waits  bool
	}{
		{"the container has not answered yet", starting, true},
		{"the probes are not back yet", probing, true},
		{"the network drops them", filtered, false},
		{"the node has just begun to steer", steers, true},
		{"eBPF replaces kube-proxy", refusing, false},
	} {
		routers := &fakeBGP{}
		l := speakingLoop(t, routers, false)
		l.ring.(*fakeRing).ready = nil
		l.SteerBy(&fakeSteering{status: c.status})
		if l.step(); (l.Ready() != nil) != c.waits || (len(routers.peers) == 0) != c.waits {
			t.Errorf("%s: %v receive routes, and the speaker is not ready because of: %v", c.story, routers.peers, l.Ready())
		}
		l.holdBack = time.Now()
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
	s.status.Lingering.Add(netip.MustParseAddr("192.0.2.100"))
	if l.step(); l.health.Lingering != s.status.Lingering {
		t.Errorf("the node reports %x, want %x", l.health.Lingering, s.status.Lingering)
	}
}

// Other nodes learn it by gossip, and heraldctl from the Speaker.
func TestNodeReportsWhatItsContainerDoes(t *testing.T) {
	noHook := steering.Returned{Fault: because(v1beta1.ReasonKernelOptionMissing)}
	twoWays := steering.Returned{Interfaces: []string{"eth0", "eth1"}}
	both := network.Families{IPv4: true, IPv6: true}
	for _, c := range []struct {
		story     string
		statuses  []steering.Status // one after the other; none without a container
		allNodes  bool
		ways      []string
		state     v1beta1.FeatureState
		condition string // type and reason
		health    network.Health
	}{
		{story: "there is no container", state: v1beta1.FeatureOff},
		{story: "it is needed", allNodes: true, state: v1beta1.FeatureOff, condition: "NotSteering NoContainer"},
		{story: "it starts, and the earlier rules are still there", statuses: []steering.Status{starting}, allNodes: true,
			state: v1beta1.FeatureStarting, health: network.Health{Rules: network.FlowRules}},
		{story: "it waits for its probes", statuses: []steering.Status{probing}, allNodes: true, state: v1beta1.FeatureStarting},
		{story: "it steers", statuses: []steering.Status{steers},
			state: v1beta1.FeatureActive, health: network.Health{Steers: true, Echoes: true, Rules: network.FlowRules}},
		{story: "eBPF replaces kube-proxy", statuses: []steering.Status{refusing}, state: v1beta1.FeatureUnavailable},
		{story: "and all nodes are to serve", statuses: []steering.Status{refusing}, allNodes: true,
			state: v1beta1.FeatureUnavailable, condition: "NotSteering NoKubeProxy"},
		{story: "the network filters sources", statuses: []steering.Status{filtered}, state: v1beta1.FeatureUnavailable,
			health: network.Health{SteppedBack: true, Echoes: true}},
		{story: "and all nodes are to serve", statuses: []steering.Status{filtered}, allNodes: true, state: v1beta1.FeatureUnavailable,
			condition: "NotSteering SourceFiltered", health: network.Health{SteppedBack: true, Echoes: true}},
		{story: "it hangs", statuses: []steering.Status{silent}, state: v1beta1.FeatureUnavailable,
			condition: "NotSteering ContainerNotAnswering", health: network.Health{Rules: network.FlowRules}},
		{story: "its rules expire soon", statuses: []steering.Status{with(silent, func(s *steering.Status) { s.Outdated = true })},
			state: v1beta1.FeatureUnavailable, condition: "NotSteering ContainerNotAnswering",
			health: network.Health{Rules: network.FlowRules, Outdated: true}},
		{story: "and with them the return path", statuses: []steering.Status{with(silent, func(s *steering.Status) { s.Outdated = true })},
			ways: []string{"eth0", "eth1"}, state: v1beta1.FeatureUnavailable, condition: "NotSteering ContainerNotAnswering",
			health: network.Health{Rules: network.FlowRules, Outdated: true, Impaired: both}},
		{story: "but it is off",
			statuses: []steering.Status{with(silent, func(s *steering.Status) { s.Outdated, s.Returned.Off = true, true })},
			ways:     []string{"eth0", "eth1"}, state: v1beta1.FeatureUnavailable, condition: "NotSteering ContainerNotAnswering",
			health: network.Health{Rules: network.FlowRules, Outdated: true, NoReturnPath: true}},
		{story: "the kernel has no egress hook", statuses: []steering.Status{returning(steers, noHook)}, allNodes: true,
			state: v1beta1.FeatureActive, health: network.Health{Steers: true, Echoes: true, Rules: network.FlowRules}},
		{story: "the return path is lost",
			statuses: []steering.Status{returning(steers, twoWays), returning(steers, noHook)},
			state:    v1beta1.FeatureActive, condition: "ReturnPathLost KernelOptionMissing",
			health: network.Health{Steers: true, Echoes: true, Rules: network.FlowRules, Impaired: both}},
	} {
		l, container := speakingLoop(t, &fakeBGP{}, false), &fakeSteering{}
		if l.started = true; c.statuses != nil {
			l.SteerBy(container)
		}
		l.step()
		for _, container.status = range c.statuses {
			l.step()
		}
		l.state.Config.BGPAdvertisements[0].AllNodes, l.published.ways = c.allNodes, c.ways
		status, h := l.status(), l.completed(network.Health{})
		var conditions []string
		for _, kind := range []string{v1beta1.SpeakerNotSteering, v1beta1.SpeakerReturnPathLost} {
			if found := meta.FindStatusCondition(status.Conditions, kind); found != nil {
				conditions = append(conditions, kind+" "+found.Reason)
			}
		}
		if got := strings.Join(conditions, ", "); got != c.condition || status.Features.Steering.State != c.state {
			t.Errorf("%s: steering is %s with %q, want %s with %q", c.story, status.Features.Steering.State, got, c.state, c.condition)
		}
		if h.Ports, h.Unheard = (network.SourcePorts{}), false; !h.Equal(c.health) {
			t.Errorf("%s: other nodes learn %+v, want %+v", c.story, h, c.health)
		}
		speaker := &v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: "n1"}, Status: status}
		read := reports.Speakers{States: map[string]reports.State{"n1": reports.Current}}.Members([]*v1beta1.Speaker{speaker})[0].Health
		if read.Steers != h.Steers || read.Impaired != h.Impaired || read.Outdated != h.Outdated {
			t.Errorf("%s: heraldctl reads %+v, and other nodes learn %+v", c.story, read, h)
		}
	}
}

// exits lets pods use an address. The pods have the addresses 10.244.1.1, 10.244.1.2 and so on.
func exits(addr string, pods byte) map[netip.Addr]steering.Exit {
	out := map[netip.Addr]steering.Exit{}
	for i := range pods {
		out[netip.AddrFrom4([4]byte{10, 244, 1, i + 1})] = steering.Exit{Address: netip.MustParseAddr(addr)}
	}
	return out
}

func TestNodeReportsWhetherEgressWorks(t *testing.T) {
	filtered := steering.Status{Phase: steering.Following}
	filtered.Verdict.Fault.Reason = v1beta1.ReasonSourceFiltered
	silent := steering.Status{Phase: steering.Silent, Fault: steering.Fault{Reason: v1beta1.ReasonContainerNotAnswering}}
	works := serving.Egress{Pods: exits("192.0.2.100", 1)}
	blocked := serving.Egress{Problem: "node n2 can receive the answers but cannot pass them on"}
	translates := with(steers, func(s *steering.Status) { s.Exits = works.Pods })
	for _, c := range []struct {
		story  string
		status steering.Status
		egress []serving.Egress
		state  v1beta1.FeatureState
		reason string
	}{
		{"no pod asks for it", silent, nil, v1beta1.FeatureUnused, ""},
		{"the container starts", steering.Status{}, []serving.Egress{works}, v1beta1.FeatureStarting, ""},
		{"the container hangs", silent, []serving.Egress{works}, v1beta1.FeatureUnavailable, v1beta1.ReasonContainerNotAnswering},
		{"the container is writing the rules", steers, []serving.Egress{blocked, works}, v1beta1.FeatureStarting, ""},
		{"one of two Services can use it", translates, []serving.Egress{blocked, works}, v1beta1.FeatureActive, ""},
		{"this node is the cause", filtered, []serving.Egress{blocked}, v1beta1.FeatureUnavailable, v1beta1.ReasonSourceFiltered},
		{"another node is the cause", steers, []serving.Egress{blocked}, v1beta1.FeatureUnavailable, v1beta1.ReasonAddressNotUsable},
	} {
		l := speakingLoop(t, &fakeBGP{}, false)
		l.SteerBy(&fakeSteering{status: c.status})
		partOf[*steeringPart](l).egress = c.egress
		got := partOf[*steeringPart](l).features().Egress
		if got.State != c.state || got.Reason != c.reason {
			t.Errorf("%s: egress is %+v, want %s with the reason %q", c.story, got, c.state, c.reason)
		}
		if c.reason == v1beta1.ReasonAddressNotUsable && !strings.Contains(got.Message, blocked.Problem) {
			t.Errorf("%s: the message %q lacks the cause", c.story, got.Message)
		}
	}
}

func TestNodeReportsByWhichWayAnswersLeave(t *testing.T) {
	one, two := []string{"eth0"}, []string{"eth0", "eth1"}
	both, off := steering.Returned{Interfaces: two}, steering.Returned{Off: true}
	problem := &v1beta1.ReturnPathStatus{Problem: "the node has several networks, but so it is"}
	for _, c := range []struct {
		name   string
		driver *fakeSteering // nil if there is no container
		ways   []string
		want   *v1beta1.ReturnPathStatus
	}{
		{"one network, no container", nil, one, nil},
		{"one network", &fakeSteering{status: steers}, one, nil},
		{"two networks", &fakeSteering{status: returning(steers, both)}, two, &v1beta1.ReturnPathStatus{Interfaces: two}},
		{"the kernel refuses", &fakeSteering{status: returning(steers, steering.Returned{Fault: because("NoHook")})}, two, problem},
		{"two networks, no container", nil, two,
			&v1beta1.ReturnPathStatus{Problem: "the node has several networks, but the speaker's pod has no steering container"}},
		{"eBPF replaces kube-proxy", &fakeSteering{status: refusing}, two, problem},
		{"the container hangs", &fakeSteering{status: returning(silent, both)}, two, problem},
		{"one network, and it is off", &fakeSteering{status: returning(steers, off)}, one, nil},
		{"it is off, and would not work", &fakeSteering{status: returning(refusing, off)}, two, problem},
	} {
		l := speakingLoop(t, &fakeBGP{}, false)
		if c.driver != nil {
			l.SteerBy(c.driver)
		}
		l.published.ways = c.ways
		if got := l.status().ReturnPath; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: it reports %+v, want %+v", c.name, got, c.want)
		}
	}
}

// Requests arrive by the BGP session with a router on eth1, and the default route leaves by eth0.
func TestWaysAreThoseOfRequestsAndOfTheDefaultRoute(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	l.step()
	l.system.Uplinks = func(v4 bool) []string { return map[bool][]string{true: {"eth0"}}[v4] }
	l.state.Links = []network.Interface{{Name: "cni0", Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}},
		{Name: "eth1", Subnets: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}}
	if partOf[*kernelPart](l).updateRoutes(); !slices.Equal(l.published.ways, []string{"eth0", "eth1"}) {
		t.Errorf("the ways are %v, want eth0 and eth1", l.published.ways)
	}
	l.SteerBy(&fakeSteering{status: returning(steers, steering.Returned{Off: true})})
	const message = "the return path is off: requests arrive on eth1, and the default route uses eth0"
	want := v1beta1.Feature{State: v1beta1.FeatureOff, Reason: v1beta1.ReasonDisabled, Message: message}
	if got := partOf[*steeringPart](l).features().ReturnPath; got != want {
		t.Errorf("the return path is %+v, want %+v", got, want)
	}
	if c := meta.FindStatusCondition(l.status().Conditions, v1beta1.SpeakerReturnPathLost); c != nil {
		t.Errorf("a return path that is off causes the condition %+v", c)
	}
}

func TestFullSourcePortsAreReported(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	l.SteerBy(&fakeSteering{status: with(steers, func(s *steering.Status) { s.PortsFull = "198.51.100.1:443" })})
	c := meta.FindStatusCondition(l.status().Conditions, v1beta1.SpeakerEgressPortsFull)
	if c == nil || !strings.Contains(c.Message, "198.51.100.1:443") {
		t.Errorf("the condition is %+v", c)
	}
}

// On a busy node, the container can take a second to write rules. Until then, pods have the address of their node.
func TestPodsCountWhenTheKernelHasTheirRules(t *testing.T) {
	planned := exits("192.0.2.100", 2)
	for _, c := range []struct {
		story   string
		written map[netip.Addr]steering.Exit
		pods    int32
	}{
		{"the kernel has no rules yet", nil, 0},
		{"it has those for the Service's former address", exits("192.0.2.101", 2), 0},
		{"the second pod is new", exits("192.0.2.100", 1), 1},
		{"it has all", planned, 2},
		{"it also has those of a third pod", exits("192.0.2.100", 3), 2},
	} {
		l := speakingLoop(t, &fakeBGP{}, false)
		l.SteerBy(&fakeSteering{status: with(steers, func(s *steering.Status) { s.Exits = c.written })})
		partOf[*steeringPart](l).egress = []serving.Egress{{Pods: planned}}
		got := partOf[*steeringPart](l).egressStatus()[0]
		if got.Pods != c.pods || (got.Problem == "") != (c.pods == 2) {
			t.Errorf("%s: the node reports %+v, want %d pods, and a problem unless these are all", c.story, got, c.pods)
		}
	}
}

// The kernel goes on without the steering container. What it does then depends on the policy.
func TestNodeReportsWhatHappensToConnectionsThatItDoesNotTranslate(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	l.SteerBy(&fakeSteering{status: silent})
	partOf[*steeringPart](l).egress = []serving.Egress{
		{Pods: exits("192.0.2.100", 1)}, {Pods: exits("192.0.2.100", 1), Required: true},
	}
	for i, want := range []string{"so they have the address of the node: so it is", "so new ones are dropped if the pod has used the address before"} {
		if got := partOf[*steeringPart](l).egressStatus()[i]; got.Pods != 0 || !strings.Contains(got.Problem, want) {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

func TestSpeakerThatLeavesReportsTheEndOfItsRules(t *testing.T) {
	for why, want := range map[steering.Ending]network.Rules{steering.Restart: network.FlowRules, steering.Removal: network.NoRules} {
		ends := why == steering.Removal
		l := speakingLoop(t, &fakeBGP{}, false)
		l.SteerBy(&fakeSteering{status: steers})
		l.EndsBy(func() steering.Ending { return why })
		l.started = true
		l.step()
		if l.leave(); l.health.Rules != want || l.health.Steers == ends {
			t.Errorf("the container is removed: %t, and the node reports %+v", ends, l.health)
		}
	}
}

func TestSpeakerPlansForTheMemoryOfItsContainer(t *testing.T) {
	const services = 64 // with 256 buckets each. The loop's own Service has 1,024
	l, container := speakingLoop(t, &fakeBGP{}, false), &fakeSteering{}
	l.started = true
	l.SteerBy(container)
	l.step()
	l.state.Config.BGPAdvertisements[0].AllNodes = true
	for i := range services {
		svc := clustertest.Holds(cluster.Backends{Nodes: map[string]int{"n1": 1 + i}}, fmt.Sprint("192.0.2.", 102+i))
		svc.Affinity = true
		l.state.SetService(types.NamespacedName{Namespace: "greedy", Name: fmt.Sprint(i)}, svc)
	}
	for _, c := range []struct {
		memory int64
		want   string
	}{{16 << 20, "namespace greedy exceed its share of the steering container's memory: 4 in all, such as 192.0.2.165"}, {64 << 20, ""}} {
		container.status = with(steers, func(s *steering.Status) { s.Memory = c.memory })
		if l.step(); container.table.Memory != c.memory {
			t.Errorf("the container has %d bytes, and gets a table for %d", c.memory, container.table.Memory)
		}
		found := meta.FindStatusCondition(l.status().Conditions, v1beta1.SpeakerNotSteering)
		isNamed := l.status().Features.DividedMemory == c.memory && found != nil &&
			found.Reason == v1beta1.ReasonShareExceeded && strings.Contains(found.Message, c.want)
		if isNamed != (c.want != "") || found != nil && !isNamed {
			t.Errorf("with %d bytes, the condition is %+v, want %q", c.memory, found, c.want)
		}
	}
}
