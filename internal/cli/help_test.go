package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestHelpShowsAllCommandsOnOneScreen(t *testing.T) {
	for _, program := range []string{"heraldctl", "kubectl-herald"} {
		var out strings.Builder
		code := Run(t.Context(), Env{Args: []string{program, "--help"}, Out: &out, Err: &out})
		lines := slices.Collect(strings.Lines(out.String()))
		tooWide := slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80+len("\n") })
		if code != ExitOK || len(lines) > 24 || tooWide {
			t.Errorf("%s: exit %d, %d lines:\n%s", program, code, len(lines), &out)
		}
		words := strings.Fields(strings.ReplaceAll(out.String(), ",", " "))
		for _, cmd := range newRoot(Env{Args: []string{program}}).Commands() {
			if !slices.Contains(words, cmd.Name()) {
				t.Errorf("%s: %s is missing", program, cmd.Name())
			}
		}
	}
}

func TestOptionsListsTheFlagsOfAllCommands(t *testing.T) {
	got := run(t, nil, "options")
	newRoot(Env{Args: []string{"heraldctl"}}).PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if !strings.Contains(got.out, "--"+f.Name+" ") {
			t.Errorf("--%s is missing:\n%s%s", f.Name, got.out, got.err)
		}
	})
}
