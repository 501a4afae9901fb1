package report

import (
	"net/netip"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/controller"
)

// Snapshot contains the objects of a cluster at one time. A list is nil if it was not requested, or if it could not be
// read: Unread then contains the reason.
type Snapshot struct {
	Now       time.Time
	Cluster   string // name of the cluster in the kubeconfig; empty if it is unknown
	Namespace string // in which Herald is installed
	Class     string // the load balancer class that the controller serves, see service.Of

	Resources config.Resources
	Source    string // describes where Resources were read
	ConfigMap string // the name of the ConfigMap, if that is the Source
	// FromConfigMap means that Resources are documents of a ConfigMap. Herald's CRDs are then optional, and speakers do not report
	// their status. Documents are the conditions of the ConfigMap's newest version. Resources is the version in force.
	FromConfigMap bool
	Documents     []metav1.Condition

	Speakers           []v1beta1.Speaker
	AnnouncementSlices []v1beta1.AnnouncementSlice

	Services       []corev1.Service // of type LoadBalancer
	ExternalIPs    []corev1.Service // of other types, with spec.externalIPs
	EndpointSlices []discoveryv1.EndpointSlice
	Nodes          []corev1.Node
	Namespaces     []corev1.Namespace
	APIServers     []netip.Addr // addresses of the API servers
	Events         []eventsv1.Event

	// Herald's own workloads.
	Pods       []corev1.Pod
	Deployment *appsv1.Deployment
	DaemonSet  *appsv1.DaemonSet
	Lease      *coordinationv1.Lease // of the leading controller

	// Only heraldctl doctor reads these.
	ServerVersion string // of Kubernetes, such as v1.36.1
	Rights        []Right
	Workloads     []Workload // of the whole cluster
	// Assigners are pools of network plugins, and the plugins' settings: see assigningPlugins.
	Assigners []unstructured.Unstructured

	Unread []Unread

	settled func() settled // see Freeze; nil while the Snapshot can change
	only    string         // the namespace that In has selected; empty for all
}

type Workload struct {
	Kind, Namespace, Name string
	Images                []string
	Class                 string // its flag --lb-class, which Herald and MetalLB have
	Controllers           string // its flag --controllers, which cloud controller managers have
}

func (s *Snapshot) cluster() controller.Cluster {
	services := slices.Concat(s.Services, s.ExternalIPs)
	return controller.Cluster{
		Namespaces: s.Namespaces, Nodes: s.Nodes, APIServers: s.APIServers, Speakers: s.Speakers,
		Services: services, EndpointSlices: s.EndpointSlices,
	}
}

// Input is a part of a Snapshot. Its text is for people.
type Input string

// The inputs on which answers depend.
const (
	InputConfiguration  Input = "the configuration"
	InputSpeakers       Input = "Speakers"
	InputAnnouncements  Input = "AnnouncementSlices"
	InputServices       Input = "Services"
	InputEndpointSlices Input = "EndpointSlices"
	InputNodes          Input = "Nodes"
	InputPods           Input = "Herald's pods"
	InputDeployment     Input = "the controller's Deployment"
	InputDaemonSet      Input = "the speakers' DaemonSet"
	InputLease          Input = "the controllers' Lease"
	InputServerVersion  Input = "the API server's version"
	InputRights         Input = "the rights of Herald's programs"
	InputWorkloads      Input = "workloads of other load balancers"
	InputAssigners      Input = "pools of network plugins"
	// Everything cannot be read while the API server does not answer, or rejects the user.
	Everything Input = "the cluster"
)

// Unread is a part of a Snapshot that could not be read.
type Unread struct {
	What Input  `json:"what"`
	Why  string `json:"why"`
	// Since is when it was last read, if it ever was.
	Since time.Time `json:"since,omitzero"`
	// NoKind means that the API server does not serve its kind.
	NoKind bool `json:"noKind,omitempty"`
	// Optional means that the missing part does not need attention: this installation does not have it, or only administrators
	// can read it.
	Optional bool `json:"-"`
	// Cause is a short form of Why that parts with the same cause share.
	Cause string `json:"-"`
}

// Complete reports whether everything was read that is not optional.
func Complete(all []Unread) bool {
	return !slices.ContainsFunc(all, func(u Unread) bool { return !u.Optional })
}

// Together combines the parts that could not be read for the same reason. It omits missing kinds, which are findings.
func Together(all []Unread) (out []Unread) {
	all = slices.DeleteFunc(slices.Clone(all), func(u Unread) bool { return u.NoKind })
	whats := map[string][]Input{} // by cause
	for _, u := range all {
		if u.Cause != "" {
			whats[u.Cause] = append(whats[u.Cause], u.What)
		}
	}
	for _, u := range all {
		switch same := whats[u.Cause]; {
		case u.Cause == "":
			out = append(out, u)
		case same[0] == u.What:
			u.What = Input(list(same))
			out = append(out, u)
		}
	}
	return out
}

func (s *Snapshot) unread(what Input) bool { return isUnread(s.Unread, what) }

// NotFound is the Cause of an object that does not exist.
const NotFound = "not found"

// absent reports whether Herald is not installed: it has neither workloads nor reports.
func (s *Snapshot) absent() bool {
	missing := func(what Input) bool {
		return slices.ContainsFunc(s.Unread, func(u Unread) bool { return u.What == what && u.Cause == NotFound })
	}
	return len(s.Speakers) == 0 && missing(InputDeployment) && missing(InputDaemonSet)
}

func isUnread(all []Unread, what Input) bool {
	return slices.ContainsFunc(all, func(u Unread) bool { return u.What == what })
}

// unknown returns why a result that depends on these parts is unknown. It is empty if all of them were read.
func (s *Snapshot) unknown(parts []Input) string {
	i := slices.IndexFunc(parts, s.unread)
	if i < 0 {
		return ""
	}
	return "unknown, because the " + string(parts[i]) + " could not be read"
}

// condition returns the condition of a type, or an empty one.
func condition(all []metav1.Condition, name string) metav1.Condition {
	if c := meta.FindStatusCondition(all, name); c != nil {
		return *c
	}
	return metav1.Condition{}
}
