package situations

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// This file contains the commands with which a script follows Herald's advice, and sees the report end.

// followedKey is the key of the advice that a script has followed.
type followedKey struct{}

// advice is a text that a command of heraldctl prints. Without an object, it can be anywhere in the output.
type advice struct{ command, object, problem, text string }

// changingCommand matches a command at the end of a remedy that changes something.
var changingCommand = regexp.MustCompile(`kubectl ((annotate|label) .*)$`)

func follow(ts *testscript.TestScript, _ bool, args []string) {
	var a advice
	switch len(args) {
	case 2:
		a = advice{command: args[0], text: args[1]}
	case 4:
		a = advice{args[0], args[1], args[2], args[3]}
	default:
		ts.Fatalf("usage: follow 'ARGS' [OBJECT PROBLEM] ADVICE")
	}
	waitUntil(ts, func(ctx context.Context) error {
		report, err := a.report(ctx, ts)
		if err != nil {
			return err
		}
		return checkContains(report, []string{a.text})
	})
	followed := ts.Value(followedKey{}).(*[]advice)
	*followed = append(*followed, a)
	if m := changingCommand.FindStringSubmatch(a.text); m != nil {
		actionCommand("kubectl")(ts, false, strings.Fields(m[1]))
	}
}

func checkGone(ts *testscript.TestScript, neg bool, args []string) {
	followed := ts.Value(followedKey{}).(*[]advice)
	if neg || len(args) > 0 || len(*followed) == 0 {
		ts.Fatalf("usage: gone, after follow")
	}
	for _, a := range *followed {
		waitUntil(ts, func(ctx context.Context) error {
			report, err := a.report(ctx, ts)
			if err == nil && (a.object != "" && report != "" || strings.Contains(report, a.text)) {
				err = fmt.Errorf("heraldctl %s still reports: %s", a.command, report)
			}
			return err
		})
	}
	*followed = nil
}

// report returns the messages and remedies about the object's problem, or without an object the whole output.
func (a advice) report(ctx context.Context, ts *testscript.TestScript) (report string, err error) {
	if a.object == "" {
		out, _, err := heraldctlOutput(ctx, ts, a.command)
		return string(out), err
	}
	out, _, err := heraldctlOutput(ctx, ts, a.command+" -o json")
	if err != nil {
		return "", err
	}
	var printed any
	start := max(0, slices.IndexFunc(out, func(c byte) bool { return c == '{' || c == '[' })) // after warnings
	if err := json.NewDecoder(strings.NewReader(string(out[start:]))).Decode(&printed); err != nil {
		return "", fmt.Errorf("heraldctl %s: %w:\n%s", a.command, err, out)
	}
	return a.findingsIn(printed), nil
}

// findingsIn searches a value of JSON. status and doctor have their findings in different places.
func (a advice) findingsIn(value any) (all string) {
	switch v := value.(type) {
	case []any:
		for _, entry := range v {
			all += a.findingsIn(entry)
		}
	case map[string]any:
		if v["object"] == a.object && v["reason"] == a.problem {
			return fmt.Sprintln(v["message"], "->", v["remedy"])
		}
		for _, field := range v {
			all += a.findingsIn(field)
		}
	}
	return all
}
