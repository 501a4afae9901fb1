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
type Paths map[Path]pathState

type pathState struct {
	returned   time.Time // when a probe last came back; zero if none has
	failing    time.Time // since when probes are lost; zero if they are not
	silent     bool
	unattended bool
}

// Of returns the state of a Table's paths, and forgets all others.
func (p Paths) Of(t Table) Paths {
	out := make(Paths, len(t.Paths))
	for _, path := range t.Paths {
		s := p[path]
		s.unattended = slices.Contains(t.Unattended, path.Node)
		out[path] = s
	}
	return out
}

// SetUnattended treats all paths like those to an unattended node, until the next call of Of. That is for a node that is
// unattended itself, and so learns of no death by gossip.
func (p Paths) SetUnattended() {
	for path, s := range p {
		s.unattended = true
		p[path] = s
	}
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
		if s, isUsed := p[path]; isUsed {
			p[path] = s.after(slices.Contains(lost, path), now)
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

// OnWorkingSubnets returns the probed paths on whose subnet any probe has come back. On the others, this node may be cut off itself.
func OnWorkingSubnets(probed, lost []Path) []Path {
	works := map[Subnet]bool{}
	for _, path := range probed {
		works[path.Subnet] = works[path.Subnet] || !slices.Contains(lost, path)
	}
	return slices.DeleteFunc(slices.Clone(probed), func(path Path) bool { return !works[path.Subnet] })
}

// Silent returns the paths on which holders must not be asked.
func (p Paths) Silent() []Path { return p.where(func(s pathState) bool { return s.silent }) }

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
