package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

var now = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// speaker returns a Speaker that cannot reach some others.
func speaker(node string, missing ...string) v1beta1.Speaker {
	return v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: node}, Status: v1beta1.SpeakerStatus{
		Conditions: []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue}},
		Gossip:     v1beta1.GossipStatus{Missing: missing},
		Interfaces: []v1beta1.SpeakerInterface{{Name: "eth0", ARP: true, NDP: true, Subnets: []string{"192.0.2.0/24"}}},
	}}
}

func TestSpeakersThatMostOthersMissAreUnseen(t *testing.T) {
	for _, c := range []struct {
		name     string
		speakers []v1beta1.Speaker
		want     string
	}{
		{"none if all reach each other", []v1beta1.Speaker{speaker("n1"), speaker("n2")}, ""},
		{"a dead speaker, whose report is old", []v1beta1.Speaker{speaker("n1", "n3"), speaker("n2", "n3"), speaker("n3")}, "n3"},
		{"a dead speaker of two", []v1beta1.Speaker{speaker("n1", "n2"), speaker("n2")}, "n2"},
		{"two dead speakers of four", []v1beta1.Speaker{speaker("n1", "n3", "n4"), speaker("n2", "n3", "n4"), speaker("n3"), speaker("n4")}, "n3 n4"},
		{"the smaller side of a partition", []v1beta1.Speaker{speaker("n1", "n2", "n3"), speaker("n2", "n1"), speaker("n3", "n1")}, "n1"},
		{"none of two that cannot reach each other", []v1beta1.Speaker{speaker("n1", "n2"), speaker("n2", "n1")}, ""},
		{"not the only speaker", []v1beta1.Speaker{speaker("n1", "n2")}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &Snapshot{Speakers: c.speakers}
			got := strings.Join(slices.Collect(func(yield func(string) bool) {
				for _, sp := range Speakers(s) {
					if sp.State == SpeakerUnseen {
						yield(sp.Node)
					}
				}
			}), " ")
			if got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

// written returns a slice with a resource version.
func written(version string, s v1beta1.AnnouncementSlice) v1beta1.AnnouncementSlice {
	s.ResourceVersion = version
	return s
}

// slice returns what a node reports about Service default/web, from lines "after address role [by] [via]".
func slice(node string, lines ...string) v1beta1.AnnouncementSlice {
	out := v1beta1.AnnouncementSlice{ObjectMeta: metav1.ObjectMeta{Name: node}, NodeName: node}
	for _, line := range lines {
		f := append(strings.Fields(line), "", "", "")
		after, _ := time.ParseDuration(f[0])
		a := v1beta1.Announcement{Namespace: "default", Name: "web", Address: f[1], Role: v1beta1.AnnouncementRole(f[2]), Protocol: v1beta1.AnnouncementProtocol(f[3]),
			Since: metav1.NewMicroTime(now.Add(-time.Hour).Add(after))}
		if f[4] != "" && a.Protocol == v1beta1.ProtocolBGP {
			a.Peers = []string{f[4]}
		}
		out.Announcements = append(out.Announcements, a)
	}
	return out
}

func TestAnnouncementsOfSeveralSpeakers(t *testing.T) {
	three := []v1beta1.Speaker{speaker("n1"), speaker("n2"), speaker("n3")}
	dead := []v1beta1.Speaker{speaker("n1", "n3"), speaker("n2", "n3"), speaker("n3")}
	for _, c := range []struct {
		name     string
		speakers []v1beta1.Speaker
		slices   []v1beta1.AnnouncementSlice
		want     string
	}{
		{"of two owners by ARP, the newer slice is valid", three,
			[]v1beta1.AnnouncementSlice{written("9", slice("n1", "1s 192.0.2.1 Owner L2")), written("10", slice("n2", "2s 192.0.2.1 Owner L2"))}, "n2 Owner"},
		{"the times in the slices do not matter", three,
			[]v1beta1.AnnouncementSlice{written("10", slice("n1", "1s 192.0.2.1 Owner L2")), written("9", slice("n2", "1h 192.0.2.1 Owner L2"))}, "n1 Owner"},
		{"several nodes can announce to routers", three, []v1beta1.AnnouncementSlice{slice("n1", "1s 192.0.2.1 Owner BGP tor"), slice("n2", "2s 192.0.2.1 Owner BGP tor")}, "n1 Owner, n2 Owner"},
		{"reports of dead nodes are omitted", dead, []v1beta1.AnnouncementSlice{slice("n3", "1s 192.0.2.1 Owner BGP tor")}, ""},
		{"an owner replaces an earlier Role None", three,
			[]v1beta1.AnnouncementSlice{written("9", slice("n1", "1s 192.0.2.1 None")), written("10", slice("n2", "2s 192.0.2.1 Owner L2"))}, "n2 Owner"},
		{"Role None replaces an earlier owner", three,
			[]v1beta1.AnnouncementSlice{written("10", slice("n1", "1s 192.0.2.1 None")), written("9", slice("n2", "2s 192.0.2.1 Owner L2"))}, "n1 None"},
		{"no node announces the address", three, []v1beta1.AnnouncementSlice{slice("n1", "1s 192.0.2.1 None")}, "n1 None"},
		{"a stand-in and the owner", three, []v1beta1.AnnouncementSlice{slice("n1", "1s 192.0.2.1 Owner L2"), slice("n2", "2s 192.0.2.1 StandIn L2")}, "n1 Owner, n2 StandIn"},
		{"invalid addresses are omitted", three, []v1beta1.AnnouncementSlice{slice("n1", "1s nonsense Owner L2")}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, a := range Announcements(&Snapshot{Speakers: c.speakers, AnnouncementSlices: c.slices}, Filter{}) {
				got = append(got, a.Node+" "+string(a.Role))
			}
			if s := strings.Join(got, ", "); s != c.want {
				t.Errorf("%q, want %q", s, c.want)
			}
		})
	}
}

// Nobody reports a deleted node as missing. Its own reports stay until Kubernetes has deleted them too.
func TestReportsOfDeletedNodesAreOmitted(t *testing.T) {
	s := &Snapshot{Speakers: []v1beta1.Speaker{speaker("n1"), speaker("n2"), speaker("n3")},
		AnnouncementSlices: []v1beta1.AnnouncementSlice{slice("n1", "1s 192.0.2.1 None"), slice("n3", "1s 192.0.2.1 Owner BGP tor")}}
	for _, name := range []string{"n1", "n2"} {
		s.Nodes = append(s.Nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	if all := Announcements(s, Filter{}); len(all) != 1 || all[0].Node != "n1" {
		t.Errorf("got %+v, want only that of n1", all)
	}
	if got := strings.Join(Testers(s), " "); got != "n1 n2" {
		t.Errorf("nodes %s try addresses, want n1 n2", got)
	}
}

// The DaemonSet selects no node any more. Each speaker reported last that it stops.
func TestNothingIsReachableWithoutSpeakers(t *testing.T) {
	s := routed("Established", "Established")
	s.DaemonSet = &appsv1.DaemonSet{}
	s.DaemonSet.Spec.Template.Spec.NodeSelector = map[string]string{"no": "such-node"}
	for i := range s.Speakers {
		s.Speakers[i].Status.Conditions[0] = metav1.Condition{Type: v1beta1.SpeakerReady, Status: metav1.ConditionFalse, Reason: v1beta1.ReasonNotAnnouncing}
		s.Speakers[i].Status.Gossip.Away = []string{s.Speakers[1-i].Name}
	}
	st := StatusOf(s)
	if st.Services.Unreachable != 1 || !slices.ContainsFunc(st.Findings, func(f Finding) bool { return f.Reason == "NoSpeakers" }) {
		t.Errorf("%s: %+v", st.Verdict.Text, st.Findings)
	}
	if e := Explain(s, &s.Services[0]); e.Verdict != VerdictFailed {
		t.Errorf("explain: %s, %s", e.Verdict, e.Summary)
	}
}

// routed returns a cluster with a Service that each node announces to the router tor. Each state is that of a node's session.
func routed(states ...string) *Snapshot {
	asn := int64(64512)
	svc := corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web", Annotations: map[string]string{service.AnnotationPool: "lan", service.AnnotationAllocated: "192.0.2.1"}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}},
		Status:     corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}}},
	}
	s := &Snapshot{Now: now, Services: []corev1.Service{svc},
		EndpointSlices: []discoveryv1.EndpointSlice{{
			ObjectMeta:  metav1.ObjectMeta{Namespace: "default", Labels: map[string]string{discoveryv1.LabelServiceName: "web"}},
			AddressType: discoveryv1.AddressTypeIPv4,
			Endpoints:   []discoveryv1.Endpoint{{}}, // it names no node, as that of a virtual machine
		}},
		Resources: config.Resources{
			Pools:             []*v1beta1.IPAddressPool{{ObjectMeta: metav1.ObjectMeta{Name: "lan"}, Spec: v1beta1.IPAddressPoolSpec{Addresses: []string{"192.0.2.0/30"}}}},
			BGPAdvertisements: []*v1beta1.BGPAdvertisement{{ObjectMeta: metav1.ObjectMeta{Name: "lan"}}},
			BGPPeers:          []*v1beta1.BGPPeer{{ObjectMeta: metav1.ObjectMeta{Name: "tor"}, Spec: v1beta1.BGPPeerSpec{PeerAddress: "192.0.2.254", PeerASN: &asn, MyASN: &asn}}},
		},
	}
	for i, state := range states {
		node := fmt.Sprintf("n%d", i+1)
		sp := speaker(node)
		sp.Status.Sessions = []v1beta1.BGPSession{{Peer: "tor", State: state}}
		s.Speakers = append(s.Speakers, sp)
		s.Nodes = append(s.Nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}})
	}
	return s
}

func TestSimulateNodeLossWithBGP(t *testing.T) {
	if sim := Simulate(routed("Established", "Established"), Change{Without: []string{"n1"}}); sim.Harmful() || sim.Kept != 1 ||
		len(sim.Routers) != 1 || !slices.Equal(sim.Routers[0].Removed, []string{"n1"}) || sim.Routers[0].Nodes != 1 {
		t.Errorf("another node has a session: %+v", sim)
	}
	if sim := Simulate(routed("Established", "Idle"), Change{Without: []string{"n1"}}); !sim.Harmful() || len(sim.Lost) != 1 {
		t.Errorf("no other node has a session: %+v", sim)
	}
}

func TestDistributionToAllNodes(t *testing.T) {
	s := routed("Established", "Established")
	s.Resources.BGPAdvertisements[0].Spec.Distribution = v1beta1.DistributionAllNodes
	if sim := Simulate(s, Change{Drain: []string{"n1"}}); len(sim.Connections) != 1 || !slices.Equal(sim.Connections[0].Removed, []string{"n1"}) || sim.Connections[0].Nodes != 1 {
		t.Errorf("drain of a node: %+v", sim)
	}
	s.Services[0].Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
	connections := func() string {
		for _, step := range Explain(s, &s.Services[0]).Steps {
			if step.Title == "Connections" {
				return fmt.Sprint(step.Text, step.Evidence)
			}
		}
		return ""
	}
	if got := connections(); got != "distributed to 2 nodes[n1: about 50 % n2: about 50 %]" {
		t.Errorf("explain prints %q", got)
	}
	for i := range s.Speakers {
		s.Speakers[i].Status.Conditions = append(s.Speakers[i].Status.Conditions, metav1.Condition{Type: v1beta1.SpeakerNotSteering, Status: metav1.ConditionTrue})
	}
	if got := connections(); !strings.Contains(got, "no node can distribute connections") {
		t.Errorf("without steering, explain prints %q", got)
	}
}

func TestSimulateConfiguration(t *testing.T) {
	pool := func(name string, addresses ...string) *v1beta1.IPAddressPool {
		return &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1beta1.IPAddressPoolSpec{Addresses: addresses}}
	}
	renumbered := pool("lan", "198.51.100.0/30")
	renumbered.Annotations = map[string]string{config.AnnotationRenumber: "true"}
	for _, c := range []struct {
		name    string
		apply   config.Resources
		harmful bool
		check   func(Simulation) bool
	}{
		{"a Service keeps its address when its pool gets another range", config.Resources{Pools: []*v1beta1.IPAddressPool{pool("lan", "198.51.100.0/30")}}, false,
			func(s Simulation) bool { return s.Kept == 1 && len(s.Services) == 0 }},
		{"a renumbered Service is announced with its new address", config.Resources{Pools: []*v1beta1.IPAddressPool{renumbered}}, true,
			func(s Simulation) bool {
				return len(s.Services) == 1 && slices.ContainsFunc(s.Routers, func(r Rerouting) bool { return r.Address == "198.51.100.0" && len(r.Added) == 1 })
			}},
		{"an invalid pool is rejected, and its Service keeps the address", config.Resources{Pools: []*v1beta1.IPAddressPool{pool("lan", "nonsense")}}, true,
			func(s Simulation) bool {
				return len(s.Refused) == 1 && s.Refused[0].Object == "IPAddressPool/lan" && len(s.Services) == 0 && s.Kept == 1
			}},
		{"a new pool that overlaps is rejected", config.Resources{Pools: []*v1beta1.IPAddressPool{pool("a", "192.0.2.1/32")}}, true,
			func(s Simulation) bool { return len(s.Refused) == 1 && s.Refused[0].Reason == config.ReasonOverlap }},
		{"an address is lost when its advertisement selects another pool",
			config.Resources{
				Pools:             []*v1beta1.IPAddressPool{pool("wan", "198.51.100.0/30")},
				BGPAdvertisements: []*v1beta1.BGPAdvertisement{{ObjectMeta: metav1.ObjectMeta{Name: "lan"}, Spec: v1beta1.BGPAdvertisementSpec{IPAddressPools: []string{"wan"}}}},
			}, true,
			func(s Simulation) bool { return len(s.Lost) == 1 && s.Lost[0].Address == "192.0.2.1" }},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim := Simulate(routed("Established"), Change{Apply: &c.apply})
			if sim.Harmful() != c.harmful || !c.check(sim) {
				t.Errorf("harmful %v, want %v: %+v", sim.Harmful(), c.harmful, sim)
			}
		})
	}
}

func TestSettingReadsArgumentsAndEnvironment(t *testing.T) {
	for _, c := range []struct {
		container corev1.Container
		want      string
	}{
		{corev1.Container{}, "crd"},
		{corev1.Container{Args: []string{"--config-source=configmap"}}, "configmap"},
		{corev1.Container{Args: []string{"-config-source", "configmap"}}, "configmap"},
		{corev1.Container{Command: []string{"/controller", "--config-source", "configmap"}}, "configmap"},
		{corev1.Container{Env: []corev1.EnvVar{{Name: "HERALD_CONFIG_SOURCE", Value: "configmap"}}}, "configmap"},
		{corev1.Container{Args: []string{"--config-source=crd"}, Env: []corev1.EnvVar{{Name: "HERALD_CONFIG_SOURCE", Value: "configmap"}}}, "crd"},
		{corev1.Container{Args: []string{"config-source=x", "--config-sources=y"}}, "crd"},
	} {
		if got := Setting(corev1.PodSpec{Containers: []corev1.Container{c.container}}, "config-source", "crd"); got != c.want {
			t.Errorf("%+v: %q, want %q", c.container, got, c.want)
		}
	}
}

func TestPercentageOfUsedAddresses(t *testing.T) {
	for _, c := range []struct {
		total, available string
		want             int
	}{
		{"0", "0", 0}, {"4", "4", 0}, {"4", "1", 75}, {"4", "0", 100}, {"nonsense", "1", 0},
		{"340282366920938463463374607431768211456", "340282366920938463463374607431768211455", 1},
		{"1000", "1", 99},
	} {
		if got := family(corev1.IPv6Protocol, &v1beta1.AddressCounts{Total: c.total, Available: c.available}).Percent; got != c.want {
			t.Errorf("%s of %s available: %d, want %d", c.available, c.total, got, c.want)
		}
	}
}

func TestExplainAdvisesOnUnservedServices(t *testing.T) {
	for _, c := range []struct {
		name  string
		class string
		edit  func(*corev1.Service)
		want  string // of the advice
	}{
		{"another type", "", func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }, "set spec.type: LoadBalancer"},
		{"no class, if the controller requires one", "example.com/b", func(*corev1.Service) {}, "recreate the Service with spec.loadBalancerClass: example.com/b"},
		{"not processed by a controller", "", func(s *corev1.Service) { s.Annotations = nil }, "whether the API server refuses its writes"},
		{"an invalid request", "", func(s *corev1.Service) { s.Annotations[service.AnnotationAddresses] = "nonsense" }, "correct the Service: InvalidAddress"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := routed("Established")
			s.Class = c.class
			c.edit(&s.Services[0])
			e := Explain(s, &s.Services[0])
			if e.Verdict != VerdictFailed || len(e.Advice) == 0 || !strings.Contains(e.Advice[0], c.want) {
				t.Errorf("%s, advice %q, want %q", e.Verdict, e.Advice, c.want)
			}
		})
	}
}

func TestAnnouncementsAreFiltered(t *testing.T) {
	s := &Snapshot{AnnouncementSlices: []v1beta1.AnnouncementSlice{slice("n1", "1s 192.0.2.1 Owner L2", "1s 192.0.2.2 None")}}
	for want, f := range map[int]Filter{2: {}, 1: {Node: "n1"}, 0: {Service: "default/other"}} {
		if got := Announcements(s, f); len(got) != want {
			t.Errorf("%+v: %v", f, got)
		}
	}
	if got := Announcements(s, Filter{IP: netip.MustParseAddr("192.0.2.2")}); len(got) != 1 || got[0].Role != v1beta1.RoleNone {
		t.Errorf("by address: %v", got)
	}
}

func TestStatusReportsPrefixLimit(t *testing.T) {
	s := healthy()
	s.Speakers[1].Status.Conditions = append(s.Speakers[1].Status.Conditions, metav1.Condition{Type: v1beta1.SpeakerPrefixLimitNear, Status: metav1.ConditionTrue, Message: "BGPPeers: tor"})
	found := slices.DeleteFunc(StatusOf(s).Findings, func(f Finding) bool { return f.Reason != "PrefixLimitNear" })
	if len(found) != 1 || found[0].Object != "Speaker/n2" || found[0].Severity != SeverityWarning || found[0].Message != "BGPPeers: tor" || found[0].Remedy == "" {
		t.Errorf("got %+v", found)
	}
}

func TestStatusReportsBFDSessionsThatAreDown(t *testing.T) {
	for bfd, want := range map[string]int{"": 0, "Up": 0, "Down": 1, "Init": 1} {
		s := routed("Established")
		s.Speakers[0].Status.Sessions[0].BFD = bfd
		found := slices.DeleteFunc(StatusOf(s).Findings, func(f Finding) bool { return f.Reason != "BFDDown" })
		if len(found) != want {
			t.Errorf("BFD %q: %+v, want %d", bfd, found, want)
		}
	}
}

func TestOtherHeraldIsFoundByNamespace(t *testing.T) {
	s := &Snapshot{Namespace: "herald-system"}
	for namespace, want := range map[string]int{"herald-system": 0, "herald-lab": 1} {
		s.Workloads = []Workload{{Kind: "Deployment", Namespace: namespace, Images: []string{"localhost/herald-controller:dev"}}}
		got := otherLoadBalancers(s, nil)
		if len(got) != want {
			t.Errorf("in %s: %+v, want %d", namespace, got, want)
		}
	}
}

func TestLoadBalancerWithItsOwnClassIsNoRival(t *testing.T) {
	for class, want := range map[string]int{"": 1, "heraldlb.io/herald": 1, "example.com/lb": 0} {
		s := &Snapshot{Workloads: []Workload{{Images: []string{"metallb/controller"}, Class: class}}}
		if got := otherLoadBalancers(s, nil); len(got) != want {
			t.Errorf("with the class %q: %+v, want %d", class, got, want)
		}
	}
}

func TestStatusReportsInvalidDocuments(t *testing.T) {
	s := routed("Established")
	s.Namespace, s.ConfigMap = "herald-system", "herald-config"
	s.Documents = []metav1.Condition{{Type: "Accepted", Status: metav1.ConditionFalse, Reason: config.ReasonInvalidDocument, Message: "line 4"}}
	if !slices.ContainsFunc(StatusOf(s).Findings, func(f Finding) bool {
		return f.Object == "ConfigMap/herald-system/herald-config" && f.Reason == config.ReasonInvalidDocument && f.Message == "line 4"
	}) {
		t.Errorf("findings are %+v", StatusOf(s).Findings)
	}
	s.Documents[0].Status = metav1.ConditionTrue
	if slices.ContainsFunc(StatusOf(s).Findings, func(f Finding) bool { return strings.HasPrefix(f.Object, "ConfigMap/") }) {
		t.Error("valid documents are reported")
	}
}

func TestFullPoolOfOneAddressIsNoProblem(t *testing.T) {
	exhausted := []metav1.Condition{{Type: "Available", Status: metav1.ConditionFalse, Reason: "PoolExhausted"}}
	for _, c := range []struct {
		total   string
		waiting bool
		finding bool
	}{{"1", false, false}, {"1", true, true}, {"8", false, true}} {
		s := healthy()
		s.Resources.Pools = []*v1beta1.IPAddressPool{{ObjectMeta: metav1.ObjectMeta{Name: "ingress"}, Spec: v1beta1.IPAddressPoolSpec{Addresses: []string{"192.0.2.8/29"}},
			Status: v1beta1.IPAddressPoolStatus{Conditions: exhausted, IPv4: &v1beta1.AddressCounts{Total: c.total, Available: "0"}}}}
		if c.waiting {
			svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
			svc.Status.Conditions = []metav1.Condition{{Type: "heraldlb.io/Allocated", Status: metav1.ConditionFalse, Reason: "PoolExhausted"}}
			s.Services = append(s.Services, svc)
		}
		st := StatusOf(s)
		found := slices.ContainsFunc(st.Findings, func(f Finding) bool { return f.Object == "IPAddressPool/ingress" })
		warns := slices.ContainsFunc(st.Summary(), func(row []Cell) bool { return row[0].Text == "Pools" && row[1].Tone != Good })
		if found != c.finding || warns != c.finding {
			t.Errorf("full pool of %s addresses, waiting Service %t: finding %t, warning in the summary %t, want %t", c.total, c.waiting, found, warns, c.finding)
		}
	}
}
