package steering

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/text"
)

// Path is the way on which this node asks a holder.
type Path struct {
	Subnet
	Node string
}

const (
	// firstPatience is like Patience, for a path on which no probe has come back yet. The holder may have to learn of this node.
	// Meanwhile, the searches that pass it are lost.
	firstPatience = 2 * time.Second
	// provenFor is how long a path that works is not probed again. Rounds of probes are five seconds apart.
	provenFor = 4 * time.Second
	// pathsPerRound limits how many working paths a round probes. Otherwise, probes would grow with the square of the cluster.
	pathsPerRound = 32
)

// Paths remembers which paths have lately been seen to work. A new one counts as working, so that no move waits for a probe.
//
//	new ── a probe comes back ──> works ── probes are lost for Patience ──> silent ── a probe comes back ──> works
//	new ── probes are lost for firstPatience ──> silent
//
// Nobody restores the rules of an unattended node, and it is often under maintenance. It is probed all the time, and gets no patience.
//
// Searches do not begin to ask any node without a speaker before a probe has come back. If its rules are gone, or do not know this
// node, it would end the connections of the nodes after it.
type Paths map[Path]pathState

type pathState struct {
	returned   time.Time // when a probe last came back; zero if none has
	failing    time.Time // since when probes are lost; zero if they are not
	silent     bool
	unattended bool
	unproven   bool // it is skipped until a probe has come back
}

// Of returns the state of a Table's paths, and forgets all others. isUsed reports whether the present rules ask on a path.
func (p Paths) Of(t Table, isUsed func(Path) bool) Paths {
	out := make(Paths, len(t.Paths))
	for _, path := range t.Paths {
		s, known := p[path]
		s.unattended = slices.Contains(t.Unattended, path.Node)
		s.unproven = t.LacksSpeaker(path.Node) && (s.unproven || !known && !isUsed(path))
		out[path] = s
	}
	return out
}

// isDoubtful reports whether a path is new, has lost its last probe, or leads to an unattended node.
func (s pathState) isDoubtful() bool {
	return s.returned.IsZero() || !s.failing.IsZero() || s.unattended
}

// Undecided reports whether some paths are to be probed again at once.
func (p Paths) Undecided() bool { return len(p.where(pathState.isDoubtful)) > 0 }

// Due returns the paths to probe now: the doubtful ones, and those that have waited longest.
func (p Paths) Due(now time.Time) []Path {
	old := p.where(func(s pathState) bool { return !s.isDoubtful() && now.Sub(s.returned) >= provenFor })
	slices.SortFunc(old, func(x, y Path) int { return p[x].returned.Compare(p[y].returned) })
	return append(p.where(pathState.isDoubtful), old[:min(len(old), pathsPerRound)]...)
}

// Add adds the outcome of a round.
func (p Paths) Add(probed, lost []Path, now time.Time) {
	for _, path := range probed {
		if s, exists := p[path]; exists {
			p[path] = s.after(slices.Contains(lost, path), now)
		}
	}
}

// AddAlone is like Add, for a node that has no speaker, and so learns of no death by gossip. A path that loses its probes is silent at
// once if others on its subnet work. If none does, this node may be cut off itself, so the round counts only for unattended nodes.
func (p Paths) AddAlone(probed, lost []Path, now time.Time) {
	works := map[Subnet]bool{}
	for _, path := range probed {
		works[path.Subnet] = works[path.Subnet] || !slices.Contains(lost, path)
	}
	for _, path := range probed {
		if s, exists := p[path]; exists && (works[path.Subnet] || s.unattended) {
			isLost := slices.Contains(lost, path)
			s = s.after(isLost, now)
			s.silent = isLost
			p[path] = s
		}
	}
}

func (s pathState) after(lost bool, now time.Time) pathState {
	if !lost {
		return pathState{returned: now, unattended: s.unattended}
	}
	if s.failing.IsZero() {
		s.failing = now
	}
	patience := Patience
	if s.returned.IsZero() {
		patience = firstPatience
	}
	s.silent = s.silent || s.unattended || now.Sub(s.failing) >= patience
	return s
}

// PathsToNeighbors returns the paths to the Neighbors.
func (t Table) PathsToNeighbors() (out []Path) {
	for _, n := range t.Neighbors {
		for _, node := range n.Nodes {
			out = append(out, Path{n.Subnet, node})
		}
	}
	return out
}

// Silent returns the paths whose probes are lost.
func (p Paths) Silent() []Path { return p.where(func(s pathState) bool { return s.silent }) }

// Skipped returns the paths on which holders must not be asked.
func (p Paths) Skipped() []Path {
	return p.where(func(s pathState) bool { return s.silent || s.unproven })
}

// where returns some of the paths, sorted.
func (p Paths) where(is func(pathState) bool) []Path {
	out := slices.DeleteFunc(slices.Collect(maps.Keys(p)), func(path Path) bool { return !is(p[path]) })
	slices.SortFunc(out, func(x, y Path) int {
		return cmp.Or(cmp.Compare(x.Node, y.Node), cmp.Compare(x.Interface, y.Interface), cmp.Compare(x.family(), y.family()))
	})
	return out
}

// NotAsked says which holders are not asked because their paths are silent. It is the zero Fault if there are none.
func NotAsked(silent []Path) Fault {
	if len(silent) == 0 {
		return Fault{}
	}
	var names []string
	for _, p := range silent {
		names = append(names, p.Node+" on "+p.Interface)
	}
	const format = "test packets do not come back from %s, so connections that move here from there are reset: " +
		"check that the speaker runs there, and that rp_filter is 0 or 2 on that network"
	return Fault{v1beta1.ReasonPeerNotAnswering, fmt.Sprintf(format, text.First(slices.Compact(names), 3))}
}
