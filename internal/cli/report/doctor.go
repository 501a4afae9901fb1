package report

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/reports"
)

// The verdicts of a Check and of a Step.
const (
	VerdictOK      = "ok"
	VerdictWarning = "warning"
	VerdictFailed  = "failed"
	VerdictUnknown = "unknown" // its inputs could not be read
)

// verdict returns the verdict of a Check or a Step whose worst finding this is.
func (f Finding) verdict() string {
	return [...]string{VerdictFailed, VerdictWarning, VerdictOK}[f.rank()]
}

// Check is the result of a problem.Check.
type Check struct {
	ID       string    `json:"id"`   // for programs
	Name     string    `json:"name"` // for people, and for programs that are older than the ID
	Verdict  string    `json:"verdict"`
	Why      string    `json:"why,omitempty"` // the verdict is unknown
	Findings []Finding `json:"findings"`
	Causes   []Cause   `json:"-"` // of the findings

	unread bool // something that is not optional could not be read
}

// NeedsAttention reports whether there are problems, or could be some that were not seen.
func (c Check) NeedsAttention() bool {
	return c.Verdict == VerdictFailed || c.Verdict == VerdictWarning || c.unread
}

// inputs are the parts of a Snapshot without which the result of a check is unknown.
var inputs = map[problem.Check][]Input{
	problem.CheckKubernetes:    {InputServerVersion},
	problem.CheckPermissions:   {InputRights},
	problem.CheckControllers:   {InputDeployment, InputLease},
	problem.CheckPods:          {InputPods, InputEndpointSlices},
	problem.CheckVersions:      {InputSpeakers, InputLease},
	problem.CheckSpeakers:      {InputSpeakers},
	problem.CheckServicePath:   {InputSpeakers},
	problem.CheckPackets:       {InputSpeakers},
	problem.CheckReplies:       {InputSpeakers},
	problem.CheckStrictARP:     {InputSpeakers},
	problem.CheckConflicts:     {InputSpeakers},
	problem.CheckOthers:        {InputServices, InputWorkloads, InputAssigners},
	problem.CheckEligible:      {InputNodes},
	problem.CheckConfiguration: {InputConfiguration},
	problem.CheckEgress:        {InputServices, InputSpeakers},
	problem.CheckActive:        {InputDeployment},
	problem.CheckSessions:      {InputSpeakers},
	problem.CheckPools:         {InputConfiguration},
	problem.CheckRequests:      {InputServices},
	problem.CheckReachability:  {InputServices, InputAnnouncements},
}

// Diagnose returns the results of heraldctl doctor.
func Diagnose(s *Snapshot) (out []Check) {
	st, suffering := state(s), sufferers(s)
	all := findings(s, &st)
	for _, check := range problem.Checks {
		if check == problem.CheckCRDs && s.FromConfigMap {
			continue
		}
		c := Check{ID: check.ID, Name: check.Title, Verdict: VerdictOK}
		c.Findings = keep(all, func(f Finding) bool { return f.problem.Check == check })
		c.Causes = causes(c.Findings, suffering)
		if len(c.Findings) > 0 {
			c.Verdict = c.Findings[0].verdict() // the worst is first
		}
		if c.Why, c.unread = missingInputs(check, s); c.Why == "" && c.Verdict == VerdictOK {
			c.Why = unmeasured(check, &st)
		}
		if c.Why != "" && c.Verdict == VerdictOK {
			c.Verdict = VerdictUnknown
		}
		out = append(out, c)
	}
	return out
}

// missingInputs returns why inputs of a check could not be read, and whether one of them is required.
func missingInputs(check problem.Check, s *Snapshot) (why string, required bool) {
	missing := keep(s.Unread, func(u Unread) bool { return slices.Contains(inputs[check], u.What) })
	var reasons []string
	for _, u := range missing {
		reasons = append(reasons, u.Why)
	}
	return strings.Join(reasons, "; "), !Complete(missing)
}

// unmeasured returns why nobody knows the result of a check, or an empty text. What was never measured is not fine.
func unmeasured(check problem.Check, st *Status) string {
	switch {
	case len(st.Speakers) == 0 && slices.Equal(inputs[check], []Input{InputSpeakers}):
		return "there are no speakers that could report it"
	case check == problem.CheckVersions && (len(st.Speakers) == 0 || st.Controllers.Version == ""):
		return "the leading controller or the speakers report no version"
	case check == problem.CheckReachability && st.Services.Reached < st.Services.Addressed:
		return "no node has checked all addresses of " + services(st.Services.Addressed-st.Services.Reached)
	case check == problem.CheckServicePath:
		var nodes []string
		for _, sp := range st.Speakers {
			if sp.ServicePath == metav1.ConditionUnknown {
				nodes = append(nodes, sp.Node)
			}
		}
		if len(nodes) > 0 {
			return "no health check of a service proxy answers on " + reports.Nodes(nodes)
		}
	}
	return ""
}
