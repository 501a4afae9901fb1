package internal_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Users of an image or a chart have no directory docs, so a message gives the remedy itself.
func TestNoMessageRefersToAPageOfTheRepository(t *testing.T) {
	page := regexp.MustCompile(`docs/[\w/.-]+\.md`)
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
			texts := string(content)
			if isCode {
				texts = stringLiterals(content)
			}
			for _, found := range page.FindAllString(texts, -1) {
				t.Errorf("%s refers to %s: say what to do instead", path, found)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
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
