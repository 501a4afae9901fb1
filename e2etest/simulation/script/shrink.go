package script

import (
	"cmp"
	"slices"
	"time"
)

// Shrink simplifies a script for as long as it still fails: it removes steps, nodes and settings, and rounds times.
func Shrink(s Script, fails func(Script) bool) Script {
	return shrink(s, fails, fewerSteps, smallerCluster, fewerNodesInSteps, rounderTimes)
}

// Shorten only removes steps, which takes few attempts.
func Shorten(s Script, fails func(Script) bool) Script { return shrink(s, fails, fewerSteps) }

func shrink(s Script, fails func(Script) bool, ways ...func(Script) []edit) Script {
	passed := map[string]bool{} // by text
	for shrunk := true; shrunk; {
		shrunk = false
		for _, edits := range ways {
			for _, change := range edits(s) {
				simpler := s.clone()
				change(&simpler)
				text := simpler.String()
				if passed[text] || text == s.String() || simpler.validate() != nil {
					continue
				}
				if passed[text] = !fails(simpler); !passed[text] {
					s, shrunk = simpler, true
				}
			}
		}
	}
	return s
}

// edit simplifies a script. It also applies after the edits before it in its list.
type edit func(*Script)

func (s Script) clone() Script {
	s.Steps = slices.Clone(s.Steps)
	for i := range s.Steps {
		s.Steps[i].Nodes = slices.Clone(s.Steps[i].Nodes)
	}
	return s
}

func fewerSteps(s Script) []edit {
	edits := []edit{func(s *Script) { s.Stranger = "" }}
	for i := range slices.Backward(s.Steps) {
		edits = append(edits, func(s *Script) { s.Steps = slices.Delete(s.Steps, i, i+1) })
	}
	return edits
}

func smallerCluster(s Script) []edit {
	edits := []edit{func(s *Script) { s.Option = "" }, func(s *Script) { s.Networks = 1 }}
	for _, node := range slices.Backward(s.NodeNames()) {
		edits = append(edits, func(s *Script) { s.removeNode(node) })
	}
	return edits
}

// removeNode removes a node. The last one gets its name.
func (s *Script) removeNode(node string) {
	last := s.NodeNames()[s.Nodes-1]
	s.Nodes--
	for i := range s.Steps {
		step := &s.Steps[i]
		step.remove(node)
		if at := slices.Index(step.Nodes, last); at >= 0 {
			step.Nodes[at] = node
			slices.Sort(step.Nodes)
		}
	}
}

func (s *Step) remove(node string) {
	s.Nodes = slices.DeleteFunc(s.Nodes, func(n string) bool { return n == node })
}

func fewerNodesInSteps(s Script) (edits []edit) {
	for i, step := range s.Steps {
		for _, node := range step.Nodes {
			edits = append(edits, func(s *Script) { s.Steps[i].remove(node) })
		}
	}
	return edits
}

// rounderTimes rounds up. Shorter faults would only just break the rule, and not in each run.
func rounderTimes(s Script) (edits []edit) {
	for _, unit := range []time.Duration{5 * time.Second, time.Second} {
		for i := range slices.Backward(s.Steps) {
			edits = append(edits,
				func(s *Script) { s.roundUp(&s.Steps[i].For, unit) },
				func(s *Script) { s.roundUp(&s.Steps[i].At, unit) })
		}
	}
	return edits
}

// roundUp rounds a time of the script, unless that changes the order of events. It could then show another fault.
func (s *Script) roundUp(d *time.Duration, unit time.Duration) {
	exact, order := *d, s.order()
	if *d = (exact + unit - 1).Truncate(unit); !slices.Equal(order, s.order()) {
		*d = exact
	}
}

// order compares the beginnings and ends of all steps.
func (s *Script) order() (out []int) {
	for _, x := range s.Steps {
		for _, y := range s.Steps {
			out = append(out, cmp.Compare(x.At, y.At), cmp.Compare(x.At, y.End()), cmp.Compare(x.End(), y.End()))
		}
	}
	return out
}
