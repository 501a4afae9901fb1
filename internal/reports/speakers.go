package reports

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/election"
)

// State is what the last report of a speaker is worth.
type State int

const (
	// Gone: it describes the past. The speaker has stopped, has not started yet, or the others do not see it.
	Gone State = iota
	// Away: the speaker is restarting, as others report. Its node still forwards traffic, and other nodes answer for its addresses.
	Away
	// Current: it describes the present.
	Current
)

// Speakers is what the speakers of a cluster report about themselves and each other. Its maps have nodes as keys.
type Speakers struct {
	States map[string]State
	// Unseen are the nodes whose speakers most others cannot reach.
	Unseen map[string]bool
	// Unreachable are the nodes that do not answer any other node, with the nodes whose speakers report it.
	Unreachable map[string][]string

	objects []*v1beta1.Speaker
}

// present returns the Speakers that are not Gone.
func (all Speakers) present() []*v1beta1.Speaker {
	return slices.DeleteFunc(slices.Clone(all.objects), func(s *v1beta1.Speaker) bool { return all.States[s.Name] == Gone })
}

// maxMissing is the maximum number of missing nodes that a speaker reports.
const maxMissing = 100

// SpeakersOf evaluates the Speakers of a cluster. ready reports whether a Node is Ready. If it is not, perhaps only the kubelet has failed: its
// speaker is current while the speaker of a Ready node sees it.
//
// notAnswering are the nodes whose speakers fail their kubelets' probes, as far as the caller knows.
func SpeakersOf(all []*v1beta1.Speaker, ready func(node string) bool, notAnswering ...string) Speakers {
	hung := hanging(all, notAnswering)
	all = withoutRefuted(all, hung)
	out := Speakers{States: map[string]State{}, Unseen: unseen(all), objects: all}
	maps.Copy(out.Unseen, hung)
	out.Unreachable = unreachable(all, out.Unseen)
	var announcing, witnesses []*v1beta1.Speaker
	for _, s := range all {
		c := meta.FindStatusCondition(s.Status.Conditions, v1beta1.SpeakerReady)
		if out.Unseen[s.Name] || c != nil && c.Reason == v1beta1.ReasonNotAnnouncing {
			continue
		}
		announcing = append(announcing, s)
		if ready(s.Name) && len(s.Status.Gossip.Missing) < maxMissing {
			witnesses = append(witnesses, s)
		}
	}
	var away []string
	for _, s := range announcing {
		seen := func(w *v1beta1.Speaker) bool { return !slices.Contains(w.Status.Gossip.Missing, s.Name) }
		if ready(s.Name) || slices.ContainsFunc(witnesses, seen) {
			out.States[s.Name] = Current
			away = append(away, s.Status.Gossip.Away...)
		}
	}
	for _, node := range away {
		if !out.Unseen[node] {
			out.States[node] = Away
		}
	}
	return out
}

func missing(s *v1beta1.Speaker) []string { return s.Status.Gossip.Missing }

// missedByMajority returns the nodes that are missing for speakers who see the majority. The two sides of a partition report each
// other as missing, and the greater one is right. Speakers of earlier versions always report how many members they see.
func missedByMajority(all []*v1beta1.Speaker) map[string][]string {
	return agreed(all, missing, func(s *v1beta1.Speaker) bool {
		return s.Status.Gossip.Majority || 2*int(s.Status.Gossip.Members) > len(all)
	})
}

// hanging returns the speakers that last reported to be ready, but answer neither their kubelet nor another speaker. One other
// speaker is enough, because it may be the only one that runs.
func hanging(all []*v1beta1.Speaker, notAnswering []string) map[string]bool {
	out := map[string]bool{}
	for _, s := range all {
		if !slices.Contains(notAnswering, s.Name) || !meta.IsStatusConditionTrue(s.Status.Conditions, v1beta1.SpeakerReady) {
			continue
		}
		misses := func(other *v1beta1.Speaker) bool {
			return slices.Contains(missing(other), s.Name) && writtenAfter(other, s)
		}
		standsIn := func(other *v1beta1.Speaker) bool { return slices.Contains(other.Status.Gossip.Away, s.Name) }
		if slices.ContainsFunc(all, misses) && !slices.ContainsFunc(all, standsIn) {
			out[s.Name] = true
		}
	}
	return out
}

// withoutRefuted returns the Speakers without what absent ones say about nodes that have returned since. A speaker that hangs
// cannot withdraw its report, and the remaining ones may be no majority.
func withoutRefuted(all []*v1beta1.Speaker, hung map[string]bool) []*v1beta1.Speaker {
	missed, out := missedByMajority(all), slices.Clone(all)
	isRefuted := func(reporter, subject *v1beta1.Speaker) bool {
		refutes := func(third *v1beta1.Speaker) bool {
			isAbsent := slices.Contains(missing(third), reporter.Name) || slices.Contains(third.Status.Gossip.Away, reporter.Name)
			seesSubject := missed[third.Name] == nil && !slices.Contains(missing(third), subject.Name)
			return isAbsent && seesSubject && writtenAfter(third, reporter)
		}
		return writtenAfter(subject, reporter) && (hung[reporter.Name] || slices.ContainsFunc(all, refutes))
	}
	for _, subject := range all {
		for _, name := range missed[subject.Name] {
			if i := slices.IndexFunc(all, func(s *v1beta1.Speaker) bool { return s.Name == name }); isRefuted(all[i], subject) {
				out[i] = withoutReportOf(out[i], subject.Name)
			}
		}
	}
	return out
}

// withoutReportOf returns a copy of a Speaker that does not miss a node.
func withoutReportOf(s *v1beta1.Speaker, node string) *v1beta1.Speaker {
	s = s.DeepCopy()
	s.Status.Gossip.Missing = slices.DeleteFunc(missing(s), func(name string) bool { return name == node })
	s.Status.Unreachable = slices.DeleteFunc(s.Status.Unreachable, func(u v1beta1.UnreachableNode) bool { return u.Node == node })
	return s
}

// unseen returns the nodes whose speaker the others do not see.
func unseen(all []*v1beta1.Speaker) map[string]bool {
	lesser := missedByMajority(all)
	// The last report of a dead speaker is never updated, so it must not count.
	reported := agreed(all, missing, func(s *v1beta1.Speaker) bool { return lesser[s.Name] == nil })
	out := map[string]bool{}
	for _, s := range all {
		if reported[s.Name] != nil {
			out[s.Name] = true
		}
	}
	if len(out) == len(all) {
		clear(out) // the speakers run, but are cut off from each other
	}
	return out
}

// unreachable returns the nodes that do not answer any other node, each with the nodes whose speakers report it. Decisions about traffic depend
// on it. Therefore it requires two witnesses that the others see, and that see more than half of the nodes.
func unreachable(all []*v1beta1.Speaker, unseen map[string]bool) map[string][]string {
	return agreed(all, func(s *v1beta1.Speaker) (nodes []string) {
		for _, n := range s.Status.Unreachable {
			nodes = append(nodes, n.Node)
		}
		return nodes
	}, func(s *v1beta1.Speaker) bool { return s.Status.Gossip.Majority && !unseen[s.Name] })
}

// agreed returns the nodes that enough speakers report, with these speakers. Enough is more than half of a node's witnesses. counts returns
// whether a speaker's report counts. Speakers of earlier versions report all nodes, so there are always enough.
// A speaker counts once, however often it lists a node.
func agreed(all []*v1beta1.Speaker, reported func(*v1beta1.Speaker) []string, counts func(*v1beta1.Speaker) bool) map[string][]string {
	out := map[string][]string{}
	for _, s := range all {
		if !counts(s) {
			continue
		}
		for _, node := range reported(s) {
			if by := out[node]; !slices.Contains(by, s.Name) {
				out[node] = append(by, s.Name)
			}
		}
	}
	enough := min(len(all)-1, election.Witnesses)/2 + 1
	maps.DeleteFunc(out, func(_ string, by []string) bool { return len(by) < enough })
	return out
}
