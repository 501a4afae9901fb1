package report

import (
	"fmt"
	"strconv"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// Verdict reports in one sentence whether clients can reach the Services.
type Verdict struct {
	Text string `json:"text"`
	// Since is when the first of the unreachable Services became so, or when the cluster was last read. It is zero if this is unknown, or if
	// nothing is wrong.
	Since time.Time `json:"since,omitzero"`

	Tone    Tone `json:"-"`
	several bool // not all Services became unreachable at the same time
}

// verdictOf returns the Verdict on a Status whose causes are known.
func verdictOf(st *Status) Verdict {
	for _, u := range st.Unread {
		if u.What == Everything {
			return Verdict{Text: capital(u.Cause), Since: u.Since, Tone: Bad}
		}
	}
	total, unannounced := st.Services.Total, isUnread(st.Unread, InputAnnouncements)
	partly := len(st.sufferingFrom(Cause.isError))
	bypassed := len(st.sufferingFrom(func(c Cause) bool { return c.Reason == string(v1beta1.AttemptRouterDrops) }))
	v := Verdict{Text: "All " + services(total) + " are reachable", Tone: Good}
	switch {
	case st.Absent:
		return Verdict{Text: "Herald is not installed", Tone: Bad}
	case st.Controllers.Observing:
		return Verdict{Text: "Herald only observes: it serves no Services", Tone: Warn}
	case isUnread(st.Unread, InputServices):
		return Verdict{Text: "It is not known whether Services are reachable", Tone: Warn}
	case len(st.down) > 0:
		v = unreachable(st)
		if partly > 0 {
			v.Text += fmt.Sprintf(", and %s more in part", thousands(partly))
		}
	case unannounced && !st.Known():
		return Verdict{Text: "It is not known whether " + services(total) + " can be reached", Tone: Warn}
	case partly > 0:
		v = Verdict{Text: some(partly, total) + " reachable only in part", Tone: Warn}
	case bypassed > 0:
		v = Verdict{Text: some(bypassed, total) + " reached only from outside the nodes' subnet", Tone: Plain}
	case total == 0:
		v.Text = "There are no Services of type LoadBalancer"
	case unannounced: // speakers write no status objects
		v.Text = services(total) + " with addresses"
	case st.Services.Reached < total: // the summary names the unchecked ones
		v.Text = "All " + services(total) + " are announced"
		if total == 1 {
			v.Text = "The only Service is announced"
		}
	case total == 1:
		v.Text = "The only Service is reachable"
	}
	if !st.Known() {
		v.Text += ", as far as is known"
		v.Tone = max(v.Tone, Warn)
	}
	if st.only != "" {
		v.Text += " (only namespace " + st.only + ")"
	}
	return v
}

// sufferingFrom returns the Services that suffer from some causes, but that clients can still reach.
func (st *Status) sufferingFrom(counts func(Cause) bool) map[string]bool {
	impaired := map[string]bool{}
	for _, c := range keep(st.Causes, counts) {
		for _, name := range c.services {
			if !st.down[name] {
				impaired[name] = true
			}
		}
	}
	return impaired
}

// unreachable returns the Verdict if clients cannot reach some Services.
func unreachable(st *Status) Verdict {
	v := Verdict{Text: some(len(st.down), st.Services.Total) + " unreachable", Tone: Bad}
	for _, f := range st.waiting {
		switch {
		case !st.down[f.Service()] || f.Since.IsZero():
		case v.Since.IsZero():
			v.Since = f.Since
		default:
			v.several = v.several || f.Since.Sub(v.Since).Abs() >= time.Minute
			if f.Since.Before(v.Since) {
				v.Since = f.Since
			}
		}
	}
	return v
}

// Says returns the Verdict for people.
func (v Verdict) Says(now time.Time) string {
	since := Since(now, v.Since)
	switch {
	case since == "":
		return v.Text
	case v.several:
		since = "the first " + since
	}
	return v.Text + ", " + since
}

func some(n, total int) string {
	verb := "are"
	if n == 1 {
		verb = "is"
	}
	return fmt.Sprintf("%s of %s %s", thousands(n), services(total), verb)
}

func services(n int) string {
	if n == 1 {
		return "1 Service"
	}
	return thousands(n) + " Services"
}

// thousands returns a number with commas between groups of three digits.
func thousands(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
