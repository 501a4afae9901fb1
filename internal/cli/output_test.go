package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/e2etest/virtual"
)

// hostile clears the screen, forges a line and reverses the direction of writing.
const hostile = " \x1b[2J\u009b\r\nForged line \u202e"

// tamper appends the hostile text to what other programs and people write for people.
func tamper(tree any) {
	switch v := tree.(type) {
	case []any:
		for _, item := range v {
			tamper(item)
		}
	case map[string]any:
		for key, item := range v {
			if text, ok := item.(string); ok && slices.Contains([]string{"message", "note", "lastError", "version", "holderIdentity", "heraldlb.io/pool", "description"}, key) {
				v[key] = text + hostile
			}
			tamper(item)
		}
	}
}

func TestTextsOfOthersDoNotControlTheTerminal(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := clusterOf(t, func(o *unstructured.Unstructured) { tamper(o.Object) })
		shown := 0
		for name, args := range goldens {
			if slices.Contains(args, "-o") || args[0] == "control-plane" {
				continue
			}
			got := run(t, api, args...)
			text := got.out + got.err
			if i := strings.IndexFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }); i >= 0 {
				t.Errorf("%s prints %q", name, text[i:min(i+20, len(text))])
			}
			if strings.Contains(text, "\nForged line") {
				t.Errorf("%s prints a forged line:\n%s", name, text)
			}
			shown += strings.Count(text, `^[[2J\u009b\r\nForged line \u202e`)
		}
		if shown < 10 {
			t.Errorf("the text is only shown %d times", shown)
		}
		if got := run(t, api, "events", "-o", "json"); !strings.Contains(got.out, `\u001b[2J`) {
			t.Errorf("JSON does not contain the original text: %s", got.out)
		}
	})
}

func TestTextFitsIntoATerminal(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		wrapped := 0
		for name, args := range goldens {
			if !slices.Contains([]string{"status", "doctor", "explain", "simulate"}, args[0]) || slices.Contains(args, "-o") {
				continue
			}
			long, got := run(t, api, args...).out, runInTerminal(t, 80, api, args...).out
			if !slices.Equal(strings.Fields(got), strings.Fields(long)) {
				t.Errorf("%s has other words in a terminal:\n%s", name, got)
			}
			for line := range strings.SplitSeq(got, "\n") {
				command := regexp.MustCompile("(kubectl|heraldctl) ").MatchString(line) // must stay whole, because users copy it
				if utf8.RuneCountInString(line) > 80 && !command && !strings.Contains(line, columnGap) {
					t.Errorf("%s is wider than a terminal: %s", name, line)
				}
			}
			wrapped += strings.Count(got, "\n") - strings.Count(long, "\n")
		}
		if wrapped < 10 {
			t.Errorf("only %d lines were broken", wrapped)
		}
		got := runInTerminal(t, 60, api, "doctor").out
		for _, whole := range []string{
			"\n           -> kubectl -n herald-system get pods -l app.kubernetes.io/component=speaker -o wide\n",
			"\n           -> set rp_filter of this interface to 2 (loose)\n              on the node, or route the replies through it\n",
		} {
			if !strings.Contains(got, whole) {
				t.Errorf("no %q in %s", whole, got)
			}
		}
	})
}

func TestHelpFitsIntoATerminal(t *testing.T) {
	var look func(cmd *cobra.Command)
	look = func(cmd *cobra.Command) {
		help := run(t, nil, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		for line := range strings.SplitSeq(help.out, "\n") {
			example := strings.Contains(line, cmd.CommandPath()) // commands are not broken
			entry := slices.ContainsFunc(cmd.Commands(), func(c *cobra.Command) bool { return strings.HasSuffix(line, c.Short) })
			if utf8.RuneCountInString(line) > 80 && !example && !entry {
				t.Errorf("%s --help: %s", cmd.CommandPath(), line)
			}
		}
		for _, c := range cmd.Commands() {
			look(c)
		}
	}
	look(newRoot(Env{Args: []string{"heraldctl"}}))
}
