package election

import "slices"

// WithPods returns the Field of an address whose pods are on these nodes, which are sorted. They come first among equals: a
// connection through another node would also end with that one. The cost grows with these nodes, and not with all candidates.
//
// A cordon counts against such a node only if another one has pods too. Otherwise the address would move twice in a drain.
func (f *Field) WithPods(nodes []string) *Field {
	if len(nodes) == 0 || f.best == nil {
		return f
	}
	heirs := where(nodes, f.IsAmongBest)
	if len(heirs) == 0 {
		heirs = where(nodes, f.isOnlyCordoned)
	}
	near := *f
	near.pods = nodes
	if len(heirs) > 0 {
		near.heirs = heirs
		near.steer = !slices.ContainsFunc(heirs, func(node string) bool { return !f.Candidate(node).Steers })
	}
	return &near
}

func where(nodes []string, is func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !is(node) })
}

// isOnlyCordoned reports whether a node would be an heir without its cordon, and can hand the address over when its pods leave.
func (f *Field) isOnlyCordoned(node string) bool {
	c := f.Candidate(node)
	if c == nil || !c.mayInherit() || !c.Steers {
		return false
	}
	uncordoned := *c
	uncordoned.Cordoned = false
	return uncordoned.compare(f.best) <= 0
}

func (f *Field) hasPods(node string) bool {
	_, has := slices.BinarySearch(f.pods, node)
	return has
}

// misplaced returns why the heirs are better than an owner that may stay, or Fit.
func (f *Field) misplaced(owner *Candidate) Reason {
	heir := f.Candidate(f.heirs[0])
	servesAsWell := heir.inheriting()&^standingCordoned == owner.keeping()
	leavesPods := f.hasPods(owner.Node) && !f.hasPods(heir.Node)
	reachesPods := !f.hasPods(owner.Node) && f.hasPods(heir.Node)
	switch {
	case !owner.Steers || !f.steer || !servesAsWell || leavesPods:
		return Fit
	case owner.Cordoned && !heir.Cordoned:
		return Cordoned
	case reachesPods && heir.Weight >= owner.Weight:
		return PodElsewhere
	}
	return Fit
}
