package ruleset

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Statement is a part of a rule: one of the types in this file.
type Statement interface {
	fmt.Stringer
	statement()
}

func (Match) statement()       {}
func (Between) statement()     {}
func (InPrefix) statement()    {}
func (AnyFlag) statement()     {}
func (FlagsDiffer) statement() {}
func (OneOf) statement()       {}
func (InSet) statement()       {}
func (OverLimit) statement()   {}
func (Verdict) statement()     {}
func (VerdictMap) statement()  {}
func (Assign) statement()      {}
func (Remember) statement()    {}
func (Count) statement()       {}
func (Copy) statement()        {}
func (Forward) statement()     {}
func (SourceNAT) statement()   {}
func (DestNAT) statement()     {}

// Operator is how a Match compares.
type Operator string

const (
	Equal    Operator = "=="
	NotEqual Operator = "!="
	Less     Operator = "<"
	Greater  Operator = ">"
)

// Match compares an expression with a constant.
type Match struct {
	Left     Expression
	Operator Operator
	Right    Value
}

// Is matches if an expression has a value.
func Is(e Expression, v Value) Match { return Match{e, Equal, v} }

// IsNot matches if an expression has another value.
func IsNot(e Expression, v Value) Match { return Match{e, NotEqual, v} }

// Below matches if a field is less than a value.
func Below(f *Field, v Value) Match { return Match{f, Less, v} }

// Above matches if a field is greater than a value.
func Above(f *Field, v Value) Match { return Match{f, Greater, v} }

func (m Match) String() string {
	if _, isField := m.Left.(*Field); isField && m.Operator == Equal {
		return fmt.Sprintf("%s %s", m.Left, m.Right)
	}
	return fmt.Sprintf("%s %s %s", m.Left, m.Operator, m.Right)
}

// Between matches if a field is in a range, which includes both ends.
type Between struct {
	Field       *Field
	First, Last Value
}

func (b Between) String() string { return fmt.Sprintf("%s %s-%s", b.Field, b.First, b.Last) }

// InPrefix matches if an address is in a prefix.
type InPrefix struct {
	Field  *Field
	Prefix netip.Prefix
}

func (p InPrefix) String() string {
	if p.Prefix.IsSingleIP() {
		return fmt.Sprintf("%s %s", p.Field, p.Prefix.Addr())
	}
	return fmt.Sprintf("%s %s", p.Field, p.Prefix.Masked())
}

// AnyFlag matches if a field has at least one of some flags.
type AnyFlag struct {
	Field *Field
	Flags Value
}

func (a AnyFlag) String() string { return fmt.Sprintf("%s %s", a.Field, a.Flags) }

// FlagsDiffer matches unless a field has exactly the flags From, of those in Among.
type FlagsDiffer struct {
	Field       *Field
	From, Among Value
}

func (f FlagsDiffer) String() string { return fmt.Sprintf("%s != %s / %s", f.Field, f.From, f.Among) }

// OneOf matches if a field has one of several values.
type OneOf struct {
	Field  *Field
	Values []Value
}

func (o OneOf) String() string { return fmt.Sprintf("%s { %s }", o.Field, join(o.Values, ", ")) }

// InSet matches if a set has a key, or with Not, if it lacks the key. Kernels before Linux 6.5 refuse a map here.
type InSet struct {
	Key Expression
	Set string
	Not bool
}

// In matches if a set has a key.
func In(key Expression, set string) InSet { return InSet{Key: key, Set: set} }

// NotIn matches if a set lacks a key.
func NotIn(key Expression, set string) InSet { return InSet{Key: key, Set: set, Not: true} }

func (i InSet) String() string {
	if i.Not {
		return fmt.Sprintf("%s != @%s", i.Key, i.Set)
	}
	return fmt.Sprintf("%s @%s", i.Key, i.Set)
}

// OverLimit matches the packets beyond a rate.
type OverLimit struct{ PerSecond, Burst int }

func (o OverLimit) String() string {
	return fmt.Sprintf("limit rate over %d/second burst %d packets", o.PerSecond, o.Burst)
}

// Verdict ends a rule, and says what follows.
type Verdict struct{ Kind, Chain string }

var (
	Accept = Verdict{Kind: "accept"}
	Drop   = Verdict{Kind: "drop"}
	Return = Verdict{Kind: "return"}
)

// Jump runs a chain, and then the next rule.
func Jump(chain string) Verdict { return Verdict{"jump", chain} }

// Goto runs a chain instead of the rest of this one.
func Goto(chain string) Verdict { return Verdict{"goto", chain} }

func (v Verdict) String() string { return strings.TrimSpace(v.Kind + " " + v.Chain) }

// VerdictMap ends a rule with the verdict that a map has for a key. If it has none, the next rule follows.
type VerdictMap struct {
	Key Expression
	Map string
}

func (v VerdictMap) String() string { return fmt.Sprintf("%s vmap @%s", v.Key, v.Map) }

// Assign changes a field.
type Assign struct {
	Field *Field
	To    Expression
}

func (a Assign) String() string { return fmt.Sprintf("%s set %s", a.Field, a.To) }

// Change is what Remember does with a key.
type Change string

const (
	Add    Change = "add"    // an element that exists stays as it is
	Update Change = "update" // an element that exists gets a new timeout
	Delete Change = "delete"
)

// Remember changes a dynamic set or map. For a map, each field of the key must begin within the key's first 16 bytes, or nft
// 1.0.6 aborts when it loads the rule.
type Remember struct {
	Change  Change
	Set     string
	Key     Expression
	Timeout time.Duration // whole seconds; 0 for Delete
	Data    *Field        // for a map, also with Delete
}

func (r Remember) String() string {
	element := r.Key.String()
	if r.Timeout > 0 {
		element += " timeout " + durationText(r.Timeout)
	}
	if r.Data != nil {
		element += " : " + r.Data.Name
	}
	return fmt.Sprintf("%s @%s { %s }", r.Change, r.Set, element)
}

// Count counts a packet with one of the table's counters.
type Count struct{ Counter string }

func (c Count) String() string { return fmt.Sprintf("counter name %q", c.Counter) }

// Copy sends a copy of the packet through an interface.
type Copy struct {
	Device Interface
	// Gateway is the next hop in the tables of IPv4 and IPv6. There, the kernel lowers the TTL of a copy at Prerouting.
	Gateway netip.Addr
	// TEE uses iptables' target instead of nftables' own expression, for kernels that have only the former, such as that of Talos.
	TEE bool
}

func (c Copy) String() string {
	if c.Gateway.IsValid() {
		return fmt.Sprintf("dup to %s device %s", c.Gateway, c.Device.Value())
	}
	return "dup to " + c.Device.Value().Text
}

// Forward sends the packet itself through an interface. After a Copy and Drop, its sender would believe that it was lost.
type Forward struct{ Device Interface }

func (f Forward) String() string { return "fwd to " + f.Device.Value().Text }

// SourceNAT translates the source of a new connection. The rule must have matched the transport protocol.
type SourceNAT struct {
	Address, Port Expression
	LastPort      Expression // nil unless the kernel may choose among the ports from Port to this one
}

func (s SourceNAT) String() string {
	address := s.Address.String()
	if strings.Contains(address, ":") {
		address = "[" + address + "]"
	}
	if s.LastPort == nil {
		return fmt.Sprintf("snat to %s:%s", address, s.Port)
	}
	return fmt.Sprintf("snat to %s:%s-%s", address, s.Port, s.LastPort)
}

// DestNAT translates the destination address of a new connection.
type DestNAT struct{ Address netip.Addr }

func (d DestNAT) String() string { return "dnat to " + d.Address.String() }
