package static

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/internal/cli"
)

// commandLine is a command on a page, without redirections and pipes.
type commandLine struct {
	at    string // page:line
	words []string
}

var (
	comment   = regexp.MustCompile(`(^|\s+)#.*$`)
	separator = regexp.MustCompile(`\s*(\|\||&&|[|;])\s*`)
	quoted    = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	redirect  = regexp.MustCompile(`\s*\d?[<>]+\s*\S+`)
)

// parseCommands returns the commands in a shell script. A placeholder replaces each quoted string.
func parseCommands(at, script string) []commandLine {
	script = strings.ReplaceAll(script, "\\\n", " ")
	script = quoted.ReplaceAllString(script, "quoted")
	var out []commandLine
	for text := range strings.Lines(script) {
		text = redirect.ReplaceAllString(comment.ReplaceAllString(strings.TrimSpace(text), ""), "")
		for _, one := range separator.Split(text, -1) {
			if words := strings.Fields(one); len(words) > 0 {
				out = append(out, commandLine{at, words})
			}
		}
	}
	return out
}

// commands returns the commands on all pages: in sh blocks, after "$ " in examples, and in inline code.
func commands(t *testing.T) []commandLine {
	t.Helper()
	_, pages := documentation(t)
	var out []commandLine
	for _, p := range pages {
		for _, s := range p.Spans {
			out = append(out, parseCommands(fmt.Sprintf("%s:%d", p.Path, s.Line), s.Text)...)
		}
		for _, b := range p.Blocks {
			at := fmt.Sprintf("%s:%d", p.Path, b.Line)
			switch b.Language {
			case "sh":
				out = append(out, parseCommands(at, b.Text)...)
			case "text":
				for text := range strings.Lines(b.Text) {
					if command, found := strings.CutPrefix(text, "$ "); found {
						out = append(out, parseCommands(at, command)...)
					}
				}
			}
		}
	}
	return out
}

var program = regexp.MustCompile(`^(\S*/)?(heraldctl|kubectl-herald)$`)

func TestHeraldctlCommandsExist(t *testing.T) {
	seen := map[string]bool{}
	for _, l := range commands(t) {
		args := l.words[1:]
		switch {
		case program.MatchString(l.words[0]):
		case len(l.words) > 1 && l.words[0] == "kubectl" && l.words[1] == "herald":
			args = args[1:]
		default:
			continue
		}
		if slices.ContainsFunc(args, func(a string) bool { return strings.Contains(a, "...") }) || slices.Contains(args, "completion") {
			continue // an abbreviation, or a command of cobra
		}
		var out, errs bytes.Buffer
		// heraldctl parses all flags before it prints the help.
		code := cli.Run(t.Context(), cli.Env{Args: append(append([]string{"heraldctl"}, args...), "--help"), Out: &out, Err: &errs})
		_, usage, _ := strings.Cut(out.String(), "Usage:\n")
		usage, _, _ = strings.Cut(strings.TrimSpace(usage), "\n")
		named := "heraldctl"
		if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
			named += " " + args[0]
		}
		if code != cli.ExitOK || !strings.HasPrefix(usage, named) {
			t.Errorf("%s: %s: exit %d, usage %q %s", l.at, strings.Join(l.words, " "), code, usage, errs.String())
		}
		seen[named] = true
	}
	if len(seen) < 12 {
		t.Errorf("the test found only these commands: %v", slices.Sorted(maps.Keys(seen)))
	}
}

func TestMakeTargetsExist(t *testing.T) {
	root, _ := documentation(t)
	// Some targets come from variables, so make lists them.
	rules, err := exec.CommandContext(t.Context(), "make", "--directory", root, "--print-data-base", "--dry-run", "help").Output()
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for _, l := range commands(t) {
		if l.words[0] != "make" {
			continue
		}
		for _, target := range l.words[1:] {
			if seen++; !strings.Contains(target, "=") && !strings.Contains(string(rules), "\n"+target+":") {
				t.Errorf("%s: make has no target %s", l.at, target)
			}
		}
	}
	if seen < 10 {
		t.Errorf("the test found only %d targets", seen)
	}
}

// flagsIn returns the flags that the source files of a program define.
func flagsIn(t *testing.T, root string, files ...string) map[string]bool {
	t.Helper()
	added := regexp.MustCompile(`(?:flags|\bf|Flags\(\))\.(?:String|Int|Bool|Duration|Strings|StringSlice|StringArray)(?:Var|VarP)?\((?:&[\w.]+, )?"([a-z0-9-]+)"`)
	out := map[string]bool{"version": true, "help": true}
	for _, pattern := range files {
		found, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(pattern)))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range found {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range added.FindAllStringSubmatch(string(text), -1) {
				out[m[1]] = true
			}
		}
	}
	return out
}

var flagPattern = regexp.MustCompile(`^--([a-z0-9][a-z0-9-]*)(=.*)?$`)

func TestFlagsExist(t *testing.T) {
	root, _ := documentation(t)
	ours := map[string]map[string]bool{
		"controller": flagsIn(t, root, "controller/main.go", "internal/cmdline/common.go"),
		"speaker":    flagsIn(t, root, "speaker/*.go", "internal/cmdline/common.go"),
	}
	for name, flags := range ours {
		if len(flags) < 14 {
			t.Fatalf("the source of %s defines only the flags %v", name, flags)
		}
	}
	// Inline code with only a flag can refer to any of Herald's programs, to the lab, or to these other programs.
	any := flagsIn(t, root, "internal/cli/*.go", "e2etest/lab/cmd/lab/*.go")
	for _, flags := range ours {
		maps.Copy(any, flags)
	}
	for _, other := range []string{
		"kubeconfig", "context", "namespace", "as", "server-side", "ignore-not-found", // kubectl
		"force-conflicts", "reuse-values", "values", // helm
		"ignore-exclude-lb",  // MetalLB
		"tls-san", "disable", // k3s and RKE2
		"controllers",              // cloud controller managers
		"status-include-resources", // Velero
		"exclude-target-net",       // ExternalDNS
	} {
		any[other] = true
	}
	seen := 0
	for _, l := range commands(t) {
		name := filepath.Base(l.words[0])
		flags, known := ours[name]
		words := l.words[1:]
		if strings.HasPrefix(l.words[0], "--") {
			flags, known, words = any, true, l.words
		}
		for _, w := range words {
			m := flagPattern.FindStringSubmatch(w)
			if !known || m == nil {
				continue
			}
			if seen++; !flags[m[1]] {
				t.Errorf("%s: %s: there is no flag --%s", l.at, strings.Join(l.words, " "), m[1])
			}
		}
	}
	if seen < 30 {
		t.Errorf("the test found only %d flags", seen)
	}
}

func TestLabCommandsExist(t *testing.T) {
	root, _ := documentation(t)
	source, err := os.ReadFile(filepath.Join(root, "e2etest/lab/cmd/lab/commands.go"))
	if err != nil {
		t.Fatal(err)
	}
	uses := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?:Use:\s+|onHost\(&name, )"([a-z]+)`).FindAllStringSubmatch(string(source), -1) {
		uses[m[1]] = true
	}
	seen := 0
	for _, l := range commands(t) {
		if l.words[0] != "bin/lab" {
			continue
		}
		words := l.words[1:]
		if len(words) > 1 && words[0] == "--name" {
			words = words[2:]
		}
		if len(words) == 0 {
			continue
		}
		if seen++; !uses[words[0]] {
			t.Errorf("%s: bin/lab has no command %s", l.at, words[0])
		}
	}
	if seen < 5 {
		t.Errorf("the test found only %d commands", seen)
	}
}

// Commands that install, upgrade or remove Herald cannot run with the others. The tests in e2etest/lifecycle take them from the pages.
func TestLifecycleRunsTheCommandsThatItShould(t *testing.T) {
	root, pages := documentation(t)
	files, err := filepath.Glob(filepath.Join(root, "e2etest/lifecycle/*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	call := regexp.MustCompile(`(?:\.follow(?:On)?\(s|\bblock\(t), (?:n, )?"([^"]+)", "([^"]+)"\)`)
	var runs [][]string
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, call.FindAllStringSubmatch(string(source), -1)...)
	}
	seen := 0
	for _, p := range pages {
		for _, b := range p.Blocks {
			if why, _ := b.Mark("skip"); why != "make lifecycle runs it" {
				continue
			}
			seen++
			if !slices.ContainsFunc(runs, func(r []string) bool { return p.Path == path.Join("docs", r[1]) && strings.Contains(b.Text, r[2]) }) {
				t.Errorf("%s:%d: no test in e2etest/lifecycle follows this block", p.Path, b.Line)
			}
		}
	}
	if seen == 0 {
		t.Error("there are no such blocks")
	}
}
