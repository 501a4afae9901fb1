package report

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/outage"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
)

// The states of a Speaker.
const (
	SpeakerReady    = "Ready"
	SpeakerNotReady = "NotReady" // it reports that it cannot announce yet
	SpeakerAway     = "Away"     // it is restarting, as other speakers report
	SpeakerUnseen   = "Unseen"   // most other speakers cannot reach it
	SpeakerAbsent   = "Absent"   // the node should have a speaker, and has none
)

type Speaker struct {
	Node        string `json:"node"`
	State       string `json:"state"`
	Message     string `json:"message,omitempty"`
	Version     string `json:"version,omitempty"`
	Draining    bool   `json:"draining,omitempty"`
	Cordoned    bool   `json:"cordoned,omitempty"`
	Connections int32  `json:"connections,omitempty"` // that a draining or cordoned node still serves
	Observing   bool   `json:"observing,omitempty"`   // it runs with --observe
	// ServicePath is the status of the condition ServicePathHealthy.
	ServicePath metav1.ConditionStatus `json:"servicePath,omitempty"`
	// Problems are the messages of the conditions that it has only while something is wrong, by type.
	Problems map[string]string `json:"problems,omitempty"`
	// Features says what its steering container does.
	Features *v1beta1.Features `json:"features,omitempty"`

	Members     int32    `json:"members"`
	Missing     []string `json:"missing,omitempty"`     // nodes whose speakers it cannot reach
	Unreachable []string `json:"unreachable,omitempty"` // nodes whose speakers report that this node is unreachable
	Interfaces  []string `json:"interfaces"`
	Sessions    int      `json:"sessions"` // BGP sessions
	Established int      `json:"established"`
	Addresses   int      `json:"addresses"` // that it announces, or would announce without --observe

	subnets   []netip.Prefix // of its interfaces
	fromPod   bool           // only the state of its pod is known
	silent    bool           // its service proxy does not answer
	since     time.Time      // when its State began, if this is known
	pathSince time.Time      // when its ServicePath did
	measured  []Finding      // its Problems, and notes
	nodeDown  bool           // the kubelet does not report that the Node is ready
	avoided   bool           // routers prefer other nodes although its cordon has ended
}

func (sp Speaker) object() object { return object{kind: problem.KindSpeaker, name: sp.Node} }

// StillServes reports whether a drained or cordoned node has connections. The last count of a node that has stopped means nothing.
func (sp Speaker) StillServes() bool { return sp.Connections > 0 && sp.State == SpeakerReady }

// NodeConnections is how many connections a drained or cordoned node still serves.
type NodeConnections struct {
	Node        string `json:"node"`
	Connections int32  `json:"connections"`
}

func (c NodeConnections) String() string {
	return fmt.Sprintf("%s still serves %s, which would end with it", c.Node, Count(int(c.Connections), "connection"))
}

func stillServing(all []Speaker) (out []NodeConnections) {
	for _, sp := range keep(all, Speaker.StillServes) {
		out = append(out, NodeConnections{sp.Node, sp.Connections})
	}
	return out
}

// remedy returns what to do about a problem that the node has measured, or "" if it does not have it.
func (sp Speaker) remedy(p problem.Problem) string {
	if i := slices.IndexFunc(sp.measured, func(f Finding) bool { return f.Reason == p.ID }); i >= 0 {
		return sp.measured[i].Remedy
	}
	return ""
}

// Speakers returns the speakers of all nodes, sorted by node.
func Speakers(s *Snapshot) []Speaker {
	reported, since, ready := s.speakers(), deadSince(s), readySince(s)
	dead, unreachable := reported.Unseen, reported.Unreachable
	pods := "its pods are marked as not ready"
	if !outage.Believable(len(unreachable), max(len(s.Nodes), len(s.Speakers)), s.deadNodesPercent()) {
		pods = "its pods stay in the Services until Kubernetes marks the node as unreachable"
	}
	membership := memberships(s.Speakers, dead)
	addresses := map[string]map[netip.Addr]struct{}{} // by node
	yields := map[string]bool{}
	for _, a := range announcements(s) {
		if a.Role != v1beta1.RoleOwner && !a.observed() {
			continue
		}
		if a.source.Stays == v1beta1.StaysAvoided {
			yields[a.Node] = true
		}
		if addresses[a.Node] == nil {
			addresses[a.Node] = map[netip.Addr]struct{}{}
		}
		addresses[a.Node][a.source.Addr] = struct{}{}
	}
	cordoned := map[string]bool{}
	for _, n := range s.Nodes {
		cordoned[n.Name] = n.Spec.Unschedulable
	}
	out, known, excluded := []Speaker{}, map[string]bool{}, nodesWithoutSpeaker(s)
	for i := range s.Speakers {
		sp := &s.Speakers[i]
		known[sp.Name] = true
		if excluded[sp.Name] && reported.States[sp.Name] == reports.Gone {
			continue // its object is a leftover
		}
		one := speakerOf(sp)
		one.Unreachable, one.Addresses = unreachable[sp.Name], len(addresses[sp.Name])
		isCordoned, isRead := cordoned[sp.Name]
		one.Cordoned, one.avoided = isCordoned, yields[sp.Name] && isRead && !isCordoned
		one.Members, one.Missing = membership(sp)
		one.Missing = slices.DeleteFunc(slices.Clone(one.Missing), func(node string) bool { return excluded[node] })
		if dead[sp.Name] {
			status := ready[sp.Name].Status
			one.since, one.nodeDown = since[sp.Name], status != "" && status != corev1.ConditionTrue
		}
		switch {
		case dead[sp.Name] && len(one.Unreachable) > 0:
			one.State, one.Message = SpeakerUnseen, "its node is unreachable from "+strings.Join(one.Unreachable, " and ")+": "+pods+"; its last report may be out of date"
		case dead[sp.Name]:
			one.State, one.Message = SpeakerUnseen, "most other speakers cannot reach it; its last report may be out of date"
		case reported.States[sp.Name] == reports.Away:
			one.State, one.Message = SpeakerAway, "it is restarting, and another node stands in for it"
		}
		out = append(out, one)
	}
	if s.FromConfigMap { // speakers write no Speaker objects
		for i := range s.Pods {
			if p := &s.Pods[i]; p.Labels["app.kubernetes.io/component"] == "speaker" && p.DeletionTimestamp == nil {
				known[p.Spec.NodeName] = true
				sp := Speaker{Node: p.Spec.NodeName, State: SpeakerReady, Interfaces: []string{}, fromPod: true}
				if !kube.PodReady(p) {
					sp.State, sp.Message = SpeakerNotReady, PodState(p)
				}
				out = append(out, sp)
			}
		}
	}
	for _, n := range s.Nodes {
		if !known[n.Name] && !excluded[n.Name] && !s.unread(InputSpeakers) && !s.unread(InputPods) {
			out = append(out, Speaker{Node: n.Name, State: SpeakerAbsent, Message: "no speaker has run on this node yet", Interfaces: []string{}})
		}
	}
	slices.SortFunc(out, func(x, y Speaker) int { return cmp.Compare(x.Node, y.Node) })
	return out
}

// speakerOf returns what a speaker reports about itself.
func speakerOf(sp *v1beta1.Speaker) Speaker {
	path := condition(sp.Status.Conditions, v1beta1.SpeakerServicePathHealthy)
	out := Speaker{
		Node: sp.Name, State: SpeakerReady, Version: sp.Status.Version, Features: sp.Status.Features,
		Draining: sp.Status.Draining, Observing: sp.Status.Observing,
		ServicePath: path.Status, silent: path.Reason == v1beta1.ReasonNoAnswer,
		pathSince: path.LastTransitionTime.Time,
		Problems:  map[string]string{}, Interfaces: []string{}, Sessions: len(sp.Status.Sessions),
	}
	if sp.Status.Connections != nil {
		out.Connections = *sp.Status.Connections
	}
	for _, c := range sp.Status.Conditions {
		if p, reported := problem.InCondition(c); reported {
			out.measured = append(out.measured, found(p, out.object(), c.Message).since(c.LastTransitionTime.Time))
			if p.Severity != problem.Note {
				out.Problems[p.ID] = c.Message
			}
		}
	}
	for _, i := range sp.Status.Interfaces {
		out.Interfaces = append(out.Interfaces, i.Name)
		out.subnets = append(out.subnets, reports.Subnets(i)...)
	}
	slices.Sort(out.Interfaces) // their order in the status depends on when they were created
	for _, session := range sp.Status.Sessions {
		if session.State == reports.SessionEstablished {
			out.Established++
		}
	}
	if ready := condition(sp.Status.Conditions, v1beta1.SpeakerReady); ready.Status != metav1.ConditionTrue {
		out.State, out.Message, out.since = SpeakerNotReady, ready.Message, ready.LastTransitionTime.Time
	}
	return out
}

// nodesWithoutSpeaker returns the nodes that the speakers' DaemonSet excludes.
func nodesWithoutSpeaker(s *Snapshot) map[string]bool {
	out := map[string]bool{}
	if s.DaemonSet == nil {
		return out
	}
	placement := cluster.PlacementOf([]corev1.PodSpec{s.DaemonSet.Spec.Template.Spec})
	for _, n := range s.Nodes {
		out[n.Name] = !placement.Includes(cluster.NodeOf(&n))
	}
	return out
}

func SpeakerTable(all []Speaker) Table {
	t := Table{Wide: 3, Head: []string{
		"NODE", "STATE", "MEMBERS", "SERVICE PATH", "INTERFACES", "ADDRESSES", "BGP", "VERSION", "PROBLEMS", "STEERING", "MESSAGE",
	}}
	for _, sp := range all {
		state := Cell{sp.State, Good}
		switch {
		case sp.State == SpeakerAbsent || sp.State == SpeakerUnseen:
			state.Tone = Bad
		case sp.State != SpeakerReady:
			state.Tone = Warn
		}
		if sp.Draining {
			state = Cell{state.Text + ",Draining", Warn}
		} else if sp.Cordoned {
			state.Text += ",Cordoned"
		}
		if sp.StillServes() {
			state.Text += fmt.Sprintf(" (%s)", Count(int(sp.Connections), "connection"))
		}
		if sp.Observing {
			state = Cell{state.Text + ",Observing", Warn}
		}
		members := Cell{Text: fmt.Sprint(sp.Members)}
		if len(sp.Missing) > 0 {
			members = Cell{fmt.Sprintf("%d, not %s", sp.Members, strings.Join(sp.Missing, ",")), Bad}
		}
		path := Cell{Text: map[metav1.ConditionStatus]string{metav1.ConditionTrue: "works", metav1.ConditionFalse: "down", metav1.ConditionUnknown: "unknown"}[sp.ServicePath]}
		switch {
		case sp.silent:
			path = Cell{"silent", Warn}
		case sp.ServicePath == metav1.ConditionFalse:
			path.Tone = Bad
		}
		addresses, sessions := fmt.Sprint(sp.Addresses), Cell{}
		if sp.fromPod {
			members, addresses = Cell{}, ""
		}
		if sp.Sessions > 0 {
			sessions.Text = fmt.Sprintf("%d/%d", sp.Established, sp.Sessions)
			if sp.Established < sp.Sessions {
				sessions.Tone = Warn
			}
		}
		problems := strings.Join(slices.Sorted(maps.Keys(sp.Problems)), ",")
		steering := cmp.Or(sp.steering().Reason, string(sp.steering().State))
		t.add(sp.Node, state, members, path, strings.Join(sp.Interfaces, ","), addresses, sessions, sp.Version,
			problems, steering, sp.Message)
	}
	return t
}

// deadSince returns the nodes whose speakers most others cannot reach, and when they were first missed. This time is zero if nobody reports it.
func deadSince(s *Snapshot) map[string]time.Time {
	out, ready := map[string]time.Time{}, readySince(s)
	for node := range s.speakers().Unseen {
		out[node] = time.Time{}
		if c := ready[node]; c.Status != corev1.ConditionTrue {
			out[node] = c.LastTransitionTime.Time
		}
	}
	for _, sp := range s.Speakers {
		if _, dead := out[sp.Name]; dead {
			continue
		}
		for _, u := range sp.Status.Unreachable {
			if at, dead := out[u.Node]; dead && (at.IsZero() || u.Since.Time.Before(at)) {
				out[u.Node] = u.Since.Time
			}
		}
	}
	return out
}

// readySince returns the condition Ready of each Node.
func readySince(s *Snapshot) map[string]corev1.NodeCondition {
	out := make(map[string]corev1.NodeCondition, len(s.Nodes))
	for _, n := range s.Nodes {
		for _, c := range n.Status.Conditions {
			if c.Type == corev1.NodeReady {
				out[n.Name] = c
			}
		}
	}
	return out
}

func Pointers[T any](items []T) []*T {
	out := make([]*T, len(items))
	for i := range items {
		out[i] = &items[i]
	}
	return out
}

// memberships returns a function with the number of members that a speaker can reach, and the nodes whose speakers it cannot reach. In a
// large cluster, each speaker reports only some of these nodes, and the others on its side of a partition report the rest.
func memberships(all []v1beta1.Speaker, dead map[string]bool) func(*v1beta1.Speaker) (members int32, missing []string) {
	type side struct{ dead, majority bool }
	sideOf := func(s *v1beta1.Speaker) side { return side{dead[s.Name], s.Status.Gossip.Majority} }
	exists, missed := map[string]bool{}, map[side]map[string]bool{}
	for i := range all {
		s := &all[i]
		exists[s.Name] = true
		if missed[sideOf(s)] == nil {
			missed[sideOf(s)] = map[string]bool{}
		}
		for _, node := range s.Status.Gossip.Missing {
			missed[sideOf(s)][node] = true
		}
	}
	return func(s *v1beta1.Speaker) (members int32, missing []string) {
		gossip := s.Status.Gossip
		if gossip.Members > 0 || condition(s.Status.Conditions, v1beta1.SpeakerReady).Reason == v1beta1.ReasonNotAnnouncing {
			return gossip.Members, gossip.Missing // a complete report
		}
		members = int32(len(all))
		for _, node := range slices.Sorted(maps.Keys(missed[sideOf(s)])) {
			if node == s.Name {
				continue
			}
			missing = append(missing, node)
			if exists[node] {
				members--
			}
		}
		return members, missing
	}
}
