package internal_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Users of an image or a chart have no directory docs, so a message gives the remedy itself.
func TestNoMessageRefersToAPageOfTheRepository(t *testing.T) {
	page := regexp.MustCompile(`docs/[\w/.-]+\.md`)
	for path, text := range messages(t) {
		for _, found := range page.FindAllString(text, -1) {
			t.Errorf("%s refers to %s: say what to do instead", path, found)
		}
	}
}

// replacedWords are patterns of words, and what the glossary in docs/concepts.md has for them.
var replacedWords = map[string]string{
	`holders?`:                      "Service, owner or serving node",
	`rings?`:                        "gossip cluster",
	`probes?`:                       "reachability check, self-test, ARP probe or health probe",
	`call(s|ing)? out`:              "outbound connections",
	`by (the|which) way`:            "path",
	`answers (leave|follow|bypass)`: "replies",
	`not tried|tr(y|ies|ied) (the |its )?addresses`: "check",
}

func TestMessagesAndPagesFollowTheGlossary(t *testing.T) {
	texts := messages(t)
	// The comments of rules use the names of the code, and only developers read them.
	maps.DeleteFunc(texts, func(path, _ string) bool { return strings.Contains(filepath.ToSlash(path), "steering/rules/") })
	pages, _ := filepath.Glob("../docs/*.md") // the pattern is valid
	for _, path := range append(pages, "../README.md") {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[path] = string(content)
	}
	kindOfProbe := regexp.MustCompile(`(?i)(ARP|NDP|health|liveness|readiness)\sprobe`)
	for path, text := range texts {
		texts[path] = kindOfProbe.ReplaceAllString(text, "")
	}
	for words, instead := range replacedWords {
		pattern := regexp.MustCompile(`(?i)[\s"[*](` + words + `)[\s\]*.,:;"]`)
		for path, text := range texts {
			for _, found := range pattern.FindAllStringSubmatch(text, -1) {
				t.Errorf("%s has %q: write %s", path, found[1], instead)
			}
		}
	}
}

// messages returns the texts that the programs and the chart can print, by file.
func messages(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, dir := range []string{"api", "controller", "heraldctl", "internal", "speaker", "charts/herald/templates"} {
		err := filepath.WalkDir("../"+dir, func(path string, d fs.DirEntry, err error) error {
			if filepath.ToSlash(path) == "../internal/tools" {
				return filepath.SkipDir
			}
			isCode := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
			if err != nil || !isCode && d.Name() != "NOTES.txt" {
				return err
			}
			content, err := os.ReadFile(path)
			texts[path] = string(content)
			if isCode {
				texts[path] = stringLiterals(content)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return texts
}

// stringLiterals returns the string literals of Go code, one per line.
func stringLiterals(code []byte) string {
	var all strings.Builder
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(code)), code, nil, 0)
	for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
		if kind == token.STRING {
			all.WriteString(literal + "\n")
		}
	}
	return all.String()
}
