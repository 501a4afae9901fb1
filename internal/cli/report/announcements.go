package report

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
)

// Announcement is the report of one node about one address of one Service.
type Announcement struct {
	Service  string                       `json:"service"`
	Address  string                       `json:"address"`
	Role     v1beta1.AnnouncementRole     `json:"role"`
	Protocol v1beta1.AnnouncementProtocol `json:"protocol,omitempty"`
	Node     string                       `json:"node"`          // with Role None, the node that reports it
	Via      []string                     `json:"via,omitempty"` // interfaces or BGP peers
	Since    time.Time                    `json:"since"`
	Reason   string                       `json:"reason,omitempty"`
	Message  string                       `json:"message,omitempty"`

	source reports.Announcement
}

// Freeze promises that the Snapshot and its copies no longer change, so that results which are expensive in a large cluster are computed
// only once.
func (s *Snapshot) Freeze() {
	frozen := *s
	s.settled = sync.OnceValue(func() settled { return settle(&frozen) })
}

// settled is what the AnnouncementSlices say together.
type settled struct {
	inForce, former []Announcement // the latter are of speakers that have stopped or that the others do not see
	reach           map[holding]reports.Reach
}

// holding is an address of a Service.
type holding struct {
	service string
	addr    netip.Addr
}

// speakers evaluates the Speakers. If the Nodes could not be read, they count as Ready.
func (s *Snapshot) speakers() reports.Speakers {
	ready, deleted := readySince(s), s.deletedNodes()
	out := reports.SpeakersOf(Pointers(s.Speakers), func(node string) bool {
		status := ready[node].Status
		return !deleted[node] && (status == corev1.ConditionTrue || status == "")
	}, s.speakersNotAnswering()...)
	maps.DeleteFunc(out.States, func(node string, _ reports.State) bool { return deleted[node] })
	return out
}

// speakersNotAnswering returns the nodes whose speakers run, but fail their readiness probes.
func (s *Snapshot) speakersNotAnswering() (nodes []string) {
	fails := func(c corev1.ContainerStatus) bool { return c.Name == "speaker" && c.State.Running != nil && !c.Ready }
	for i := range s.Pods {
		if p := &s.Pods[i]; slices.ContainsFunc(p.Status.ContainerStatuses, fails) {
			nodes = append(nodes, p.Spec.NodeName)
		}
	}
	return nodes
}

// deletedNodes returns the nodes that no longer exist, but whose reports do. Kubernetes deletes these a little later.
func (s *Snapshot) deletedNodes() map[string]bool {
	out := map[string]bool{}
	if len(s.Nodes) == 0 { // they could not be read, or were not requested
		return out
	}
	for i := range s.Speakers {
		out[s.Speakers[i].Name] = true
	}
	for i := range s.AnnouncementSlices {
		out[s.AnnouncementSlices[i].NodeName] = true
	}
	for i := range s.Nodes {
		delete(out, s.Nodes[i].Name)
	}
	return out
}

// announcements returns the announcements that are in force, sorted by address, Service and node. Callers must not change them.
func announcements(s *Snapshot) []Announcement { return s.reported().inForce }

func (s *Snapshot) reported() settled {
	if s.settled != nil {
		return s.settled()
	}
	return settle(s)
}

func settle(s *Snapshot) (out settled) {
	speakers := s.speakers()
	states, sessions, deleted := speakers.States, speakers.Sessions(), s.deletedNodes()
	out.reach = reachOf(s, states)
	total := 0
	for i := range s.AnnouncementSlices {
		total += len(s.AnnouncementSlices[i].Announcements)
	}
	all := make([]Announcement, 0, total)
	for i := range s.AnnouncementSlices {
		slice := &s.AnnouncementSlices[i]
		if deleted[slice.NodeName] {
			continue
		}
		for j := range slice.Announcements {
			a := sessions.Confirm(slice.NodeName, &slice.Announcements[j])
			addr, err := netip.ParseAddr(a.Address)
			if err != nil {
				continue
			}
			one := Announcement{Service: a.Namespace + "/" + a.Name, Address: a.Address, Role: a.Role, Protocol: a.Protocol, Node: slice.NodeName,
				Via: a.Interfaces, Since: a.Since.Time, Reason: a.Reason, Message: a.Message,
				source: reports.Announcement{Announcement: a, Addr: addr, Slice: slice, State: states[slice.NodeName]}}
			if a.Protocol == v1beta1.ProtocolBGP {
				one.Via = a.Peers
			}
			if s.Speakers == nil { // only the announcements were requested
				one.source.State = reports.Current
			}
			all = append(all, one)
		}
	}
	slices.SortFunc(all, func(x, y Announcement) int {
		return cmp.Or(x.source.Addr.Compare(y.source.Addr), cmp.Compare(x.Service, y.Service), cmp.Compare(x.Protocol, y.Protocol),
			cmp.Compare(x.Node, y.Node), cmp.Compare(x.Address, y.Address))
	})
	out.inForce = all[:0]
	var about []reports.Announcement
	for len(all) > 0 {
		n, first := 1, all[0]
		for n < len(all) && all[n].Service == first.Service && all[n].source.Addr == first.source.Addr {
			n++
		}
		about = about[:0]
		for _, a := range all[:n] {
			about = append(about, a.source)
		}
		about = reports.Distinct(about)
		reports.Settle(about)
		next := 0 // in about, which has the order of all
		for _, a := range all[:n] {
			if next == len(about) || about[next].Announcement != a.source.Announcement {
				continue // a repetition
			}
			switch about[next].Standing {
			case reports.InForce:
				out.inForce = append(out.inForce, a)
			case reports.Former:
				out.former = append(out.former, a)
			}
			next++
		}
		all = all[n:]
	}
	return out
}

// reachOf returns what nodes found that tried the addresses of Services.
func reachOf(s *Snapshot, states map[string]reports.State) map[holding]reports.Reach {
	attempts := map[holding][]reports.Attempt{}
	for i := range s.AnnouncementSlices {
		slice := &s.AnnouncementSlices[i]
		for j := range slice.Attempts {
			a := &slice.Attempts[j]
			if addr, err := netip.ParseAddr(a.Address); err == nil {
				h := holding{a.Namespace + "/" + a.Name, addr}
				attempts[h] = append(attempts[h], reports.Attempt{Attempt: a, Node: slice.NodeName, State: states[slice.NodeName]})
			}
		}
	}
	out := make(map[holding]reports.Reach, len(attempts))
	for h, all := range attempts {
		out[h] = reports.ReachOf(reports.DistinctAttempts(all))
	}
	return out
}

// formerOwners returns what became of the speakers that last announced an address.
func (s *Snapshot) formerOwners() map[holding]string {
	out := map[holding]string{}
	for _, a := range s.reported().former {
		out[holding{a.Service, a.source.Addr}] = "the speaker of node " + a.Node + ", which announced it, has stopped or cannot be reached"
	}
	return out
}

func announcementsByService(s *Snapshot) map[string][]Announcement {
	out := map[string][]Announcement{}
	for _, a := range announcements(s) {
		out[a.Service] = append(out[a.Service], a)
	}
	return out
}

func (a Announcement) ownsL2() bool {
	return (a.Role == v1beta1.RoleOwner || a.observed()) && a.Protocol == v1beta1.ProtocolL2
}

// observed reports whether the node would announce the address if its speaker did not run with --observe.
func (a Announcement) observed() bool { return a.Role == v1beta1.RoleObserved }

// Observing returns the nodes whose speakers run with --observe.
func Observing(all []Announcement) (nodes []string) {
	for _, a := range all {
		if a.observed() {
			nodes = append(nodes, a.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// withoutSession reports whether a node has no BGP session for its announcement.
func (a Announcement) withoutSession() bool {
	return a.Role == v1beta1.RoleOwner && a.Protocol == v1beta1.ProtocolBGP && len(a.Via) == 0
}

// Attracts reports whether the announcement directs traffic to the node.
func (a Announcement) Attracts() bool { return a.Role == v1beta1.RoleOwner && !a.withoutSession() }

// Filter selects announcements. Empty fields select all.
type Filter struct {
	Node    string
	Service string // namespace/name
	IP      netip.Addr
}

func (f Filter) selects(a Announcement) bool {
	ofNode := f.Node == "" || a.Node == f.Node && a.Role != v1beta1.RoleNone
	return ofNode && (f.Service == "" || a.Service == f.Service) && (!f.IP.IsValid() || a.source.Addr == f.IP)
}

// Announcements returns which node announces which address. Addresses that no node announces have Role None.
func Announcements(s *Snapshot, f Filter) []Announcement {
	if f == (Filter{}) {
		return announcements(s)
	}
	out := []Announcement{}
	for _, a := range announcements(s) {
		if f.selects(a) {
			out = append(out, a)
		}
	}
	return out
}

func AnnouncementTable(now time.Time, all []Announcement) Table {
	t := Table{Head: []string{"ADDRESS", "SERVICE", "NODE", "ROLE", "BY", "VIA", "AGE", "SINCE", "MESSAGE"}, Wide: 2}
	for _, a := range all {
		node, role, via := a.Node, Cell{Text: string(a.Role), Tone: Good}, Cell{Text: strings.Join(a.Via, ",")}
		switch {
		case a.Role == v1beta1.RoleNone:
			node, role.Tone, via = "", Bad, Cell{a.Reason, Bad}
		case a.Role == v1beta1.RoleStandIn, a.observed():
			role.Tone = Warn
		case a.withoutSession():
			role.Tone, via = Warn, Cell{"no session", Warn}
		case a.Protocol == "":
			via.Text = "the node itself"
		}
		t.add(a.Address, a.Service, node, role, a.Protocol, via, Age(now, a.Since), Stamp(a.Since), a.Message)
	}
	return t
}

func (a Announcement) describe(now time.Time) string {
	age := Age(now, a.Since)
	switch {
	case a.Role == v1beta1.RoleNone:
		return fmt.Sprintf("not announced for %s: %s (%s)", age, a.Message, a.Reason)
	case a.Role == v1beta1.RoleStandIn:
		return fmt.Sprintf("node %s has stood in for the owner on %s for %s: the owner's speaker is restarting", a.Node, list(a.Via), age)
	case a.observed():
		return fmt.Sprintf("node %s would announce it by %s on %s: its speaker runs with --observe", a.Node, a.Protocol, list(a.Via))
	case a.Protocol == v1beta1.ProtocolL2:
		return fmt.Sprintf("node %s has announced it by ARP or NDP on %s for %s", a.Node, list(a.Via), age)
	case a.withoutSession():
		return fmt.Sprintf("node %s would announce it by BGP, but has no established session", a.Node)
	}
	return fmt.Sprintf("node %s has announced it by BGP to %s for %s", a.Node, list(a.Via), age)
}
