package report

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/leader"
	"heraldlb.io/herald/internal/problem"
)

// This file contains the rules about Herald's installation.

// Controllers is the state of the controllers, one of which leads.
type Controllers struct {
	Desired   int32     `json:"desired"`
	Ready     int32     `json:"ready"`
	Leader    string    `json:"leader,omitempty"`
	Version   string    `json:"version,omitempty"`   // that the leader reports
	Renewed   time.Time `json:"renewed"`             // when the leader last renewed its Lease
	Observing bool      `json:"observing,omitempty"` // they run with --observe

	manifestRevision int // that the leader reports
}

func controllers(s *Snapshot) Controllers {
	c := Controllers{Observing: s.Observes()}
	if d := s.Deployment; d != nil {
		c.Desired, c.Ready = 1, d.Status.ReadyReplicas
		if d.Spec.Replicas != nil {
			c.Desired = *d.Spec.Replicas
		}
	}
	if l := s.Lease; l != nil && l.Spec.HolderIdentity != nil && l.Spec.RenewTime != nil {
		holder := leader.ParseIdentity(*l.Spec.HolderIdentity)
		c.Leader, c.Version, c.manifestRevision = holder.Host, holder.Version, holder.ManifestRevision
		c.Renewed = l.Spec.RenewTime.Time
		if written := renewalWritten(l); !written.IsZero() && written.Sub(c.Renewed).Abs() > maxLeaseAge {
			c.Renewed = written // the leader's clock is wrong
		}
	}
	return c
}

// maxLeaseAge is the maximum age of a Lease whose holder is alive. It renews the Lease every two seconds.
const maxLeaseAge = 30 * time.Second

// renewalWritten returns when the API server last noted that a Lease was renewed, or the zero time. The Lease itself contains the time
// of the leader's clock.
func renewalWritten(l *coordinationv1.Lease) (last time.Time) {
	for _, m := range l.ManagedFields {
		if m.Time != nil && m.FieldsV1 != nil && bytes.Contains(m.FieldsV1.GetRawBytes(), []byte(`"f:renewTime"`)) && m.Time.After(last) {
			last = m.Time.Time
		}
	}
	return last
}

// The objects of Herald's installation.
func (s *Snapshot) deployment() object { return object{"Deployment", s.Namespace, "herald-controller"} }
func (s *Snapshot) daemonSet() object  { return object{"DaemonSet", s.Namespace, "herald-speaker"} }
func (s *Snapshot) lease() object      { return object{"Lease", s.Namespace, "herald-controller"} }

func controllerProblems(s *Snapshot, st *Status) (out []Finding) {
	c := st.Controllers
	switch {
	case s.Deployment == nil:
	case c.Ready == 0:
		out = append(out, found(problem.NoControllerReady, s.deployment(), problem.NoControllerReady.Meaning))
	case c.Ready < c.Desired:
		message := fmt.Sprintf("%d of %d controllers are ready", c.Ready, c.Desired)
		out = append(out, found(problem.ControllerNotReady, s.deployment(), message))
	}
	if c.Renewed.IsZero() {
		return out
	}
	if clock := s.Lease.Spec.RenewTime.Time; !clock.Equal(c.Renewed) {
		how := Age(c.Renewed, clock) + " behind"
		if clock.After(c.Renewed) {
			how = Age(clock, c.Renewed) + " ahead of"
		}
		const format = "the clock of controller %s is %s the API server's: " +
			"times and ages are displayed wrongly; nothing else is affected"
		out = append(out, found(problem.ClockSkew, s.lease(), fmt.Sprintf(format, c.Leader, how)))
	}
	if s.Now.Sub(c.Renewed) > maxLeaseAge {
		out = append(out, found(problem.NoLeader, s.lease(), problem.NoLeader.Meaning).since(c.Renewed))
	}
	return out
}

// oldestKubernetes is the oldest release with all APIs that Herald uses.
const oldestKubernetes = "1.32"

func kubernetesVersion(s *Snapshot, _ *Status) []Finding {
	v, err := version.ParseGeneric(s.ServerVersion)
	if err != nil || v.AtLeast(version.MustParseGeneric(oldestKubernetes)) {
		return nil
	}
	kubernetes := object{kind: "Kubernetes", name: s.ServerVersion}
	return []Finding{found(problem.UnsupportedKubernetes, kubernetes, "Herald requires Kubernetes "+oldestKubernetes)}
}

func missingCRDs(s *Snapshot, _ *Status) (out []Finding) {
	for _, u := range s.Unread {
		if u.NoKind && !s.FromConfigMap {
			kind := object{kind: "Kind", name: string(u.What)}
			f := found(problem.KindNotInstalled, kind, "the API server does not serve "+kind.name)
			f.summary = problem.KindNotInstalled.Meaning
			out = append(out, f)
		}
	}
	return out
}

func missingRights(s *Snapshot, _ *Status) (out []Finding) {
	missing := map[string][]string{} // by service account
	lacksMore := map[string]bool{}   // than passwords
	for _, r := range s.Rights {
		if r.Reviewed && !r.Allowed {
			what := r.Verb + " " + r.Resource
			if r.Group != "" {
				what += "." + r.Group
			}
			if r.Name != "" {
				what += "/" + r.Name
			}
			missing[r.Account] = append(missing[r.Account], what)
			isPassword := r.Resource == "secrets" && r.Name != "" && r.Name != kube.GossipSecret
			lacksMore[r.Account] = lacksMore[r.Account] || !isPassword
		}
	}
	for _, account := range slices.Sorted(maps.Keys(missing)) {
		message := "missing permissions: " + strings.Join(missing[account], ", ")
		p := problem.SecretNotAllowed
		if lacksMore[account] {
			p = problem.NotAllowed
		}
		out = append(out, found(p, object{kind: "ServiceAccount", name: account}, message).alone())
	}
	return out
}

func podProblems(s *Snapshot, _ *Status) (out []Finding) {
	for i := range s.Pods {
		if p := &s.Pods[i]; !kube.PodReady(p) && p.DeletionTimestamp == nil {
			message := "not ready on node " + p.Spec.NodeName + ": " + PodState(p)
			kind := problem.PodNotReady
			if CannotPull(p) { // so there are no logs
				kind = problem.ImageNotPulled
			}
			f := found(kind, object{"Pod", p.Namespace, p.Name}, message).alone()
			for _, c := range p.Status.Conditions {
				if c.Type == corev1.PodReady {
					f.Since = c.LastTransitionTime.Time
				}
			}
			out = append(out, f)
		}
	}
	if d := s.DaemonSet; d != nil && d.Status.NumberReady < d.Status.DesiredNumberScheduled {
		message := fmt.Sprintf("%d of %d speakers are ready", d.Status.NumberReady, d.Status.DesiredNumberScheduled)
		out = append(out, found(problem.SpeakersNotReady, s.daemonSet(), message))
	}
	return out
}

// Versions returns the nodes that run each version of the speaker.
func Versions(s *Snapshot) map[string][]string {
	nodes := map[string][]string{}
	for _, sp := range s.Speakers {
		if v := sp.Status.Version; v != "" {
			nodes[v] = append(nodes[v], sp.Name)
		}
	}
	return nodes
}

// VersionLines returns a text for each version.
func VersionLines(nodes map[string][]string) (texts []string) {
	for _, v := range slices.Sorted(maps.Keys(nodes)) {
		slices.Sort(nodes[v])
		texts = append(texts, v+" on "+list(nodes[v]))
	}
	return texts
}

// ControllerVersion returns the version that the leading controller reports, or an empty text.
func ControllerVersion(s *Snapshot) string { return controllers(s).Version }

// versionSkew compares what programs report. The names of images prove nothing: several builds can have one tag.
func versionSkew(s *Snapshot, st *Status) (out []Finding) {
	nodes := Versions(s)
	speakers := strings.Join(VersionLines(nodes), "; ")
	if len(nodes) > 1 {
		out = append(out, found(problem.SpeakerSkew, s.daemonSet(), problem.SpeakerSkew.Meaning+": "+speakers))
	}
	if v := st.Controllers.Version; v != "" && len(nodes) > 0 && nodes[v] == nil {
		message := fmt.Sprintf("the leading controller has version %s, the speakers %s", v, speakers)
		out = append(out, found(problem.ControllerSkew, s.deployment(), message))
	}
	return out
}

// labelRevision is the label with the revision of a pod's manifest.
const labelRevision = "heraldlb.io/manifest-revision"

// outdatedPrograms finds pods that run an earlier build than their manifest belongs to. Standby controllers report nothing.
func outdatedPrograms(s *Snapshot, st *Status) (out []Finding) {
	speakers := map[string]*v1beta1.SpeakerStatus{}
	for i := range s.Speakers {
		speakers[s.Speakers[i].Name] = &s.Speakers[i].Status
	}
	for i := range s.Pods {
		pod := &s.Pods[i]
		var reported int
		switch speaker := speakers[pod.Spec.NodeName]; {
		case pod.Name == st.Controllers.Leader:
			reported = st.Controllers.manifestRevision
		case speaker != nil && runs(pod, "speaker"): // otherwise, the report may be that of an earlier pod
			reported = int(speaker.ManifestRevision)
		default:
			continue
		}
		if needed, err := strconv.Atoi(pod.Labels[labelRevision]); err == nil && reported < needed {
			message := "the program in its image " + pod.Spec.Containers[0].Image + " is older than its manifest"
			out = append(out, found(problem.OutdatedProgram, object{"Pod", pod.Namespace, pod.Name}, message))
		}
	}
	return out
}

const observingControllers = "the controllers run with --observe: they assign no addresses"

func observingPrograms(s *Snapshot, st *Status) (out []Finding) {
	if st.Controllers.Observing {
		out = append(out, found(problem.Observing, s.deployment(), observingControllers).alone())
	}
	n := 0
	for _, sp := range st.Speakers {
		if sp.Observing {
			n++
		}
	}
	if n > 0 {
		all := Count(len(st.Speakers), "speaker")
		message := fmt.Sprintf("%d of %s run with --observe: they announce nothing", n, all)
		out = append(out, found(problem.Observing, s.daemonSet(), message).alone())
	}
	return out
}
