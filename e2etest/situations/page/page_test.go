package page

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "write docs/troubleshooting.md; read it before you commit it")

const (
	scripts = "../testdata"
	docs    = "../../../docs/troubleshooting.md"
	alerts  = "../../../config/monitoring/alerts.yaml"
)

func situations(t *testing.T) []Situation {
	t.Helper()
	all, err := Read(scripts)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestPageIsUpToDate(t *testing.T) {
	want := Render(situations(t))
	if *update {
		if err := os.WriteFile(docs, want, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	text, err := os.ReadFile(docs)
	if err != nil {
		t.Fatal(err)
	}
	if string(text) != string(want) {
		t.Errorf("%s does not match the scripts: run go test ./e2etest/situations/page -update", docs)
	}
}

func TestEveryScriptAssertsHeraldctl(t *testing.T) {
	for _, s := range situations(t) {
		if !slices.ContainsFunc(s.Reports, func(x Report) bool { return x.Source == Heraldctl }) {
			t.Errorf("%s does not check the output of heraldctl", s.Name)
		}
	}
}

// Each alert in a script exists, and uses a metric that the script checks.
func TestAlertsExistAndMatchMetrics(t *testing.T) {
	text, err := os.ReadFile(alerts)
	if err != nil {
		t.Fatal(err)
	}
	var rules struct {
		Spec struct {
			Groups []struct {
				Rules []struct{ Alert, Expr string }
			}
		}
	}
	if err := yaml.Unmarshal(text, &rules); err != nil {
		t.Fatal(err)
	}
	exprs := map[string]string{}
	for _, g := range rules.Spec.Groups {
		for _, r := range g.Rules {
			exprs[r.Alert] = r.Expr
		}
	}
	seen := 0
	for _, s := range situations(t) {
		for _, r := range s.Reports {
			if r.Source != Alert {
				continue
			}
			seen++
			expr, ok := exprs[r.Args[0]]
			if !ok {
				t.Errorf("%s: there is no alert %s", s.Name, r.Args[0])
				continue
			}
			if !slices.ContainsFunc(s.Reports, func(x Report) bool {
				return x.Source == Metric && regexp.MustCompile(`\b`+metricName(x.Args[1])+`\b`).MatchString(expr)
			}) {
				t.Errorf("%s: alert %s is %q, and the script checks none of its metrics", s.Name, r.Args[0], expr)
			}
		}
	}
	if seen == 0 {
		t.Error("no script names an alert")
	}
}

// metricName returns the name of a series without its labels.
func metricName(series string) string {
	name, _, _ := strings.Cut(series, "{")
	return name
}

func TestParse(t *testing.T) {
	s, err := Parse(`# Pool full
# part: A Service gets no address
# see: it waits
#   for long
# why: all are in use
# do: add some

condition service/web heraldlb.io/Announced True Announced
# Broken:
apply web.yaml # says nothing
condition service/web heraldlb.io/Allocated False PoolExhausted 'all of ''lan''' more
# Fixed:
condition service/web heraldlb.io/Allocated True
-- web.yaml --
event service/web Never
`)
	if err != nil {
		t.Fatal(err)
	}
	if s.Title != "Pool full" || s.See != "it waits for long" || len(s.Reports) != 1 ||
		!slices.Equal(s.Reports[0].Args, []string{"service/web", "heraldlb.io/Allocated", "False", "PoolExhausted", "all of 'lan'", "more"}) {
		t.Errorf("%+v", s)
	}
	for _, invalid := range []string{"", "# Pool full\n", "# Pool full\n# part: Nowhere\n# see: a\n# why: b\n# do: c\n"} {
		if s, err := Parse(invalid); err == nil {
			t.Errorf("Parse(%q) = %+v, want an error", invalid, s)
		}
	}
}

func TestPageShowsFirstMessageOfHeraldctl(t *testing.T) {
	metric := Report{Metric, []string{"n1", "herald_gossip_members", "=", "3"}}
	for want, reports := range map[string][]Report{
		"peers: no answer":      {metric, {Heraldctl, []string{"-exit=0", "peers", "no answer"}}, {Heraldctl, []string{"doctor", "broken"}}},
		"status: broken":        {{Heraldctl, []string{"--herald-namespace=other status", "broken", "since"}}},
		"drain n1 --wait: late": {{Heraldctl, []string{"drain n1 --wait", "late"}}},
	} {
		if command, text := (Situation{Reports: reports}).message(); command+": "+text != want {
			t.Errorf("%v: the page shows %s: %s, want %s", reports, command, text, want)
		}
	}
}

func TestPageShowsWholeMessageOnlyIfScriptChecksPartOfIt(t *testing.T) {
	const head = "# Conflict\n# part: Routers\n# see: a\n# shows: 192.0.2.1 is also used\n#   by a host\n# why: b\n# do: c\n\n" +
		"says 'status' 'AddressConflict'\n"
	if _, err := Parse(head); err == nil {
		t.Error("Parse accepts a message that the script does not check")
	}
	s, err := Parse(head + "says 'doctor' 'is also used by'\n")
	if err != nil {
		t.Fatal(err)
	}
	if command, text := s.message(); command != "doctor" || text != "192.0.2.1 is also used by a host" {
		t.Errorf("the page shows %s: %s", command, text)
	}
}
