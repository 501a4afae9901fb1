// Package page renders docs/troubleshooting.md from the scripts of package situations. For each problem, the page contains the
// symptom, the cause, the solution, and the message of heraldctl. The scripts check this message, or a part of it, on a real cluster.
package page

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Situation is a script: the text in its header, and the reports that it checks.
type Situation struct {
	Name    string // of the file, without its extension
	Title   string
	Part    string // the section of the page
	See     string // the symptom
	Shows   string // the whole message of heraldctl, if the script checks only a part of it; "..." replaces what varies
	Why     string // the cause
	Do      string // the solution
	Alone   string // the reason if the script cannot run in parallel with others
	Uses    string // a resource that only one script at a time can use
	Reports []Report
}

// The sources of reports: commands of scripts.
const (
	Condition = "condition"
	Event     = "event"
	Metric    = "metric"
	Alert     = "alert"
	Heraldctl = "says" // heraldctl
)

// Report is a command of a script that checks what Herald reports.
type Report struct {
	Source string
	Args   []string
}

// Comments of a script that start and end the time in which the problem exists. The page contains only reports of this time.
const (
	broken = "# Broken:" // optional; by default, it starts at the first command
	fixed  = "# Fixed:"
)

// Rare matches the scripts that the page omits, below the directory of the others. They have no header.
const Rare = "rare/*.txtar"

// parts are the sections of the page, in order.
var parts = []string{
	"A Service gets no address", "An address is not announced", "A Service does not answer", "Routers", "Layer 2 and gossip",
	"DHCP", "Node addresses", "Steering, egress and return path", "Configuration", "Herald and its cluster",
}

var (
	headerField  = regexp.MustCompile(`^# (part|see|shows|why|do|alone|uses): (.+)$`)
	continuation = regexp.MustCompile(`^#   (\S.*)$`)
)

// Read reads the scripts in a directory, and returns them in the order of the page.
func Read(dir string) ([]Situation, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("no scripts in %s", dir)
	}
	if err != nil {
		return nil, err
	}
	var out []Situation
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		s, err := Parse(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		s.Name = strings.TrimSuffix(filepath.Base(file), ".txtar")
		out = append(out, s)
	}
	slices.SortStableFunc(out, func(x, y Situation) int {
		return cmp.Compare(slices.Index(parts, x.Part), slices.Index(parts, y.Part))
	})
	return out, nil
}

// Parse parses a script: the title in the first line, a header of lines "# key: text" and indented continuations, and the
// reports that it checks while the problem exists.
func Parse(script string) (Situation, error) {
	script, _, _ = strings.Cut(script, "\n-- ")
	head, body, _ := strings.Cut(script, "\n\n")
	var s Situation
	fields := map[string]*string{
		"part": &s.Part, "see": &s.See, "shows": &s.Shows, "why": &s.Why, "do": &s.Do, "alone": &s.Alone, "uses": &s.Uses,
	}
	var last *string
	for i, line := range strings.Split(head, "\n") {
		pair, more := headerField.FindStringSubmatch(line), continuation.FindStringSubmatch(line)
		switch {
		case i == 0 && strings.HasPrefix(line, "# "):
			s.Title = strings.TrimPrefix(line, "# ")
		case pair != nil:
			last = fields[pair[1]]
			*last = pair[2]
		case more != nil && last != nil:
			*last += " " + more[1]
		default:
			return s, fmt.Errorf("line %d: %q is not a header line", i+1, line)
		}
	}
	for _, name := range []string{"part", "see", "why", "do"} {
		if *fields[name] == "" {
			return s, fmt.Errorf("the header has no %s", name)
		}
	}
	if !slices.Contains(parts, s.Part) {
		return s, fmt.Errorf("the page has no part %q", s.Part)
	}
	body, _, _ = strings.Cut(body, fixed)
	if _, after, found := strings.Cut(body, broken); found {
		body = after
	}
	for line := range strings.SplitSeq(body, "\n") {
		words := splitWords(line)
		if len(words) < 2 || !slices.Contains([]string{Condition, Event, Metric, Alert, Heraldctl}, words[0]) {
			continue
		}
		if words[0] == Condition && len(words) < 5 {
			continue // a condition without a reason is only something that the script waits for
		}
		s.Reports = append(s.Reports, Report{words[0], words[1:]})
	}
	if command, _ := s.message(); command == "" && s.Shows != "" {
		return s, fmt.Errorf("no command %s checks a part of %q", Heraldctl, s.Shows)
	}
	return s, nil
}

// splitWords splits a line into words as testscript does, with quotes and comments, but without variables.
func splitWords(line string) (words []string) {
	var word strings.Builder
	started, quoted := false, false
	end := func() {
		if started {
			words = append(words, word.String())
		}
		word.Reset()
		started = false
	}
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\'' && quoted && i+1 < len(line) && line[i+1] == '\'':
			word.WriteByte(c)
			i++
		case c == '\'':
			quoted, started = !quoted, true
		case quoted:
			word.WriteByte(c)
		case c == '#':
			end()
			return words
		case c == ' ' || c == '\t':
			end()
		default:
			word.WriteByte(c)
			started = true
		}
	}
	end()
	return words
}

// intro is the beginning of the page. Its table leads from what users see to the sections.
const intro = `# Troubleshooting

` + "`heraldctl status`" + ` shows which Services are unreachable, the causes and the solutions. ` + "`heraldctl explain service NAME`" + `
checks every step of one Service, and ` + "`heraldctl doctor`" + ` Herald itself. This page explains their messages.
Names of Services, pools and nodes in them are examples. [The installation](install.md) builds heraldctl.

| symptom | section |
|---|---|
| EXTERNAL-IP stays ` + "`<pending>`" + ` | [A Service gets no address](#a-service-gets-no-address), [Missing permissions](#missing-permissions) |
| a Service has an address, but does not answer | [An address is not announced](#an-address-is-not-announced), [A Service does not answer](#a-service-does-not-answer), [Routers](#routers) |
| the pool gets its addresses from DHCP, or has those of the nodes | [DHCP](#dhcp), [Node addresses](#node-addresses) |
| only some clients reach it, or not always | [Layer 2 and gossip](#layer-2-and-gossip) |
| clients on its network reach it, those behind a router do not | The nodes have several networks, and replies leave by another one. Turn on the [return path](return-path.md), or read in ` + "`heraldctl explain service NAME`" + ` why a node has none |
| connections break when an address moves, or outbound connections have the node's address | [Steering, egress and return path](#steering-egress-and-return-path) |
| ping works, but HTTP does not | The address is announced: the node answers pings itself, not a pod. Check the Service's ports, the pods, and what does not apply to pings: ` + "`loadBalancerSourceRanges`" + `, network policies and the nodes' firewalls. ` + "`heraldctl status`" + ` reports strict ` + "`rp_filter`" + ` and full connection tracking |
| a change of the configuration has no effect | [Configuration](#configuration) |
| anything else | [Herald and its cluster](#herald-and-its-cluster) |
`

// firstSteps are the texts with which sections begin.
var firstSteps = map[string]string{
	"A Service gets no address": "\n`heraldctl status` names the reason. On a new installation, it is usually one of these:\n\n" +
		"| reason | solution |\n|---|---|\n" +
		"| `NoPools` | Check the addresses in `dist/pool.yaml`, and run `kubectl apply -f dist/pool.yaml`. " +
		"Or [write a pool](first-service.md#arp-and-ndp) |\n" +
		"| `NoEligiblePool` | If the pool has `autoAssign: false`, request it: " +
		"`kubectl annotate service NAME heraldlb.io/address-pool=POOL` |\n" +
		"| `AddressOutsidePool` | Request an address of a pool. `heraldctl pools -o wide` lists them |\n" +
		"| `NotConsidered` | No controller has seen the Service. `heraldctl doctor` says why |\n" +
		"\nOther common causes follow, and [Problems](problems.md#requests) has all of them.\n",
}

// Render renders the page.
func Render(all []Situation) []byte {
	var b bytes.Buffer
	b.WriteString(intro)
	part := ""
	for _, s := range all {
		if s.Part != part {
			part = s.Part
			fmt.Fprintf(&b, "\n## %s\n%s", part, firstSteps[part])
		}
		command, text := s.message()
		fmt.Fprintf(&b, "\n### %s\n\n**Symptom:** %s `heraldctl %s` shows: “%s”\n", s.Title, s.See, command, text)
		fmt.Fprintf(&b, "\n**Cause:** %s\n\n**Solution:** %s\n", s.Why, s.Do)
	}
	return b.Bytes()
}

// message returns the first command of heraldctl in the script that shows the problem, and what it prints. With Shows, that is
// the first command whose first checked text is a part of it.
func (s Situation) message() (command, text string) {
	for _, r := range s.Reports {
		if r.Source != Heraldctl {
			continue
		}
		args := r.Args
		if strings.HasPrefix(args[0], "-exit=") {
			args = args[1:]
		}
		if len(args) < 2 {
			continue
		}
		if text := cmp.Or(s.Shows, args[1]); strings.Contains(text, args[1]) {
			return namespaceFlag.ReplaceAllString(args[0], ""), text
		}
	}
	return "", ""
}

// namespaceFlag matches the flag for a second Herald, which only some scripts have. The page omits it.
var namespaceFlag = regexp.MustCompile(`^--herald-namespace=\S+ `)

// Controller is the source of a metric that comes from the controller. Other sources are nodes, for their speakers.
const Controller = "controller"

// kinds contains the kinds of objects by their lower-case names in scripts.
var kinds = map[string]string{
	"service": "Service", "configmap": "ConfigMap", "node": "Node", "ipaddresspool": "IPAddressPool", "l2advertisement": "L2Advertisement",
	"bgpadvertisement": "BGPAdvertisement", "bgppeer": "BGPPeer", "bfdprofile": "BFDProfile", "speaker": "Speaker",
}

// Kind returns the kind for its lower-case name in scripts.
func Kind(name string) (kind string, ok bool) {
	kind, ok = kinds[name]
	return kind, ok
}
