package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"heraldlb.io/herald/internal/cli/report"
)

// overall are the parts of the cluster in which status finds problems.
var overall = want{needed: []part{services},
	useful: []part{configuration, speakerStates, speakerProbes, daemonSet, announcementSlices, nodes, lease}}

func (a *app) status() *cobra.Command {
	cmd := a.namespaced(a.listing("status", "Show whether Services are reachable, the causes if not, and the state of Herald", "heraldctl status", overall, func(s *report.Snapshot) error {
		s = a.inNamespace(s)
		st := report.StatusOf(s)
		err := a.print(st, func(w io.Writer) { a.showStatus(w, s, st) })
		return cmp.Or(err, attention(st.NeedsAttention()))
	}))
	cmd.Long = "Show whether Services are reachable, the causes if not, and the state of Herald. Exits with 3 if something needs attention, or if something could not be read."
	return cmd
}

func (a *app) showStatus(w io.Writer, s *report.Snapshot, st report.Status) {
	a.verdictOn(w, s, st.Verdict)
	unread(w, report.Together(st.Unread), "\n")
	a.causes(w, s, st.Causes)
	numbers := st.Summary()
	if len(st.Causes) > 0 { // what is fine would distract, but a remedy may move addresses
		numbers = slices.DeleteFunc(numbers, func(row []report.Cell) bool {
			return row[1].Tone == report.Good && row[0].Text != report.Connections
		})
	}
	if len(numbers) > 0 {
		fmt.Fprintln(w)
		a.columns(w, numbers)
	}
}

// verdictOn prints the verdict on a cluster, with the cluster's name.
func (a *app) verdictOn(w io.Writer, s *report.Snapshot, v report.Verdict) {
	if s.Cluster != "" {
		fmt.Fprint(w, s.Cluster, ": ")
	}
	fmt.Fprintln(w, a.paint(v.Says(s.Now), v.Tone))
}

// maxCauses is how many causes people can read at once. Other causes are the least important ones.
const maxCauses = 20

func (a *app) causes(w io.Writer, s *report.Snapshot, all []report.Cause) {
	for i, c := range all {
		if i == 0 {
			fmt.Fprintln(w)
		}
		if i == maxCauses {
			fmt.Fprintf(w, "%d more causes: heraldctl status -o yaml\n", len(all)-i)
			break
		}
		fmt.Fprintf(w, "%s  %s  %s: %s\n", a.paint(c.Severity, c.Tone()), c.Object, c.Reason, c.Message)
		for _, line := range c.Details(s.Now) {
			fmt.Fprintln(w, "   ", line)
		}
	}
}
