// Package problem declares everything that can be wrong with a cluster, each once: its name, where it is reported, how
// severe it is, which Services suffer, and what to do.
//
// Speakers make their conditions from these declarations. heraldctl status, doctor and explain and the web page take
// severity and remedy from them, and docs/problems.md is generated from them. The package never finds a problem.
package problem

import "slices"

// Problem describes one kind of problem. Problems can be compared.
type Problem struct {
	ID       string // CamelCase. It is the reason that heraldctl prints, and it never changes
	Check    Check  // of heraldctl doctor
	Severity Severity
	Affects  Affected

	// Condition and Reason are how the API reports the problem. They are empty if only heraldctl finds it.
	Condition Condition
	Reason    string

	Meaning string
	// Remedy is what to do, in full: users of an image have no manual. NAMESPACE and NAME stand for those of the
	// object. See also Variant.
	Remedy string
}

// Condition is a type of condition of a kind of object.
type Condition struct{ Kind, Type string }

// Severity is how urgent a problem is.
type Severity string

// The values of Severity.
const (
	Error   Severity = "error"
	Warning Severity = "warning"
	// Note is a limit that only some users meet. It changes no exit code.
	Note Severity = "note"
)

// Affected says which Services lose clients through a problem.
type Affected string

// The values of Affected, in addition to those for nodes.
const (
	Nobody     Affected = ""
	TheService Affected = "the Service"
	Holders    Affected = "the Services with this address"
)

// declared are all problems.
var declared []Problem

func declare(p Problem) Problem {
	declared = append(declared, p)
	return p
}

// All returns all problems.
func All() []Problem { return slices.Clone(declared) }

// Reasons are problems that differ only in the reason that Herald reports for them.
type Reasons struct {
	common Problem
	all    []reason
}

type reason struct{ name, meaning, remedy string }

// declareReasons declares a problem for each reason. common has the fields that they share.
func declareReasons(common Problem, all []reason) Reasons {
	r := Reasons{common, all}
	for _, one := range all {
		declare(r.Of(one.name))
	}
	return r
}

// Of returns the problem with a reason. That of a later version has neither meaning nor remedy.
func (r Reasons) Of(name string) Problem {
	p := r.common
	p.ID, p.Reason = name, name
	if i := slices.IndexFunc(r.all, func(one reason) bool { return one.name == name }); i >= 0 {
		p.Meaning, p.Remedy = r.all[i].meaning, r.all[i].remedy
	}
	return p
}
