package report

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/steering"
)

func limitedTo(name, memory string) corev1.Container {
	c := corev1.Container{Name: name}
	c.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)}
	return c
}

func TestDoctorWarnsBeforeAMemoryLimitIsReached(t *testing.T) {
	for _, c := range []struct {
		name            string
		services, nodes int
		routed          bool
		controller      string
		want            string
	}{
		{"the default limits hold 10,000 Services on 100 nodes", 10_000, 100, true, "256Mi", ""},
		{"with BGP, twice the nodes need more", 10_000, 200, true, "256Mi", "controller"},
		{"with ARP, they do not", 10_000, 200, false, "256Mi", ""},
		{"the limit was raised", 10_000, 200, true, "512Mi", ""},
		{"there is no limit", 10_000, 200, true, "0", ""},
		{"twice the Services need more on each node too", 20_000, 10, true, "512Mi", "speaker"},
		{"a small cluster with a small limit", 10, 3, true, "48Mi", ""},
	} {
		s := healthy()
		s.Services, s.Nodes = make([]corev1.Service, c.services), make([]corev1.Node, c.nodes)
		s.Deployment.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("controller", c.controller), limitedTo("proxy", "8Mi")}
		s.DaemonSet.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("speaker", "512Mi"), limitedTo("steering", "256Mi")}
		all := v1beta1.AnnouncementSlice{Announcements: make([]v1beta1.Announcement, c.services)}
		for node := 0; node == 0 || c.routed && node < c.nodes; node++ {
			s.AnnouncementSlices = append(s.AnnouncementSlices, all)
		}
		var named []string
		for _, f := range lowMemoryLimits(s, nil) {
			_, rest, _ := strings.Cut(f.Message, "container ")
			named = append(named, strings.Fields(rest)[0])
		}
		if got := strings.Join(named, " "); got != c.want {
			t.Errorf("%s: doctor names %q, want %q", c.name, got, c.want)
		}
	}
}

// spread returns 20 nodes and 300 Services like that of steered, each with pods on three other nodes.
func spread(words string) *Snapshot {
	s := steered(words)
	s.DaemonSet = &appsv1.DaemonSet{}
	for i := len(s.Nodes); i < 20; i++ {
		node, speaker := s.Nodes[0].DeepCopy(), s.Speakers[0].DeepCopy()
		node.Name = fmt.Sprint("n", i+1)
		speaker.Name = node.Name
		s.Nodes, s.Speakers = append(s.Nodes, *node), append(s.Speakers, *speaker)
	}
	s.Resources.Pools[0].Spec.Addresses = []string{"192.0.2.0/23"}
	first, pods, random := s.Services[0], s.EndpointSlices[0], rand.New(rand.NewPCG(1, 2))
	for i := 2; i <= 300; i++ {
		svc, slice := first.DeepCopy(), pods.DeepCopy()
		svc.Name, svc.Status.LoadBalancer.Ingress[0].IP = fmt.Sprint("s", i), fmt.Sprintf("192.0.%d.%d", 2+i/250, 1+i%250)
		svc.Annotations[service.AnnotationAllocated] = svc.Status.LoadBalancer.Ingress[0].IP
		slice.Labels[discoveryv1.LabelServiceName], slice.Endpoints = svc.Name, nil
		for _, node := range random.Perm(len(s.Nodes))[:3] {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{NodeName: &s.Nodes[node].Name})
		}
		s.Services, s.EndpointSlices = append(s.Services, *svc), append(s.EndpointSlices, *slice)
	}
	return s
}

func TestDoctorWarnsBeforeBucketsOutgrowTheSteeringContainer(t *testing.T) {
	for words, want := range map[string]string{
		"TCP AllNodes":          "",
		"TCP affinity":          "",
		"TCP affinity AllNodes": "above all in namespace default",
	} {
		s := spread(words)
		s.DaemonSet.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("steering", "192Mi")}
		found := lowMemoryLimits(s, nil)
		if (len(found) > 0) != (want != "") || want != "" && !strings.HasSuffix(found[0].Message, want) {
			t.Errorf("%s: doctor finds %+v with %+v, want %q", words, found, s.size(), want)
		}
	}
	s := spread("TCP affinity AllNodes")
	s.DaemonSet.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("steering", "192Mi")}
	steered := s.size().Buckets
	for i := range s.Speakers {
		s.Speakers[i].Status.Features.Steering.State = v1beta1.FeatureOff
	}
	if buckets := s.size().Buckets; buckets != steered {
		t.Errorf("containers that do not run need %d buckets, want %d", buckets, steered)
	}
	s.Speakers = s.Speakers[:3]
	if buckets := s.size().Buckets; buckets == 0 || buckets > 7*steering.Buckets {
		t.Errorf("speakers on three nodes have %d buckets", buckets)
	}
	s = spread("TCP BGP")
	s.DaemonSet.Spec.Template.Spec.Containers = []corev1.Container{limitedTo("steering", "192Mi")}
	everywhere := s.size().Searches
	for i := range s.Services {
		s.Services[i].Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	if local := s.size().Searches; everywhere != 0 || local < 200 || local > 300 {
		t.Errorf("the Services have %d searches with policy Cluster, and %d with Local", everywhere, local)
	}
}

func TestDoctorNamesTheNodeThatExceedsItsShare(t *testing.T) {
	s, full := healthy(), make([]v1beta1.Announcement, v1beta1.MaxAnnouncements)
	for node, slices := range map[string]int{"n1": 500, "n2": 200} {
		for range slices {
			s.AnnouncementSlices = append(s.AnnouncementSlices, v1beta1.AnnouncementSlice{NodeName: node, Announcements: full})
		}
	}
	found := checkOf(s, problem.CheckSpeakers).Findings
	if len(found) != 1 || found[0].Object != "Node/n1" || !strings.HasSuffix(found[0].Remedy, "nodeName=n1") {
		t.Errorf("doctor finds %+v", found)
	}
}
