package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube"
)

// errNoReports is the error for status objects of speakers if the configuration is a ConfigMap.
var errNoReports = errors.New("speakers write no status objects when the configuration is a ConfigMap, because Herald's CRDs may not be installed: " +
	"use events (heraldctl events) and metrics instead")

// The API groups of listParts.
func core(c *apiClient) rest.Interface      { return c.Core }
func discovery(c *apiClient) rest.Interface { return c.Discovery }
func eventsAPI(c *apiClient) rest.Interface { return c.Events }
func herald(c *apiClient) rest.Interface    { return c.Herald }

const ofTypeLoadBalancer = "=" + string(corev1.ServiceTypeLoadBalancer)

// configObjects are the parts of the configuration if it consists of API objects.
var configObjects = []part{
	listPart("IPAddressPools", herald, kube.ResourceIPAddressPools, "", func(s *report.Snapshot, all []v1beta1.IPAddressPool) {
		s.Resources.Pools = report.Pointers(all)
	}),
	listPart("L2Advertisements", herald, kube.ResourceL2Advertisements, "", func(s *report.Snapshot, all []v1beta1.L2Advertisement) {
		s.Resources.L2Advertisements = report.Pointers(all)
	}),
	listPart("BGPAdvertisements", herald, kube.ResourceBGPAdvertisements, "", func(s *report.Snapshot, all []v1beta1.BGPAdvertisement) {
		s.Resources.BGPAdvertisements = report.Pointers(all)
	}),
	listPart("BGPPeers", herald, kube.ResourceBGPPeers, "", func(s *report.Snapshot, all []v1beta1.BGPPeer) {
		s.Resources.BGPPeers = report.Pointers(all)
	}),
	listPart("BFDProfiles", herald, kube.ResourceBFDProfiles, "", func(s *report.Snapshot, all []v1beta1.BFDProfile) {
		s.Resources.BFDProfiles = report.Pointers(all)
	}),
	listPart("Communities", herald, kube.ResourceCommunities, "", func(s *report.Snapshot, all []v1beta1.Community) {
		s.Resources.Communities = report.Pointers(all)
	}),
}

// The parts of a cluster.
var (
	configuration = part{report.InputConfiguration, func(ctx context.Context, r *reader) error {
		if r.out.FromConfigMap {
			return r.documents(ctx)
		}
		r.out.Source = "objects of group " + v1beta1.GroupVersion.Group
		for _, p := range configObjects {
			if err := p.read(ctx, r); err != nil {
				r.out.Resources = config.Resources{} // an incomplete configuration would have other problems
				return err
			}
		}
		return nil
	}, func(f *follower, c *apiClient) bool {
		return !slices.ContainsFunc(configObjects, func(p part) bool { return !p.watch(f, c) })
	}}
	speakers = listPart(report.InputSpeakers, herald, "speakers", "", func(s *report.Snapshot, all []v1beta1.Speaker) { s.Speakers = all })
	// speakerStates are the Speakers, or the speakers' pods if there are none.
	speakerStates = part{speakers.name, func(ctx context.Context, r *reader) error {
		if r.out.FromConfigMap {
			return pods.read(ctx, r)
		}
		return speakers.read(ctx, r)
	}, speakers.watch}
	// speakerProbes are the pods, which show whether speakers hang. If they cannot be read, the Speakers decide alone.
	speakerProbes = part{name: pods.name, read: func(ctx context.Context, r *reader) error {
		if !r.out.FromConfigMap { // otherwise, speakerStates reads them
			_ = pods.read(ctx, r)
		}
		return nil
	}}
	announcementSlices = listPart(report.InputAnnouncements, herald, "announcementslices", "", func(s *report.Snapshot, all []v1beta1.AnnouncementSlice) {
		s.AnnouncementSlices = all
	})
	services = listPart(report.InputServices, core, "services", "spec.type"+ofTypeLoadBalancer, func(s *report.Snapshot, all []corev1.Service) {
		s.Services = all
	})
	// externalIPs are the Services of other types with spec.externalIPs.
	externalIPs = listPart("Services of other types", core, "services", "spec.type!"+ofTypeLoadBalancer, func(s *report.Snapshot, all []corev1.Service) {
		s.ExternalIPs = slices.DeleteFunc(all, func(svc corev1.Service) bool { return len(svc.Spec.ExternalIPs) == 0 })
	})
	endpointSlices = listPart(report.InputEndpointSlices, discovery, "endpointslices", "", func(s *report.Snapshot, all []discoveryv1.EndpointSlice) {
		s.EndpointSlices = all
	})
	nodes      = listPart(report.InputNodes, core, "nodes", "", func(s *report.Snapshot, all []corev1.Node) { s.Nodes = all })
	namespaces = listPart("Namespaces", core, "namespaces", "", func(s *report.Snapshot, all []corev1.Namespace) { s.Namespaces = all })
	events     = listPart("Events", eventsAPI, "events", "", func(s *report.Snapshot, all []eventsv1.Event) { s.Events = all })

	// nodeAddresses are the Services, and the Nodes if one of them has addresses of nodes. Without the permissions, these
	// addresses are omitted.
	nodeAddresses = part{name: services.name, read: func(ctx context.Context, r *reader) error {
		if services.read(ctx, r) == nil && report.UsesNodes(r.out) {
			_ = nodes.read(ctx, r)
		}
		return nil
	}}
	apiServers = part{name: "the API server's certificate", read: func(ctx context.Context, r *reader) (err error) {
		r.out.APIServers, err = r.APIServerAddresses(ctx)
		return err
	}}
	pods = part{name: report.InputPods, read: func(ctx context.Context, r *reader) error {
		var l corev1.PodList
		err := r.Core.Get().Namespace(r.herald).Resource("pods").Param("labelSelector", report.PodSelector).Do(ctx).Into(&l)
		r.out.Pods = l.Items
		return err
	}}
	daemonSet = part{name: report.InputDaemonSet, read: func(ctx context.Context, r *reader) (err error) {
		r.out.DaemonSet, err = readObject[appsv1.DaemonSet](ctx, r.Apps, r.herald, "daemonsets", speakerName)
		return err
	}}
	lease = part{name: report.InputLease, read: func(ctx context.Context, r *reader) (err error) {
		r.out.Lease, err = readObject[coordinationv1.Lease](ctx, r.Coordination, r.herald, "leases", controllerName)
		return err
	}}
	serverVersion = part{name: report.InputServerVersion, read: func(ctx context.Context, r *reader) error {
		text, err := r.Core.Get().AbsPath("/version").Do(ctx).Raw()
		if err != nil {
			return err
		}
		var v version.Info
		if err := json.Unmarshal(text, &v); err != nil {
			return fmt.Errorf("the API server's answer is not a version: %w", err)
		}
		r.out.ServerVersion = v.GitVersion
		return nil
	}}
	workloads = part{name: report.InputWorkloads, read: func(ctx context.Context, r *reader) error {
		add := func(kind string, m metav1.ObjectMeta, p corev1.PodSpec) {
			w := report.Workload{Kind: kind, Namespace: m.Namespace, Name: m.Name}
			w.Class, w.Controllers = report.Setting(p, "lb-class", ""), report.Setting(p, "controllers", "")
			for _, container := range p.Containers {
				w.Images = append(w.Images, container.Image)
			}
			r.out.Workloads = append(r.out.Workloads, w)
		}
		deployments, err := list[appsv1.Deployment](ctx, r.Apps, "deployments", "")
		if err != nil {
			return err
		}
		daemonSets, err := list[appsv1.DaemonSet](ctx, r.Apps, "daemonsets", "")
		for _, d := range deployments {
			add("Deployment", d.ObjectMeta, d.Spec.Template.Spec)
		}
		for _, d := range daemonSets {
			add("DaemonSet", d.ObjectMeta, d.Spec.Template.Spec)
		}
		return err
	}}
)

// assignerObjects are the objects of network plugins that decide whether these assign addresses to Services, by API group. Paths without
// a slash at the start are relative to the group's version.
var assignerObjects = map[string][]string{
	"cilium.io":             {"ciliumloadbalancerippools", "/api/v1/namespaces/kube-system/configmaps/cilium-config"},
	"crd.projectcalico.org": {"ippools", "kubecontrollersconfigurations/default"},
}

// assigners reads these objects if the API server serves the group.
var assigners = part{name: report.InputAssigners, read: func(ctx context.Context, r *reader) error {
	text, err := r.Core.Get().SetHeader("Accept", runtime.ContentTypeJSON).AbsPath("/apis").Do(ctx).Raw() // the client prefers protobuf
	if err != nil {
		return err
	}
	var served metav1.APIGroupList
	if err := json.Unmarshal(text, &served); err != nil {
		return fmt.Errorf("the API server's answer is not a list of groups: %w", err)
	}
	for _, group := range served.Groups {
		for _, path := range assignerObjects[group.Name] {
			if !strings.HasPrefix(path, "/") {
				path = "/apis/" + group.PreferredVersion.GroupVersion + "/" + path
			}
			text, err := r.Core.Get().SetHeader("Accept", runtime.ContentTypeJSON).AbsPath(path).Do(ctx).Raw()
			if apierrors.IsNotFound(err) {
				continue // another version of the plugin
			}
			if err != nil {
				return err
			}
			obj, err := runtime.Decode(unstructured.UnstructuredJSONScheme, text)
			if err != nil {
				return fmt.Errorf("read %s: %w", path, err)
			}
			if all, ok := obj.(*unstructured.UnstructuredList); ok {
				r.out.Assigners = append(r.out.Assigners, all.Items...)
			} else {
				r.out.Assigners = append(r.out.Assigners, *obj.(*unstructured.Unstructured))
			}
		}
	}
	return nil
}}

// documents reads the configuration from the ConfigMaps with its newest version, the version in force, and their status.
func (r *reader) documents(ctx context.Context) error {
	accepted, err := readObject[corev1.ConfigMap](ctx, r.Core, r.herald, "configmaps", r.configMap+"-accepted")
	if err != nil {
		return err
	}
	resources, problems := config.Parse(accepted.Name, accepted.Data)
	if len(problems) > 0 {
		return fmt.Errorf("read the documents in force: %w", problems[0])
	}
	newest, err := readObject[corev1.ConfigMap](ctx, r.Core, r.herald, "configmaps", r.configMap)
	deleted := apierrors.IsNotFound(err)
	if err != nil && !deleted {
		return err
	}
	r.out.Source, r.out.ConfigMap = fmt.Sprintf("ConfigMap %s/%s", r.herald, r.configMap), r.configMap
	reported, err := readObject[corev1.ConfigMap](ctx, r.Core, r.herald, "configmaps", r.configMap+"-status")
	if err != nil {
		return err
	}
	var status struct {
		ConfigMap struct {
			Status v1beta1.ConfigurationStatus
		}
		Objects []struct {
			Kind, Name string
			Status     v1beta1.IPAddressPoolStatus
		}
	}
	if err := yaml.Unmarshal([]byte(reported.Data["status.yaml"]), &status); err != nil {
		return fmt.Errorf("read ConfigMap %s/%s: %w", r.herald, reported.Name, err)
	}
	r.out.Documents = status.ConfigMap.Status.Conditions
	if !deleted && !meta.IsStatusConditionFalse(r.out.Documents, config.ConditionAccepted) {
		if read, problems := config.Parse(newest.Name, newest.Data); len(problems) == 0 {
			inForce := resources
			resources = read // including rejected ones
			resources.InForce = &inForce
		}
	}
	r.out.Resources = resources
	for _, o := range status.Objects {
		of := v1beta1.ConfigurationStatus{Conditions: o.Status.Conditions}
		for _, p := range resources.Pools {
			if o.Kind == config.KindIPAddressPool && p.Name == o.Name {
				p.Status = o.Status
			}
		}
		for _, p := range resources.BGPPeers {
			if o.Kind == config.KindBGPPeer && p.Name == o.Name {
				p.Status = of
			}
		}
	}
	return nil
}
