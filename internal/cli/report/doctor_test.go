package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube/leader"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// healthy returns a cluster of two nodes without problems.
func healthy() *Snapshot {
	s := &Snapshot{Namespace: "herald-system", ServerVersion: "v1.32.0+k3s1"}
	for _, name := range []string{"n1", "n2"} {
		s.Nodes = append(s.Nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
		s.Speakers = append(s.Speakers, v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: v1beta1.SpeakerStatus{Version: "v1", Conditions: []metav1.Condition{
			{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue}, {Type: v1beta1.SpeakerServicePathHealthy, Status: metav1.ConditionTrue},
		}}})
		s.Pods = append(s.Pods, corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}})
	}
	one := int32(1)
	s.Deployment = &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Replicas: &one}, Status: appsv1.DeploymentStatus{ReadyReplicas: 1}}
	s.DaemonSet = &appsv1.DaemonSet{}
	s.Lease = leaseOf(leader.Holder{Host: "controller", Version: "v1"}.NewIdentity())
	return s
}

func leaseOf(identity string) *coordinationv1.Lease {
	return &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &identity, RenewTime: &metav1.MicroTime{}}}
}

// checkOf returns the result of one check.
func checkOf(s *Snapshot, check problem.Check) Check {
	all := Diagnose(s)
	return all[slices.IndexFunc(all, func(c Check) bool { return c.ID == check.ID })]
}

func TestDoctorComparesTheVersionsThatProgramsReport(t *testing.T) {
	for _, c := range []struct{ name, identity, want string }{
		{"the controller has the speakers' version", leader.Holder{Host: "controller", Version: "v1"}.NewIdentity(), VerdictOK},
		{"it has another one", leader.Holder{Host: "controller", Version: "v1_rc1"}.NewIdentity(), VerdictWarning},
		{"it reports none", "controller_KJHGF", VerdictUnknown},
		{"none leads", "", VerdictUnknown},
	} {
		s := healthy()
		s.Lease = leaseOf(c.identity)
		s.Deployment.Spec.Template.Spec.Containers = []corev1.Container{{Image: "localhost/herald-controller:dev"}}
		s.DaemonSet.Spec.Template.Spec.Containers = []corev1.Container{{Image: "localhost/herald-speaker:dev"}}
		if got := checkOf(s, problem.CheckVersions); got.Verdict != c.want {
			t.Errorf("%s: the verdict is %s, want %s", c.name, got.Verdict, c.want)
		}
	}
}

func TestDoctorNamesPodsWhoseProgramIsOlderThanTheirManifest(t *testing.T) {
	for _, c := range []struct {
		name, manifest string
		program        int
		starting       bool
		want           string
	}{
		{name: "they belong together", manifest: "2", program: 2},
		{name: "the programs are newer", manifest: "2", program: 10},
		{name: "both have no revision"},
		{name: "the programs are older", manifest: "10", program: 2, want: "controller speaker"},
		{name: "they report no revision", manifest: "1", want: "controller speaker"},
		{name: "the report is that of the speaker's predecessor", manifest: "1", starting: true, want: "controller"},
	} {
		s := healthy()
		s.Speakers[0].Status.ManifestRevision = int32(c.program)
		s.Lease = leaseOf(leader.Holder{Host: "controller", Version: "v1", ManifestRevision: c.program}.NewIdentity())
		for i, name := range []string{"controller", "speaker"} {
			pod := &s.Pods[i]
			pod.Name, pod.Labels = name, map[string]string{labelRevision: c.manifest}
			pod.Spec = corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: name}}}
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: name}}
			if !c.starting {
				pod.Status.ContainerStatuses[0].State.Running = &corev1.ContainerStateRunning{}
			}
		}
		var named []string
		for _, f := range checkOf(s, problem.CheckVersions).Findings {
			named = append(named, f.object.name)
		}
		if got := strings.Join(named, " "); got != c.want {
			t.Errorf("%s: doctor names %q, want %q", c.name, got, c.want)
		}
	}
}

func TestDoctorIgnoresCloudControllersThatServeNoServices(t *testing.T) {
	for _, c := range []struct{ cloud, controllers, want string }{
		{"openstack", "", VerdictWarning},
		{"openstack", "*,-route", VerdictWarning},
		{"openstack", "cloud-node,service", VerdictWarning},
		{"openstack", "*,-service-lb-controller", VerdictOK},
		{"openstack", "cloud-node,cloud-node-lifecycle", VerdictOK},
		{"proxmox", "", VerdictOK},
	} {
		s := healthy()
		s.Workloads = []Workload{{Images: []string{c.cloud + "-cloud-controller-manager:v1"}, Controllers: c.controllers}}
		if got := checkOf(s, problem.CheckOthers).Verdict; got != c.want {
			t.Errorf("%+v: the verdict is %s", c, got)
		}
	}
}

func TestDoctorAsksForNoLogsOfAContainerThatNeverRan(t *testing.T) {
	waiting := func(reason, message string) corev1.ContainerStatus {
		return corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}
	}
	s := healthy()
	s.Pods[0].Status = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
		waiting("ImagePullBackOff", "401 Unauthorized"), waiting("ContainerCreating", ""),
	}}
	found := checkOf(s, problem.CheckPods).Findings
	if len(found) != 1 || !strings.Contains(found[0].Message, "401 Unauthorized") || !strings.Contains(found[0].Remedy, "imagePullSecrets") {
		t.Errorf("the findings are %+v, want the kubelet's message and a remedy for it", found)
	}
}

func TestDoctorAndStatusFindProblems(t *testing.T) {
	set := func(s *Snapshot, node int, condition string, status metav1.ConditionStatus) {
		all := slices.DeleteFunc(s.Speakers[node].Status.Conditions, func(c metav1.Condition) bool { return c.Type == condition })
		s.Speakers[node].Status.Conditions = append(all, metav1.Condition{Type: condition, Status: status, Message: "a message"})
	}
	cases := []struct {
		check, reason string
		wrong         func(s *Snapshot)
	}{
		{"Kubernetes is new enough", "UnsupportedKubernetes", func(s *Snapshot) { s.ServerVersion = "v1.31.9" }},
		{"CustomResourceDefinitions are installed", "NotInstalled", func(s *Snapshot) { s.Unread = []Unread{{What: InputSpeakers, NoKind: true}} }},
		{"Herald has the permissions that it needs", "NotAllowed", func(s *Snapshot) {
			s.Rights = []Right{{Account: "herald-speaker", Verb: "list", Resource: "services", Reviewed: true}}
		}},
		{"controllers are ready, and one is leading", "NoControllerReady", func(s *Snapshot) { s.Deployment.Status.ReadyReplicas = 0 }},
		{"Herald's pods are running", "PodNotReady", func(s *Snapshot) { s.Pods[0].Status.Conditions = nil }},
		{"all programs have the same version", "VersionSkew", func(s *Snapshot) { s.Speakers[0].Status.Version = "v2" }},
		{"speakers reach each other and are ready", "MembersMissing", func(s *Snapshot) {
			for i := range s.Speakers { // neither reaches the other
				s.Speakers[i].Status.Gossip.Missing = []string{s.Speakers[1-i].Name}
			}
		}},
		{"speakers reach each other and are ready", "SpeakerUnseen", func(s *Snapshot) { s.Speakers[0].Status.Gossip.Missing = []string{"n2"} }},
		{"speakers reach each other and are ready", "SpeakerNotReady", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerReady, metav1.ConditionFalse) }},
		{"speakers reach each other and are ready", "UDPBlocked", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerUDPBlocked, metav1.ConditionTrue) }},
		{"speakers reach each other and are ready", "DetectionTooFast", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerDetectionTooFast, metav1.ConditionTrue) }},
		{"speakers reach each other and are ready", "GossipTruncated", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerGossipTruncated, metav1.ConditionTrue) }},
		{"speakers reach each other and are ready", "LinkSilent", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerLinkSilent, metav1.ConditionTrue) }},
		{"speakers reach each other and are ready", "SpeakerAbsent", func(s *Snapshot) { s.Speakers = s.Speakers[:1] }},
		{"kube-proxy (or its replacement) is healthy", "ServicePathDown", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerServicePathHealthy, metav1.ConditionFalse) }},
		{"kube-proxy (or its replacement) is healthy", "ServicePathSilent", func(s *Snapshot) {
			set(s, 1, v1beta1.SpeakerServicePathHealthy, metav1.ConditionUnknown)
			s.Speakers[1].Status.Conditions[1].Reason = v1beta1.ReasonNoAnswer
		}},
		{"kernels accept clients' packets (rp_filter)", "ReversePathFiltered", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerReversePathFiltered, metav1.ConditionTrue) }},
		{"kernels accept clients' packets (rp_filter)", "ConntrackFull", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerConntrackFull, metav1.ConditionTrue) }},
		{"replies reach distant clients", "NoReturnRoute", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerNoReturnRoute, metav1.ConditionTrue) }},
		{"kernels do not answer for Services' addresses (strict ARP)", "KernelAnswers", func(s *Snapshot) {
			s.Speakers[0].Status.KernelAddresses = []v1beta1.KernelAddress{{Address: "192.0.2.1", Bound: "kube-ipvs0", Interface: "eth0"}}
		}},
		{"no other host uses the addresses", "AddressConflict", func(s *Snapshot) {
			s.Speakers[0].Status.Conflicts = []v1beta1.AddressConflict{{Address: "192.0.2.1", MAC: "02:00:00:00:00:01", Interface: "eth0"}}
		}},
		{"no other load balancer serves the same Services", "OtherLoadBalancer", func(s *Snapshot) {
			s.Workloads = []Workload{{Kind: "Deployment", Namespace: "purelb", Name: "allocator", Images: []string{"registry/purelb/allocator:v1"}}}
		}},
		{"no other load balancer serves the same Services", "OtherLoadBalancer", func(s *Snapshot) { s.Assigners = assigners("", "", ciliumPool) }},
		{"no other load balancer serves the same Services", "OtherLoadBalancer", func(s *Snapshot) { s.Assigners = assigners("lbipam", "AllServices", calicoPool) }},
		{"no other load balancer serves the same Services", "OtherLoadBalancer", func(s *Snapshot) {
			s.Nodes[0].Annotations = map[string]string{"k3s.io/node-args": `["server","--disable","traefik","--servicelb-namespace","lb"]`}
		}},
		{"no other load balancer serves the same Services", "AddressOfAnother", func(s *Snapshot) {
			svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
			svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
			s.Services = []corev1.Service{svc}
		}},
		{"at least one node may announce", "EveryNodeExcluded", func(s *Snapshot) {
			for i := range s.Nodes {
				s.Nodes[i].Labels = map[string]string{corev1.LabelNodeExcludeBalancers: ""}
			}
		}},
		{"the configuration is accepted", "InvalidAddresses", func(s *Snapshot) {
			s.Resources.Pools = []*v1beta1.IPAddressPool{{ObjectMeta: metav1.ObjectMeta{Name: "lan"}, Spec: v1beta1.IPAddressPoolSpec{Addresses: []string{"nonsense"}}}}
		}},
		{"the configuration is accepted", "InvalidDocument", func(s *Snapshot) {
			s.FromConfigMap, s.ConfigMap = true, "herald-config"
			s.Documents = []metav1.Condition{{Type: "Accepted", Status: metav1.ConditionFalse, Reason: "InvalidDocument", Message: "line 3"}}
		}},
		{"pods use the addresses of Services as configured", "SomePodsDoNot", func(s *Snapshot) {
			svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
			svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionEgress, Status: metav1.ConditionFalse, Reason: service.ReasonEgressIncomplete, Message: "a message"}}
			s.Services = []corev1.Service{svc}
		}},
		{"pods use the addresses of Services as configured", "EgressPortsFull", func(s *Snapshot) { set(s, 1, v1beta1.SpeakerEgressPortsFull, metav1.ConditionTrue) }},
		{"Herald does not only observe", "Observing", func(s *Snapshot) { s.Speakers[0].Status.Observing = true }},
		{"BGP sessions are established", "SessionNotEstablished", func(s *Snapshot) {
			s.Speakers[0].Status.Sessions = []v1beta1.BGPSession{{Peer: "tor", State: "Idle"}}
		}},
		{"pools have addresses for new Services", "AddressUsed", func(s *Snapshot) {
			s.Resources.Pools = []*v1beta1.IPAddressPool{poolOf("lan", "192.0.2.0/28")}
			s.Resources.Pools[0].Status.UsedByHosts = []string{"192.0.2.14"}
		}},
		{"Services have the addresses that they request", "NotConsidered", func(s *Snapshot) {
			s.Services = []corev1.Service{loadBalancer("web")}
		}},
		{"addresses are announced, and other nodes reach them", "NotAnnounced", func(s *Snapshot) {
			s.Services = deadNode().Services
		}},
	}
	s := healthy()
	found := map[string]bool{}
	for _, c := range Diagnose(s) {
		if c.Verdict != VerdictOK || len(c.Findings) > 0 {
			t.Errorf("healthy cluster: %+v", c)
		}
		found[c.Name] = false
	}
	for _, tc := range cases {
		t.Run(tc.reason, func(t *testing.T) {
			s := healthy()
			tc.wrong(s)
			for _, c := range Diagnose(s) {
				if c.Name != tc.check {
					continue
				}
				found[c.Name] = true
				i := slices.IndexFunc(c.Findings, func(f Finding) bool { return f.Reason == tc.reason })
				if i < 0 || c.Verdict != VerdictFailed && c.Verdict != VerdictWarning {
					t.Fatalf("got %+v", c)
				}
				// The messages about configuration objects contain the remedy.
				f := c.Findings[i]
				if f.Object == "" || f.Message == "" || f.Remedy == "" && tc.reason != "InvalidAddresses" {
					t.Errorf("incomplete finding: %+v", f)
				}
				inStatus := slices.Contains(StatusOf(s).Findings, f)
				if onlyDoctor := slices.Contains([]string{"KubernetesVersion", "Permissions", "Pods", "Versions", "OtherLoadBalancers", "EligibleNodes"}, c.ID); inStatus == onlyDoctor {
					t.Errorf("heraldctl status has the finding %+v: %t", f, inStatus)
				}
			}
		})
	}
	for name, tested := range found {
		if !tested {
			t.Errorf("no test case for %q", name)
		}
	}
}

func TestDoctorHasAFailedCheckIfAServiceIsUnreachable(t *testing.T) {
	s := routed("Idle", "Idle")
	if st := StatusOf(s); st.Services.Unreachable != 1 || !st.NeedsAttention() {
		t.Fatalf("the verdict is %q", st.Verdict.Text)
	}
	if !slices.ContainsFunc(Diagnose(s), func(c Check) bool { return c.Verdict == VerdictFailed && c.NeedsAttention() }) {
		t.Error("no check of doctor fails")
	}
}

// A problem that a node measures needs no code in this package.
func TestEachProblemOfANodeIsShownWithItsRemedy(t *testing.T) {
	for _, p := range problem.All() {
		if p.Condition != (problem.Condition{Kind: problem.KindSpeaker, Type: p.ID}) {
			continue
		}
		s := reached()
		s.Speakers[0].Status.Conditions = append(s.Speakers[0].Status.Conditions, p.Report("a message").Condition())
		shown := func(f Finding) bool { return f.Reason == p.ID && f.Object == "Speaker/n1" && f.Remedy == p.Remedy }
		checks, st := Diagnose(s), StatusOf(s)
		c := checks[slices.IndexFunc(checks, func(c Check) bool { return c.ID == p.Check.ID })]
		isNote := p.Severity == problem.Note
		if !slices.ContainsFunc(c.Findings, shown) || c.NeedsAttention() == isNote {
			t.Errorf("%s: doctor has %+v", p.ID, c)
		}
		if slices.ContainsFunc(st.Findings, shown) == isNote {
			t.Errorf("%s: status has %+v", p.ID, st.Findings)
		}
		affects := p.Affects == problem.Announced
		if (st.Verdict.Tone != Good) != (affects && p.Severity == problem.Error) {
			t.Errorf("%s: the verdict is %q", p.ID, st.Verdict.Text)
		}
		if e := Explain(s, &s.Services[0]); strings.Contains(fmt.Sprint(e), p.Remedy) != affects {
			t.Errorf("%s: explain has %+v", p.ID, e)
		}
	}
}

func TestDoctorReportsUnmeasuredHealthAsUnknown(t *testing.T) {
	for _, c := range []struct {
		name, check, want string
		change            func(*Snapshot)
	}{
		{"a service proxy without a health check", "ServicePath", "no health check of a service proxy answers on node n2", func(s *Snapshot) {
			s.Speakers[1].Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue}, {Type: v1beta1.SpeakerServicePathHealthy, Status: metav1.ConditionUnknown}}
		}},
		{"a Service that no node has tried", "Reachability", "no node has checked all addresses of 1 Service", func(s *Snapshot) {
			s.Services = deadNode().Services
			s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n1", "0s 192.0.2.1 Owner L2")}
		}},
		{"no speakers", "StrictARP", "there are no speakers that could report it", func(s *Snapshot) { s.Speakers, s.Nodes = nil, nil }},
	} {
		s := healthy()
		c.change(s)
		for _, check := range Diagnose(s) {
			if check.ID == c.check && (check.Verdict != VerdictUnknown || check.Why != c.want) {
				t.Errorf("%s: %s is %s, %q, want %q", c.name, c.check, check.Verdict, check.Why, c.want)
			}
		}
	}
}

// Scripts select checks by their ID, and older scripts by their name.
func TestChecksKeepTheirNames(t *testing.T) {
	s := healthy()
	var got [][2]string
	for _, c := range Diagnose(s) {
		got = append(got, [2]string{c.ID, c.Name})
	}
	want := [][2]string{
		{"KubernetesVersion", "Kubernetes is new enough"},
		{"CustomResourceDefinitions", "CustomResourceDefinitions are installed"},
		{"Permissions", "Herald has the permissions that it needs"},
		{"Controllers", "controllers are ready, and one is leading"},
		{"Pods", "Herald's pods are running"},
		{"Versions", "all programs have the same version"},
		{"Speakers", "speakers reach each other and are ready"},
		{"ServicePath", "kube-proxy (or its replacement) is healthy"},
		{"PacketsAccepted", "kernels accept clients' packets (rp_filter)"},
		{"ReturnRoutes", "replies reach distant clients"},
		{"StrictARP", "kernels do not answer for Services' addresses (strict ARP)"},
		{"AddressConflicts", "no other host uses the addresses"},
		{"OtherLoadBalancers", "no other load balancer serves the same Services"},
		{"EligibleNodes", "at least one node may announce"},
		{"Configuration", "the configuration is accepted"},
		{"Egress", "pods use the addresses of Services as configured"},
		{"Active", "Herald does not only observe"},
		{"Sessions", "BGP sessions are established"},
		{"Pools", "pools have addresses for new Services"},
		{"Requests", "Services have the addresses that they request"},
		{"Reachability", "addresses are announced, and other nodes reach them"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("checks are %v, want %v", got, want)
	}
}

const (
	ciliumPool = `{"apiVersion": "cilium.io/v2", "kind": "CiliumLoadBalancerIPPool", "metadata": {"name": "blue"}, "spec": {}}`
	calicoPool = `{"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "lb"}, "spec": {"allowedUses": ["LoadBalancer"]}}`
)

// assigners returns pools, and the settings of Cilium and Calico.
func assigners(cilium, calico string, pools ...string) (out []unstructured.Unstructured) {
	settings := []string{
		fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "data": {"default-lb-service-ipam": %q}}`, cilium),
		fmt.Sprintf(`{"apiVersion": "crd.projectcalico.org/v1", "kind": "KubeControllersConfiguration", "spec": {"controllers": {"loadBalancer": {"assignIPs": %q}}}}`, calico),
	}
	for _, text := range append(pools, settings...) {
		var o unstructured.Unstructured
		if err := o.UnmarshalJSON([]byte(text)); err != nil {
			panic(err)
		}
		out = append(out, o)
	}
	return out
}

func TestPluginsThatAssignNoAddressesAreNoProblem(t *testing.T) {
	s := healthy()
	pods := strings.Replace(calicoPool, "LoadBalancer", "Workload", 1)
	s.Assigners = append(assigners("none", "RequestedServicesOnly", ciliumPool, calicoPool), assigners("none", "AllServices", pods)[0])
	s.Nodes[0].Annotations = map[string]string{"k3s.io/node-args": `["server","--disable","servicelb"]`}
	s.Nodes[1].Annotations = map[string]string{"k3s.io/node-args": `["agent"]`}
	if found := assigningPlugins(s, nil); len(found) > 0 {
		t.Errorf("found %+v", found)
	}
}
