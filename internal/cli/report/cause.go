package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/problem"
)

// Cause is what several findings have in common. Its own Finding describes all of them. Its Since is when half of them had begun: an old problem
// of one node does not hide when the router died.
type Cause struct {
	Finding
	Findings int      `json:"findings"`           // how many findings it has
	Services int      `json:"services"`           // how many Services suffer
	Affected []string `json:"affected,omitempty"` // the first of them, or else the first objects of the findings

	First    []Finding `json:"-"` // the first ones
	services []string  // all that suffer, sorted
	objects  []string  // of the findings that the Cause describes
}

// cause is the problem from which findings follow, and what it is about: an address, a pool or a router. The subject is
// empty if findings about all objects belong together.
type cause struct {
	problem problem.Problem
	subject string
}

// More returns the number of findings that are not in First.
func (c Cause) More() int { return c.Findings - len(c.First) }

// The lengths of Affected and First.
const maxAffected, maxListed = 3, 50

// causes combines findings with the same cause.
// Errors are first, and of these the ones from which most Services suffer.
func causes(all []Finding, suffering func(Finding) []string) []Cause {
	groups, order := map[cause][]Finding{}, []cause{}
	for _, f := range all {
		if groups[f.cause] == nil {
			order = append(order, f.cause)
		}
		groups[f.cause] = append(groups[f.cause], f)
	}
	out := []Cause{}
	for _, key := range order {
		services := map[string]bool{}
		for _, f := range groups[key] {
			for _, name := range suffering(f) {
				services[name] = true
			}
		}
		out = append(out, causeOf(key, groups[key], slices.Sorted(maps.Keys(services))))
	}
	slices.SortStableFunc(out, func(x, y Cause) int {
		return cmp.Or(x.rank()-y.rank(), y.Services-x.Services, y.Findings-x.Findings)
	})
	return out
}

// causeOf returns the Cause of sorted findings.
// Those that have its problem describe it, and the others follow from them.
func causeOf(key cause, all []Finding, services []string) Cause {
	own := keep(all, func(f Finding) bool { return f.problem == key.problem })
	if len(own) == 0 {
		own = all
	}
	c := Cause{
		Finding: own[0], Findings: len(all), First: all[:min(len(all), maxListed)],
		Services: len(services), services: services,
	}
	c.Severity = all[0].Severity // the worst
	var began []time.Time
	for _, f := range own {
		c.objects = append(c.objects, f.object.key())
		if !f.Since.IsZero() {
			began = append(began, f.Since)
		}
	}
	c.objects = slices.Compact(c.objects)
	if len(began) > 0 {
		slices.SortFunc(began, time.Time.Compare)
		c.Since = began[(len(began)-1)/2]
	}
	if len(all) > 1 {
		c.Message = commonMessage(own)
	}
	c.Affected = services
	if len(c.objects) > 1 {
		c.Object = Count(len(c.objects), c.object.kind)
		if len(services) == 0 {
			c.Affected = c.objects
		}
	}
	c.Affected = c.Affected[:min(len(c.Affected), maxAffected)]
	return c
}

// commonMessage returns what all sorted findings say, or else what the first one says.
func commonMessage(all []Finding) string {
	general := func(f Finding) string { return cmp.Or(f.summary, f.Message) }
	switch first := all[0]; {
	case !slices.ContainsFunc(all, func(f Finding) bool { return general(f) != general(first) }):
		return general(first)
	case first.object == all[len(all)-1].object:
		return first.Message
	default:
		return "for example, " + first.object.key() + ": " + first.Message
	}
}

// Concerned are the Services that suffer from a Cause, or else the objects that have its problem.
type Concerned struct {
	Before, After string // the words around the names
	Names         []string
	AreServices   bool
}

// Concerned has no names if Object says whom the Cause concerns.
func (c Cause) Concerned() Concerned {
	out, total := Concerned{Names: c.Affected, AreServices: c.Services > 0 || c.Service() != ""}, len(c.objects)
	switch {
	case c.Services > 0 && c.Service() == "":
		total, out.Before = c.Services, "affects "
	case total == 1:
		return Concerned{}
	}
	if more := total - len(c.Affected); more > 0 {
		out.After = fmt.Sprintf(" and %s more", thousands(more))
	}
	return out
}

func (c Concerned) String() string { return c.Before + strings.Join(c.Names, ", ") + c.After }

// Details returns lines with when the Cause began, who suffers, and what to do.
func (c Cause) Details(now time.Time) (lines []string) {
	line := Since(now, c.Since)
	if names := c.Concerned().String(); names != "" {
		lines, line = append(lines, strings.TrimPrefix(line+": "+names, ": ")), ""
	}
	if c.Remedy != "" {
		line = strings.TrimSpace(line + " -> " + c.Remedy)
	}
	if line != "" {
		lines = append(lines, line)
	}
	return lines
}

// Since returns when something began, and how long ago. It is empty if this is unknown.
func Since(now, then time.Time) string {
	if then.IsZero() {
		return ""
	}
	then = then.In(now.Location())
	format := "15:04"
	if then.Format(time.DateOnly) != now.Format(time.DateOnly) {
		format = "2 Jan 15:04"
	}
	text := "since " + then.Format(format)
	if age := Age(now, then); age != "0s" {
		text += " (" + age + ")"
	}
	return text
}
