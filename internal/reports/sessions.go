package reports

import (
	"slices"

	"heraldlb.io/herald/api/v1beta1"
)

// Sessions has the peers with which each node has an established BGP session. It lacks the nodes whose speakers are not current, or
// report no session in any state.
type Sessions map[string][]string

// Sessions returns the sessions that the Speakers report.
func (all Speakers) Sessions() Sessions {
	out := Sessions{}
	for _, s := range all.objects {
		if all.States[s.Name] != Current || len(s.Status.Sessions) == 0 {
			continue
		}
		out[s.Name] = []string{}
		for _, session := range s.Status.Sessions {
			if session.State == "Established" {
				out[s.Name] = append(out[s.Name], session.Peer)
			}
		}
	}
	return out
}

// Confirm returns an announcement of a node without the peers whose sessions have ended. A node with many announcements writes
// that to its Speaker at once, but to its slices only later. Confirm does not change a.
func (s Sessions) Confirm(node string, a *v1beta1.Announcement) *v1beta1.Announcement {
	established, known := s[node]
	hasEnded := func(peer string) bool { return !slices.Contains(established, peer) }
	if !known || a.Role != v1beta1.RoleOwner || !slices.ContainsFunc(a.Peers, hasEnded) {
		return a
	}
	confirmed := *a
	confirmed.Peers = slices.DeleteFunc(slices.Clone(a.Peers), hasEnded)
	return &confirmed
}
