package report

import (
	"fmt"
	"maps"
	"slices"

	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/text"
)

// Status is the state of Herald and of the Services that it serves.
type Status struct {
	Cluster     string      `json:"cluster,omitempty"` // its name in the kubeconfig
	Verdict     Verdict     `json:"verdict"`
	Causes      []Cause     `json:"causes"`
	Controllers Controllers `json:"controllers"`
	Speakers    []Speaker   `json:"speakers"`
	Pools       []Pool      `json:"pools"`
	Services    Services    `json:"services"`
	Sessions    Sessions    `json:"sessions"`
	Findings    []Finding   `json:"findings"`
	Unread      []Unread    `json:"unread,omitempty"`

	Absent bool `json:"-"` // Herald is not installed

	waiting  []Finding       // the problems of Services that follow from their addresses
	down     map[string]bool // the Services that clients cannot reach at all
	reached  map[string]bool // for each announced Service, whether other nodes reach all its addresses
	peers    []Session
	survival Cell
	only     string // the namespace of the Services; empty for all
}

// Services are numbers of Herald's Services.
type Services struct {
	Total     int `json:"total"`
	Addressed int `json:"addressed"` // that have all requested addresses; with --observe, that have any address
	Announced int `json:"announced"` // all of whose addresses are announced; with --observe, would be
	// Reached are those of them that other nodes have reached as clients would.
	Reached int `json:"reached"`
	// Unreachable are those that clients reach at none of their addresses.
	Unreachable int `json:"unreachable"`
}

type Sessions struct {
	Total       int `json:"total"`
	Established int `json:"established"`
}

// Known reports whether everything was read that is not optional.
func (st Status) Known() bool {
	return Complete(st.Unread)
}

// NeedsAttention reports whether something is wrong, or could be without being seen.
func (st Status) NeedsAttention() bool {
	isProblem := func(f Finding) bool { return !f.isNote() }
	return st.Verdict.Tone >= Warn || !st.Known() || slices.ContainsFunc(st.Findings, isProblem)
}

func StatusOf(s *Snapshot) Status {
	st := state(s)
	if s.absent() { // everything else follows from this
		namespace := object{kind: "Namespace", name: s.Namespace}
		st.Findings = []Finding{found(problem.NotInstalled, namespace, "it contains neither controllers nor speakers")}
		st.Absent, st.Unread = true, nil
	} else {
		st.Findings = keep(findings(s, &st), func(f Finding) bool {
			return !f.problem.Check.DoctorOnly && (!f.isNote() || f.Service() != "")
		})
	}
	st.Causes = causes(st.Findings, sufferers(s))
	st.Verdict = verdictOf(&st)
	return st
}

// state returns a Status without the findings.
func state(s *Snapshot) Status {
	st := Status{
		Cluster: s.Cluster, Controllers: controllers(s), Speakers: Speakers(s), Pools: Pools(s), Unread: s.Unread,
		down: map[string]bool{}, reached: map[string]bool{}, peers: Peers(s), only: s.only,
	}
	st.countServices(s)
	st.survival = Survival(s, st.Speakers)
	for _, p := range st.peers {
		if p.State != "Disabled" {
			st.Sessions.Total++
		}
		if p.Up() {
			st.Sessions.Established++
		}
	}
	return st
}

// Summary returns the first lines of a Status for people: names and values.
func (st Status) Summary() [][]Cell {
	if st.Absent {
		return nil
	}
	var t Table
	add := func(name, text string, tone Tone, input Input) {
		switch {
		case isUnread(st.Unread, input):
			text, tone = "not known", Warn
		case tone == Good && !st.Known():
			tone = Plain // nothing is known to be healthy
		}
		t.add(name, Cell{text, tone})
	}
	c := st.Controllers
	controllers, tone := fmt.Sprintf("%d of %d ready", c.Ready, c.Desired), Good
	if c.Leader != "" {
		controllers += ", leader " + c.Leader
	}
	if c.Observing {
		controllers, tone = controllers+", only observing", Warn
	}
	if c.Ready < c.Desired || c.Ready == 0 {
		tone = Bad
	}
	add("Controllers", controllers, tone, InputDeployment)

	ready, observing := 0, 0
	for _, sp := range st.Speakers {
		if sp.Observing {
			observing++
		}
		if sp.State == SpeakerReady {
			ready++
		}
	}
	speakers, tone := fmt.Sprintf("%d of %d ready", ready, len(st.Speakers)), Good
	if observing > 0 {
		speakers, tone = fmt.Sprintf("%s, %d only observing", speakers, observing), Warn
	}
	if ready < len(st.Speakers) || ready == 0 {
		tone = Bad
	}
	add("Speakers", speakers, tone, InputSpeakers)
	for _, c := range stillServing(st.Speakers) {
		add("Maintenance", "node "+c.String(), Plain, "")
	}
	for _, sp := range st.Speakers {
		if sp.avoided {
			add("Maintenance", "routers still avoid node "+sp.Node+" after its cordon (heraldctl explain service says why)", Plain, "")
		}
	}

	addressed, announced := "%d, %d with their addresses", ", %d announced"
	if c.Observing {
		addressed, announced = "%d, %d with an address from another load balancer", ", %d of them would be announced"
	}
	n, tone := st.Services, Good
	services, least := fmt.Sprintf(addressed, n.Total, n.Addressed), n.Addressed
	if !isUnread(st.Unread, InputAnnouncements) {
		services, least = services+fmt.Sprintf(announced, n.Announced), min(least, n.Announced)
	}
	if least < n.Total || n.Unreachable > 0 {
		tone = Warn
	}
	add("Services", services, tone, "")
	if names := st.unchecked(); len(names) > 0 && st.Verdict.Tone == Good {
		add("Not checked", text.First(names, maxAffected)+" (heraldctl test says why)", Plain, "")
	}
	if st.survival.Text != "" {
		add(Connections, st.survival.Text, st.survival.Tone, InputSpeakers)
	}

	if n := st.Sessions; n.Total > 0 {
		tone = Good
		if n.Established < n.Total {
			tone = Bad
		}
		add("BGP sessions", fmt.Sprintf("%d of %d established", n.Established, n.Total), tone, "")
	}
	if len(st.Pools) > 0 {
		free := 0
		for _, p := range st.Pools {
			if p.State == StateAvailable {
				free++
			}
		}
		tone = Good // unless a rule has found a problem: a pool may have only the addresses that it needs
		if slices.ContainsFunc(st.Findings, func(f Finding) bool { return f.object.kind == KindPool }) {
			tone = Warn
		}
		add("Pools", fmt.Sprintf("%d, %d with addresses for new Services", len(st.Pools), free), tone, InputConfiguration)
	}
	return t.Rows
}

// unchecked returns the announced Services with an address that no reachability check has reached, sorted.
func (st Status) unchecked() []string {
	return keep(slices.Sorted(maps.Keys(st.reached)), func(name string) bool { return !st.reached[name] })
}
