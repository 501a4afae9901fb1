package report

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
)

// Finding is a problem of an object, and what a user can do about it.
type Finding struct {
	Severity string `json:"severity"`
	Object   string `json:"object"` // kind/name or kind/namespace/name
	Reason   string `json:"reason"` // CamelCase
	Message  string `json:"message"`
	Remedy   string `json:"remedy,omitempty"`
	// Since is when the problem began, if this is known.
	Since time.Time `json:"since,omitzero"`

	address string // the only affected address; empty if there can be several
	node    string // that would announce it
	service string // the Service that the finding is about
	down    bool   // clients cannot reach this Service at all
	// Findings with the same cause become one Cause, which those describe whose Reason starts its name. If it is empty, findings with the same
	// reason and the same general message belong together.
	cause   string
	summary string // the message about all findings with the same cause, if it differs from Message
}

// The severities of a Finding and of a Diagnostic.
const (
	SeverityError   = "error"
	SeverityWarning = "warning"
	SeverityNote    = "note" // only of a Diagnostic
)

func failure(object, reason, message, remedy string) Finding {
	return Finding{Severity: SeverityError, Object: object, Reason: reason, Message: message, Remedy: remedy}
}

func warning(object, reason, message, remedy string) Finding {
	return Finding{Severity: SeverityWarning, Object: object, Reason: reason, Message: message, Remedy: remedy}
}

func (f Finding) since(t time.Time) Finding {
	f.Since = t
	return f
}

func (f Finding) Tone() Tone {
	if f.Severity == SeverityError {
		return Bad
	}
	return Warn
}

// sorted sorts findings: errors first, then by object and reason. It never returns nil, which would be null in JSON.
func sorted(all []Finding) []Finding {
	slices.SortStableFunc(all, func(x, y Finding) int {
		return cmp.Or(cmp.Compare(x.Severity, y.Severity), cmp.Compare(x.Object, y.Object), cmp.Compare(x.Reason, y.Reason))
	})
	if all == nil {
		return []Finding{}
	}
	return all
}

// rule finds one kind of problem.
type rule struct {
	// id and name belong to the Check of heraldctl doctor. They are empty if doctor does not use the rule.
	id, name string
	status   bool // heraldctl status and the web page use the rule
	find     func(*Snapshot, *Status) []Finding
	inputs   []string // parts of the Snapshot without which the result is unknown
}

const crds = "CustomResourceDefinitions"

// unmeasured returns why nobody knows whether there is a problem, or an empty text. What was never measured is not fine.
func (r rule) unmeasured(st *Status) string {
	if !slices.Equal(r.inputs, speakersOnly) {
		return ""
	}
	if len(st.Speakers) == 0 {
		return "there are no speakers that could report it"
	}
	var nodes []string
	for _, sp := range st.Speakers {
		if r.id == "ServicePath" && sp.ServicePath == metav1.ConditionUnknown {
			nodes = append(nodes, sp.Node)
		}
	}
	if len(nodes) > 0 {
		return "no health check of a service proxy answers on " + reports.Nodes(nodes)
	}
	return ""
}

// rules are all rules, in the order of heraldctl doctor. To find a new kind of problem, add a rule.
var rules = []rule{
	{"KubernetesVersion", "Kubernetes is new enough", false, kubernetesVersion, []string{"the API server's version"}},
	{crds, "CustomResourceDefinitions are installed", true, missingCRDs, nil},
	{"Permissions", "Herald has the permissions that it needs", false, missingRights, []string{"the rights of Herald's programs"}},
	{"Controllers", "controllers are ready, and one is leading", true, controllerProblems, []string{"the controller's Deployment", "the controllers' Lease"}},
	{"Pods", "Herald's pods are running", false, podProblems, []string{"Herald's pods"}},
	{"Versions", "all programs have the same version", false, versionSkew, speakersOnly},
	{"Speakers", "speakers reach each other and are ready", true, all(unreadySpeakers,
		conditions(v1beta1.SpeakerUDPBlocked, v1beta1.SpeakerDetectionTooFast, v1beta1.SpeakerGossipTruncated, v1beta1.SpeakerLinkSilent, v1beta1.SpeakerNotSteering)), speakersOnly},
	{"ServicePath", "kube-proxy (or its replacement) is healthy", true, brokenServicePaths, speakersOnly},
	{"PacketsAccepted", "kernels accept clients' packets (rp_filter)", true, conditions(v1beta1.SpeakerReversePathFiltered, v1beta1.SpeakerConntrackFull), speakersOnly},
	{"ReturnRoutes", "replies reach distant clients", true,
		conditions(v1beta1.SpeakerNoReturnRoute, v1beta1.SpeakerReturnPathLost), speakersOnly},
	{"StrictARP", "kernels do not answer for Services' addresses (strict ARP)", true, kernelAnswers, speakersOnly},
	{"AddressConflicts", "no other host uses the addresses", true, addressConflicts, speakersOnly},
	{"OtherLoadBalancers", "no other load balancer serves the same Services", false, all(otherLoadBalancers, assigningPlugins), []string{"Services", "workloads of other load balancers", "pools of network plugins"}},
	{"EligibleNodes", "at least one node may announce", false, excludedNodes, []string{"Nodes"}},
	{"Configuration", "the configuration is accepted", true, invalidConfiguration, []string{"the configuration"}},
	{"Egress", "pods use the addresses of Services as configured", true, all(egressProblems, conditions(v1beta1.SpeakerEgressPortsFull)), append([]string{"Services"}, speakersOnly...)},
	{status: true, find: conditions(v1beta1.SpeakerPrefixLimitNear)},
	{status: true, find: observingPrograms},
	{status: true, find: emptyPools},
	{status: true, find: replacedAddresses},
	{status: true, find: waitingServices},
	{status: true, find: ignoredAnnotations},
	{status: true, find: brokenSessions},
}

var speakersOnly = []string{"Speakers"}

// all returns the findings of several functions.
func all(finds ...func(*Snapshot, *Status) []Finding) func(*Snapshot, *Status) []Finding {
	return func(s *Snapshot, st *Status) (found []Finding) {
		for _, find := range finds {
			found = append(found, find(s, st)...)
		}
		return found
	}
}

// The verdicts of a Check and of a Step.
const (
	VerdictOK      = "ok"
	VerdictWarning = "warning"
	VerdictFailed  = "failed"
	VerdictUnknown = "unknown" // its inputs could not be read
)

// Check is the result of a rule.
type Check struct {
	ID       string    `json:"id"`   // for programs
	Name     string    `json:"name"` // for people, and for programs that are older than the ID
	Verdict  string    `json:"verdict"`
	Why      string    `json:"why,omitempty"` // the verdict is unknown
	Findings []Finding `json:"findings"`
	Causes   []Cause   `json:"-"` // of the findings

	unread bool // something that is not optional could not be read
}

// NeedsAttention reports whether there are findings, or could be some that were not seen.
func (c Check) NeedsAttention() bool { return len(c.Findings) > 0 || c.unread }

// Diagnose returns the results of heraldctl doctor.
func Diagnose(s *Snapshot) []Check {
	st, suffering := state(s), sufferers(s)
	var out []Check
	for _, r := range rules {
		if r.id == "" || r.id == crds && s.FromConfigMap {
			continue
		}
		c := Check{ID: r.id, Name: r.name, Verdict: VerdictOK, Findings: sorted(r.find(s, &st))}
		c.Causes = causes(c.Findings, suffering)
		for _, u := range s.Unread {
			if slices.Contains(r.inputs, u.What) {
				c.Verdict = VerdictUnknown
				c.unread = c.unread || !u.Optional
				if c.Why != "" {
					c.Why += "; "
				}
				c.Why += u.Why
			}
		}
		if why := r.unmeasured(&st); why != "" && c.Verdict == VerdictOK {
			c.Verdict, c.Why = VerdictUnknown, why
		}
		if len(c.Findings) > 0 { // errors are first
			c.Verdict = VerdictWarning
			if c.Findings[0].Severity == SeverityError {
				c.Verdict = VerdictFailed
			}
		}
		out = append(out, c)
	}
	return out
}
