package script

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestGeneratedScriptsAreValidAndSurviveTheirText(t *testing.T) {
	used := map[Action]bool{Expect: true}
	for seed := range uint64(500) {
		s := Generate(seed)
		if parsed, err := Parse(s.String()); err != nil || !reflect.DeepEqual(parsed, Generate(seed)) {
			t.Fatalf("seed %d: %v\n%vwas read as\n%v", seed, err, s, parsed)
		}
		for _, step := range s.Steps {
			used[step.Action] = true
		}
	}
	for action := range forms {
		if !used[action] {
			t.Errorf("no history has the action %s", action)
		}
	}
}

const header = "nodes 2\nnetworks 1\n"

// mistakes has lines that follow header, with a part of their error.
var mistakes = map[string]string{
	"nodes 8":                        "from 2 to 7",
	"color red":                      "line 3: unknown setting",
	"stranger a":                     "no step creates",
	"1s explode n1":                  "unknown action",
	"1s block n1 for 1s":             "lacks a word",
	"1s block n1 mgmt for 1s":        "the network must be",
	"1s crash n3 for 1s":             "some of n1,n2",
	"1s crash n1 for 0s":             "greater than 0",
	"1s create web n1":               "a letter",
	"1s create a n1 n2":              `unexpected "n2"`,
	"1s expect a n1":                 "created once",
	"2s create a n1\n1s create b n1": "in the order",
}

func TestMistakesAreExplained(t *testing.T) {
	for lines, want := range mistakes {
		if _, err := Parse(header + lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", lines, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(Generate(1).String())
	for lines := range mistakes {
		f.Add(header + lines)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text); err == nil {
			if again, err := Parse(s.String()); err != nil || !reflect.DeepEqual(s, again) {
				t.Errorf("%vwas read as\n%v%v", s, again, err)
			}
		}
	})
}

func TestShrinkKeepsOnlyWhatFails(t *testing.T) {
	crashes := func(s Script) bool {
		return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Action == Crash })
	}
	for seed := range uint64(100) {
		if s := Generate(seed); crashes(s) {
			short := Shrink(s, crashes)
			if !strings.HasPrefix(short.String(), header) || len(short.Steps) != 1 || len(short.Steps[0].Nodes) != 1 {
				t.Errorf("seed %d shrinks to\n%v", seed, short)
			}
		}
	}
}
