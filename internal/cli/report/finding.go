package report

import (
	"cmp"
	"slices"
	"time"

	"heraldlb.io/herald/internal/problem"
)

// Finding is a problem of an object, and what a user can do about it.
type Finding struct {
	Severity string `json:"severity"`
	Object   string `json:"object"` // kind/name or kind/namespace/name
	Reason   string `json:"reason"` // the ID of the problem
	Message  string `json:"message"`
	Remedy   string `json:"remedy,omitempty"`
	// Since is when the problem began, if this is known.
	Since time.Time `json:"since,omitzero"`

	problem problem.Problem
	object  object
	address string // the only affected address; empty if there can be several
	node    string // that has the problem, or would announce the address
	pool    string // that it is about, if that is known
	cause   cause  // findings with the same one become one Cause
	summary string // the message about all findings with the same cause, if it differs from Message
}

// object names an object of the cluster.
type object struct{ kind, namespace, name string }

// key returns namespace/name, or the name of an object without a namespace.
func (o object) key() string {
	if o.namespace == "" {
		return o.name
	}
	return o.namespace + "/" + o.name
}

func (o object) String() string { return o.kind + "/" + o.key() }

// The severities of a Finding and of a Diagnostic.
const (
	SeverityError   = string(problem.Error)
	SeverityWarning = string(problem.Warning)
	SeverityNote    = string(problem.Note)
)

// found returns the Finding that an object has a problem. All findings of a problem have one cause, unless the
// caller sets another.
func found(p problem.Problem, o object, message string) Finding {
	f := Finding{
		Severity: string(p.Severity), Object: o.String(), Reason: p.ID, Message: message, Remedy: remedyFor(p, o),
		problem: p, object: o, cause: cause{problem: p},
	}
	if o.kind == problem.KindSpeaker {
		f.node = o.name
	}
	return f
}

func (f Finding) since(t time.Time) Finding {
	f.Since = t
	return f
}

// alone makes a Finding a cause of its own.
func (f Finding) alone() Finding {
	f.cause.subject = f.Object + " " + f.Message
	return f
}

// Service returns namespace/name of the Service that has the problem, or "" if another kind of object has it.
func (f Finding) Service() string {
	if f.object.kind != problem.KindService {
		return ""
	}
	return f.object.key()
}

func (f Finding) isError() bool { return f.Severity == SeverityError }
func (f Finding) isNote() bool  { return f.Severity == SeverityNote }

func (f Finding) Tone() Tone {
	return [...]Tone{Bad, Warn, Plain}[f.rank()]
}

// rank is 0 for an error, 1 for a warning and 2 for a note.
func (f Finding) rank() int {
	switch f.Severity {
	case SeverityError:
		return 0
	case SeverityNote:
		return 2
	}
	return 1
}

// sorted sorts findings: errors first, then by object and reason. It never returns nil, which would be null in JSON.
func sorted(all []Finding) []Finding {
	slices.SortStableFunc(all, func(x, y Finding) int {
		return cmp.Or(cmp.Compare(x.rank(), y.rank()), cmp.Compare(x.Object, y.Object), cmp.Compare(x.Reason, y.Reason))
	})
	if all == nil {
		return []Finding{}
	}
	return all
}

// rules find all problems of package problem.
var rules = []func(*Snapshot, *Status) []Finding{
	kubernetesVersion, missingCRDs, missingRights, controllerProblems, podProblems,
	lowMemoryLimits, ignoredReports,
	versionSkew, outdatedPrograms, observingPrograms,
	otherLoadBalancers, assigningPlugins, excludedNodes,
	unreadySpeakers, brokenServicePaths, nodeProblems, addressConflicts, kernelAnswers, brokenSessions,
	invalidConfiguration, emptyPools, usedAddresses, poolsWithCilium,
	waitingServices, ignoredAnnotations, egressProblems,
}

// findings applies all rules.
func findings(s *Snapshot, st *Status) []Finding {
	var all []Finding
	for _, rule := range rules {
		for _, f := range rule(s, st) {
			all = append(all, s.fitted(f))
		}
	}
	return sorted(all)
}
