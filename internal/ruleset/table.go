// Package ruleset describes nftables tables as values. Each value prints itself as nft lists it, so a rule reads the same
// in Go, in a test and on a node. Package netfilter writes the values into the kernel.
//
// The package has only what nft can list and load again, from version 1.0.6 on. Administrators save their firewall with
// "nft list ruleset", and firewalld reads all tables: one rule that nft does not understand breaks both.
package ruleset

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Family is the address family of a table.
type Family string

const (
	IPv4   Family = "ip"
	IPv6   Family = "ip6"
	Netdev Family = "netdev"
)

// Table is an nftables table. A table without chains stands for one that does not exist.
type Table struct {
	Family   Family
	Name     string
	Counters []string
	Sets     []Set
	Chains   []Chain
}

// Title returns the family and the name, as nft's commands take them.
func (t Table) Title() string { return string(t.Family) + " " + t.Name }

// Absent reports whether the table is not to exist.
func (t Table) Absent() bool { return len(t.Chains) == 0 }

func (t Table) String() string {
	var blocks []string
	for _, name := range t.Counters {
		blocks = append(blocks, block("counter "+name))
	}
	for _, s := range t.Sets {
		blocks = append(blocks, s.String())
	}
	for _, c := range t.Chains {
		blocks = append(blocks, c.String())
	}
	return block("table "+t.Title(), strings.Join(blocks, "\n\n"))
}

// block returns a heading, and lines in braces.
func block(heading string, lines ...string) string {
	out := []string{heading + " {"}
	for line := range strings.Lines(strings.Join(lines, "\n")) {
		out = append(out, strings.TrimRight("\t"+line, "\t\n"))
	}
	return strings.Join(append(out, "}"), "\n")
}

// Chain is a list of rules.
type Chain struct {
	Name  string
	Hook  Hook // the zero Hook if only rules lead here
	Rules []Rule
}

func (c Chain) String() string {
	var lines []string
	if c.Hook != (Hook{}) {
		lines = append(lines, c.Hook.String())
	}
	for _, r := range c.Rules {
		lines = append(lines, r.String())
	}
	return block("chain "+c.Name, lines...)
}

// Hook says where the kernel runs a chain. Its policy is always accept.
type Hook struct {
	Type     ChainType
	At       Point
	Device   Interface // for Ingress and Egress
	Priority int
}

// ChainType is the type of a chain with a hook.
type ChainType string

const (
	Filter ChainType = "filter"
	NAT    ChainType = "nat"
)

// Point is a place on the way of a packet through the kernel.
type Point string

const (
	Ingress     Point = "ingress"
	Prerouting  Point = "prerouting"
	Forwarding  Point = "forward"
	Output      Point = "output"
	Postrouting Point = "postrouting"
	Egress      Point = "egress"
)

func (h Hook) String() string {
	device := ""
	if h.Device.Name != "" {
		device = " device " + h.Device.Value().Text
	}
	return fmt.Sprintf("type %s hook %s%s priority %d; policy accept;", h.Type, h.At, device, h.Priority)
}

// Rule is a list of statements. It ends at the first one that does not match.
type Rule struct {
	Statements []Statement
	Comment    string // at most 127 bytes
}

// NewRule returns a rule with these statements.
func NewRule(statements ...Statement) Rule { return Rule{Statements: statements} }

// Then returns the rule with further statements.
func (r Rule) Then(statements ...Statement) Rule {
	r.Statements = slices.Concat(r.Statements, statements)
	return r
}

// Because returns the rule with a comment.
func (r Rule) Because(comment string) Rule {
	r.Comment = comment
	return r
}

func (r Rule) String() string {
	if r.Comment == "" {
		return join(r.Statements, " ")
	}
	return fmt.Sprintf("%s comment %q", join(r.Statements, " "), r.Comment)
}

// Set is a named set or map.
type Set struct {
	Name string
	// Key are fields that have the types of the key's parts.
	Key []*Field
	// Data is a field that has the type of a map's values, or Verdicts. It is nil for a set.
	Data *Field
	// Ranges means that each key is a Range.
	Ranges bool
	// Size is the maximum number of elements that rules add, each with a timeout (see Remember). It is 0 if the set has Elements.
	Size int
	// Formerly is the name under which an earlier version had a dynamic set of another type, whose elements this one takes over.
	Formerly string
	Comment  string
	Elements []Element
	// Without are keys that the set must not have. They matter only if it lists just some of its Elements.
	Without []Value
}

// Element is an element of a set or map.
type Element struct {
	Key  Value
	Data fmt.Stringer // a Value or a Verdict; nil in a set
	// Timeout is only for an element that is added to a dynamic set.
	Timeout time.Duration
}

func (e Element) String() string {
	if e.Data == nil {
		return e.Key.Text
	}
	return fmt.Sprintf("%s : %s", e.Key, e.Data)
}

// Dynamic reports whether rules add the elements.
func (s Set) Dynamic() bool { return s.Size > 0 }

// NeedsTypeof reports whether the set must be declared by its fields, because nft has no name for one of their types.
func (s Set) NeedsTypeof() bool {
	unnamed := func(f *Field) bool { return f != nil && f.Type.Name == "" }
	return unnamed(s.Data) || slices.ContainsFunc(s.Key, unnamed)
}

func (s Set) String() string {
	kind, declaration, name := "set", "type ", func(f *Field) string { return f.Type.Name }
	if s.NeedsTypeof() {
		declaration, name = "typeof ", (*Field).String
	}
	var key []string
	for _, f := range s.Key {
		key = append(key, name(f))
	}
	declaration += strings.Join(key, " . ")
	if s.Data != nil {
		kind, declaration = "map", declaration+" : "+name(s.Data)
	}
	lines := []string{declaration}
	if s.Dynamic() {
		lines = append(lines, fmt.Sprint("size ", s.Size), "flags dynamic,timeout")
	}
	if s.Ranges {
		lines = append(lines, "flags interval")
	}
	if s.Comment != "" {
		lines = append(lines, fmt.Sprintf("comment %q", s.Comment))
	}
	if len(s.Elements) > 0 {
		lines = append(lines, "elements = { "+join(s.Elements, ",\n\t     ")+" }")
	}
	return block(kind+" "+s.Name, lines...)
}

func join[T fmt.Stringer](all []T, separator string) string {
	texts := make([]string, len(all))
	for i, one := range all {
		texts[i] = one.String()
	}
	return strings.Join(texts, separator)
}
