package protocols

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
)

// result is what an event has done to the sessions of one kind of traffic.
type result struct {
	sessions, broken int
	longest          time.Duration // without an answer, among those that are not broken
}

// add counts the verdict of a session.
func (r *result) add(longest time.Duration, broken error) {
	r.sessions++
	if broken != nil {
		r.broken++
	} else {
		r.longest = max(r.longest, longest)
	}
}

// table has a row for each cluster and kind of traffic, and a column for each event.
type table struct {
	headings []string // of the rows, in order
	rows     map[string][]result
}

// add appends a result to a row.
func (t *table) add(heading string, r result) {
	if t.rows == nil {
		t.rows = map[string][]result{}
	}
	if t.rows[heading] == nil {
		t.headings = append(t.headings, heading)
	}
	t.rows[heading] = append(t.rows[heading], r)
}

func (t *table) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprint(w, "by\tdistribution\ttraffic")
	for _, e := range events {
		fmt.Fprint(w, "\t", e.name)
	}
	for _, heading := range t.headings {
		fmt.Fprint(w, "\n", heading)
		for _, r := range t.rows[heading] {
			fmt.Fprintf(w, "\t%d/%d, %.1f s", r.broken, r.sessions, r.longest.Seconds())
		}
	}
	w.Flush()
	return text.String()
}
