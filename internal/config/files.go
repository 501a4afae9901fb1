package config

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"go.yaml.in/yaml/v3"
)

// byteOrderMark is at the start of many files from Windows.
const byteOrderMark = "\ufeff"

// Text decodes a file in UTF-8, or in UTF-16, which Windows PowerShell uses for redirected output.
func Text(file []byte) string {
	var order binary.ByteOrder
	switch text := string(file[:min(2, len(file))]); text {
	case "\xff\xfe":
		order = binary.LittleEndian
	case "\xfe\xff":
		order = binary.BigEndian
	default:
		return withoutMarks(string(file))
	}
	units := make([]uint16, len(file)/2)
	for i := range units {
		units[i] = order.Uint16(file[2*i:])
	}
	return withoutMarks(string(utf16.Decode(units)))
}

// withoutMarks removes byte-order marks at the start of lines. Concatenated files have them in the middle.
func withoutMarks(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, byteOrderMark), "\n"+byteOrderMark, "\n")
}

var syntaxLine = regexp.MustCompile(`line ([0-9]+): `)

// damaged are lines that were damaged when they were copied or saved, and the solutions.
var damaged = []struct {
	line    *regexp.Regexp
	message string
}{
	{regexp.MustCompile("^[ \t]*(```|~~~)"), "this line marks code in Markdown and does not belong to the file: remove it, and the one after the code"},
	{regexp.MustCompile("^ *\t"), "the line is indented with a tab: use spaces"},
	{regexp.MustCompile("^[ -]*([^ ]*:|-)?\u00a0"), noBreakSpace},
}

const noBreakSpace = "the line contains a no-break space, which is a letter to YAML: replace it with a normal space"

// SyntaxError splits an error of the YAML parser for a text into line and message. The line is 0 if it is unknown. If the line was damaged, the
// message names this cause instead of its consequence.
func SyntaxError(text string, err error) (line int, message string) {
	message = strings.TrimPrefix(err.Error(), "yaml: ")
	if m := syntaxLine.FindStringSubmatch(message); m != nil {
		line, _ = strconv.Atoi(m[1]) // matches only digits
		message = strings.Replace(message, m[0], "", 1)
	}
	lines := strings.Split(text, "\n")
	for _, n := range []int{line, line + 1, line - 1} { // the parser reports some errors one line too early or too late
		for _, d := range damaged {
			if n > 0 && n <= len(lines) && d.line.MatchString(lines[n-1]) {
				return n, d.message
			}
		}
	}
	return line, cmp.Or(oldLineEnds(text), message)
}

// oldLineEnds returns a message if the lines of a text end as on Macs before 2001. To most programs, it is a single line.
func oldLineEnds(text string) string {
	if strings.Contains(text, "\n") || !strings.Contains(strings.TrimSpace(text), "\r") {
		return ""
	}
	return "the lines end with CR only, as on old Macs: save the file with LF or CRLF"
}

// NoBreakSpace returns the first line on which a no-break space is in place of a space, as in text that was copied from a web page, and a message.
// Without such a line, the message is empty. Annotations may contain anything.
func NoBreakSpace(n *yaml.Node) (line int, message string) {
	if start, _, _ := strings.Cut(n.Value, " "); n.Kind == yaml.ScalarNode && n.Style == 0 && (strings.HasPrefix(start, "\u00a0") || strings.Contains(start, ":\u00a0")) {
		return n.Line, noBreakSpace
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == "annotations" {
			continue
		}
		if line, message = NoBreakSpace(child); message != "" {
			return line, message
		}
	}
	return 0, ""
}

// ParseFiles parses configuration objects from files by name, like Parse from the keys of a ConfigMap. Files may also contain
// lists, as printed by `kubectl get -o yaml`, and manifests of ConfigMaps with configuration.
func ParseFiles(files map[string]string) (Resources, []Problem) {
	return parse("files", files, document.each)
}

// each calls f for the document, or for each object in it.
func (d document) each(f func(document)) {
	tree, faults := d.read()
	if len(faults) > 0 {
		f(d)
		return
	}
	kind := scalar(tree, "kind")
	if items := child(tree, "items"); items != nil && len(items.Content) > 0 && strings.HasSuffix(kind, "List") {
		for _, item := range items.Content {
			document{line: d.line, tree: item}.each(f)
		}
		return
	}
	if data := child(tree, "data"); data != nil && kind == KindConfigMap {
		for i := 1; i < len(data.Content); i += 2 {
			text := data.Content[i]
			line := d.line + text.Line - 1
			if text.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
				line++ // the text begins on the line after its key
			}
			for _, inner := range split(text.Value) {
				inner.line += line - 1
				inner.inConfigMap = true
				f(inner)
			}
		}
		return
	}
	f(d)
}

// Omitted returns a problem for each empty text and null entry in files that Parse treats as omitted, but an API server rejects.
func Omitted(files map[string]string) []Problem {
	var out []Problem
	for object, o := range origins(files) {
		v := &validator{kind: object.kind, name: object.name, problems: &out}
		v.omitted("spec", child(o.tree, "spec"))
	}
	sortProblems(out)
	return out
}

func (v *validator) omitted(field string, n *yaml.Node) {
	switch {
	case n == nil:
	case n.Kind == yaml.SequenceNode:
		for i, entry := range n.Content {
			at := fmt.Sprintf("%s[%d]", field, i)
			if entry.Tag == "!!null" {
				v.add(at, ConditionStorable, ReasonInvalidValue, "is null: remove the entry")
			}
			v.omitted(at, entry)
		}
	case n.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			key, value := n.Content[i].Value, n.Content[i+1]
			switch {
			case key == "matchLabels" || key == "bfdProfile": // the API server accepts empty texts here
			case value.Tag == "!!str" && value.Value == "":
				v.add(field+"."+key, ConditionStorable, ReasonInvalidValue, "is empty: omit the field")
			default:
				v.omitted(field+"."+key, value)
			}
		}
	}
}
