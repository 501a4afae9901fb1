package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

// Service is the overview of one Service.
type Service struct {
	Name     string // namespace/name
	State    Cell
	Reasons  []string // of the problems that it has, or suffers from
	HostName string   // of its DHCP lease
	Ports    []string
	Entries  []Entry
	Changed  time.Time // when its newest announcement or problem began
}

// Entry is an address of a Service, and the nodes through which its traffic enters by one protocol.
type Entry struct {
	Address string
	Nodes   []string // empty if nobody announces it, or if this is unknown
	By      string
}

// ListServices returns Herald's Services, first those with problems, and otherwise by name. st must be StatusOf(s).
func ListServices(s *Snapshot, st Status) []Service {
	announced := map[holding][]*Announcement{}
	for _, a := range Pointers(WithNodes(s, Filter{})) {
		if a.Attracts() || a.Role == v1beta1.RoleStandIn || a.observed() {
			h := holding{a.Service, a.source.Addr}
			announced[h] = append(announced[h], a)
		}
	}
	problems, hostNames, partly := st.problemsByService(), s.hostNames(), st.sufferingFrom(Cause.isError)
	var out []Service
	for _, svc := range Pointers(s.Services) {
		if !service.OfClass(svc, s.Class) {
			continue
		}
		one := Service{Name: serviceObject(svc).key(), Ports: portsOf(svc)}
		for _, h := range service.AddressesOf(svc) {
			one.addAddress(h, announced[holding{one.Name, h.Addr}])
			one.HostName = cmp.Or(one.HostName, hostNames[h.Addr.String()])
		}
		one.State = st.stateOf(svc, partly[one.Name])
		for _, f := range problems[one.Name] {
			one.addProblem(f)
		}
		out = append(out, one)
	}
	slices.SortFunc(out, func(x, y Service) int {
		return cmp.Or(cmp.Compare(max(y.State.Tone, Good), max(x.State.Tone, Good)), cmp.Compare(x.Name, y.Name))
	})
	return out
}

// stateOf returns how the Verdict counts a Service.
func (st *Status) stateOf(svc *corev1.Service, partly bool) Cell {
	name, healthy := serviceObject(svc).key(), Good
	if !st.Known() {
		healthy = Plain
	}
	reached, announced := st.reached[name]
	switch {
	case st.Controllers.Observing:
		return Cell{"Observed", Plain}
	case len(service.AddressesOf(svc).Assigned()) == 0:
		return Cell{"Pending", Bad}
	case st.down[name]:
		return Cell{"Unreachable", Bad}
	case partly:
		return Cell{"Partly reachable", Warn}
	case reached:
		return Cell{"Reachable", healthy}
	case announced:
		return Cell{"Announced", healthy}
	}
	return Cell{"Assigned", Plain}
}

// problemsByService returns the findings about each Service, and the causes elsewhere from which it suffers.
func (st *Status) problemsByService() map[string][]Finding {
	out := map[string][]Finding{}
	for _, f := range st.Findings {
		if name := f.Service(); name != "" {
			out[name] = append(out[name], f)
		}
	}
	for _, c := range st.Causes {
		for _, name := range c.services {
			out[name] = append(out[name], c.Finding)
		}
	}
	return out
}

func (s *Service) addProblem(f Finding) {
	if slices.Contains(s.Reasons, f.Reason) {
		return
	}
	s.Reasons = append(s.Reasons, f.Reason)
	s.changedAt(f.Since)
	if !f.isNote() {
		s.State.Tone = max(s.State.Tone, Warn)
	}
}

// addAddress adds an Entry for each protocol by which nodes announce an address, or one without nodes.
func (s *Service) addAddress(h service.Held, all []*Announcement) {
	var entries []Entry
	for _, a := range all {
		s.changedAt(a.Since)
		if i := slices.IndexFunc(entries, func(e Entry) bool { return e.By == a.by() }); i >= 0 {
			entries[i].Nodes = append(entries[i].Nodes, a.Node)
		} else {
			entries = append(entries, Entry{Address: a.Address, Nodes: []string{a.Node}, By: a.by()})
		}
	}
	if len(entries) == 0 {
		entries = []Entry{{Address: h.Addr.String()}}
	}
	s.Entries = append(s.Entries, entries...)
}

func (s *Service) changedAt(t time.Time) {
	if t.After(s.Changed) {
		s.Changed = t
	}
}

// by says in a word or two how a node attracts the traffic.
func (a *Announcement) by() string {
	switch {
	case a.Role == v1beta1.RoleStandIn:
		return "stand-in"
	case a.Protocol == "":
		return "node address"
	case a.Protocol != v1beta1.ProtocolL2:
		return string(a.Protocol)
	case a.source.Addr.Is4():
		return "ARP"
	}
	return "NDP"
}

func portsOf(svc *corev1.Service) (ports []string) {
	for _, p := range svc.Spec.Ports {
		ports = append(ports, fmt.Sprintf("%d/%s", p.Port, cmp.Or(p.Protocol, corev1.ProtocolTCP)))
	}
	return ports
}

// hostNames returns the host names of DHCP leases by address, with the domain if a speaker has learned it.
func (s *Snapshot) hostNames() map[string]string {
	domains := map[string]string{} // by MAC address
	for _, sp := range Pointers(s.Speakers) {
		for _, l := range sp.Status.Leases {
			domains[l.MAC] = cmp.Or(domains[l.MAC], l.Domain)
		}
	}
	names := map[string]string{}
	for _, p := range s.Resources.Pools {
		for _, l := range p.Status.Leases {
			if l.Hostname != "" {
				names[l.Address] = strings.TrimSuffix(l.Hostname+"."+domains[l.MAC], ".")
			}
		}
	}
	return names
}
