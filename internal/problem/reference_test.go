package problem

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/problems.md")

const introduction = `# Problems

<!-- Generated from internal/problem by make generate. -->

These are all problems that Herald reports, by the check of [heraldctl doctor](heraldctl.md#heraldctl-doctor) that shows
them. Errors and warnings make heraldctl exit with 3. Notes do not, and status omits those about nodes.
[Troubleshooting](troubleshooting.md) starts from the symptoms. heraldctl prints the remedy that fits your pool and
your installation.

If a problem has a [condition](status.md), programs can wait for that. A Speaker has the condition of a problem only
while the problem exists, except for Ready and ServicePathHealthy.
`

func reference() string {
	var page strings.Builder
	page.WriteString(introduction)
	for _, check := range Checks {
		fmt.Fprintf(&page, "\n## %s\n\nThe check \"%s\".", check.ID, check.Title)
		if check.DoctorOnly {
			page.WriteString(" heraldctl status omits it.")
		}
		page.WriteString("\n\n| problem | condition | meaning | what to do |\n|---|---|---|---|\n")
		for _, p := range All() {
			if p.Check == check {
				page.WriteString(row(p))
			}
		}
	}
	page.WriteString("\n## Reasons of the steering container\n\n")
	page.WriteString("These are the reasons of `NotSteering` and `ReturnPathLost`.\n\n")
	page.WriteString("| reason | meaning | what to do |\n|---|---|---|\n")
	for _, r := range containerReasons {
		fmt.Fprintf(&page, "| `%s` | %s | %s |\n", r.name, r.meaning, r.remedy)
	}
	return page.String()
}

func row(p Problem) string {
	condition, meaning := "", p.Meaning
	if c := p.Condition; c.Type != "" {
		condition = fmt.Sprintf("`%s` of the %s", c.Type, c.Kind)
	}
	if p.Reason != "" && p.Reason != p.ID {
		condition += fmt.Sprintf(", reason `%s`", p.Reason)
	}
	if p.Affects != Nobody && p.Affects != TheService {
		meaning += ". It affects " + string(p.Affects)
	}
	remedy := p.Remedy
	for _, c := range []Case{WithDHCP, WithNodes, WithMakeInstall, WithClonedChart, WithHelm} {
		if other := p.Variant(c); other != "" {
			remedy += fmt.Sprintf(". **%s:** %s", c, other)
		}
	}
	return fmt.Sprintf("| `%s` (%s) | %s | %s | %s |\n", p.ID, p.Severity, condition, meaning, remedy)
}

func TestReferenceIsUpToDate(t *testing.T) {
	const path = "../../docs/problems.md"
	if *update {
		if err := os.WriteFile(path, []byte(reference()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if page, err := os.ReadFile(path); err != nil || string(page) != reference() {
		t.Errorf("%s is out of date: run make generate (%v)", path, err)
	}
}
