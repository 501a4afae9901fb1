package config_test

import (
	"encoding/binary"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"heraldlb.io/herald/internal/config"
)

const (
	poolLAN = "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata:\n  name: lan\nspec:\n  addresses:\n  - 192.0.2.0/24\n"
	l2All   = "apiVersion: heraldlb.io/v1beta1\nkind: L2Advertisement\nmetadata:\n  name: all\nspec:\n  ipAddressPools:\n  - lan\n"
)

// inUTF16 encodes a text as Windows PowerShell does.
func inUTF16(text string, order binary.AppendByteOrder) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}

// indented indents each line of a text.
func indented(by, text string) string {
	return by + strings.TrimSuffix(strings.ReplaceAll(text, "\n", "\n"+by), by)
}

func TestFilesInUsualEncodingsAndFormats(t *testing.T) {
	want := parsed(t, map[string]string{"a": poolLAN + "---\n" + l2All})
	items := "- " + indented("  ", poolLAN)[2:] + "- " + indented("  ", l2All)[2:]
	for name, file := range map[string][]byte{
		"from PowerShell":            inUTF16(poolLAN+"---\n"+l2All, binary.LittleEndian),
		"in the other UTF-16":        inUTF16(poolLAN+"---\r\n"+l2All, binary.BigEndian),
		"joined files of Windows":    []byte("\ufeff" + poolLAN + "---\n\ufeff" + l2All),
		"joined, each with its line": []byte("\ufeff---\n" + poolLAN + "\ufeff---\n" + l2All),
		"kubectl get -o yaml":        []byte("apiVersion: v1\nitems:\n" + items + "kind: List\nmetadata:\n  resourceVersion: \"\"\n"),
		"the manifest of a ConfigMap": []byte("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: herald-config}\ndata:\n  pools.yaml: |\n" + indented("    ", poolLAN+"---\n") +
			"  l2.yaml: |\n" + indented("    ", l2All)),
	} {
		got, problems := config.ParseFiles(map[string]string{"a": config.Text(file)})
		want.FromConfigMap = strings.Contains(name, "ConfigMap")
		if len(problems) > 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: read %d pools, %d advertisements, problems %v", name, len(got.Pools), len(got.L2Advertisements), problems)
		}
	}
}

func TestProblemsInListsHaveTheirLines(t *testing.T) {
	faulty := strings.Replace(poolLAN, "192.0.2.0/24", "lan", 1)
	data := map[string]string{
		"list": "kind: List\nitems:\n- " + indented("  ", faulty)[2:],
		"map":  "kind: ConfigMap\ndata:\n  a: |\n" + indented("    ", "---\n"+strings.Replace(faulty, "name: lan", "name: wan", 1)),
	}
	resources, problems := config.ParseFiles(data)
	_, more := config.New(resources)
	places := config.Locate(data, append(problems, more...))
	if want := []config.Place{{Key: "list", Line: 9}, {Key: "map", Line: 11}}; !slices.Equal(places, want) {
		t.Errorf("problems at %v, want %v", places, want)
	}
}

func TestListEntryOfWrongTypeIsReportedWithIndex(t *testing.T) {
	for entry, want := range map[string]string{
		"[192.0.2.0/24]": `spec.addresses[1] is a list and should be a string: write one value in quotes, as in - "192.0.2.0/24"`,
		"{a: b}":         `spec.addresses[1] is a mapping and should be a string: write one value in quotes, as in - "VALUE"`,
		"7":              `spec.addresses[1] is a number and should be a string: write one value in quotes, as in - "7"`,
	} {
		_, problems := config.Parse("cm", map[string]string{"a": poolLAN + "  - " + entry + "\n"})
		if len(problems) != 1 || problems[0].Message != want || problems[0].Field != `data["a"] line 8` {
			t.Errorf("%s: %v, want %s", entry, problems, want)
		}
	}
}

// The parser's own messages name the consequence, such as "metadata is a string and should be a mapping".
func TestFilesThatWereDamagedByCopyingAreRejectedWithTheCause(t *testing.T) {
	const nbsp = "no-break space"
	for name, c := range map[string]struct {
		text, want string
	}{
		"a no-break space after a key":                 {strings.Replace(poolLAN, "name: ", "name:\u00a0", 1), `data["a"] line 4: ` + nbsp},
		"no-break spaces as indentation":               {strings.Replace(poolLAN, "  name", "\u00a0\u00a0name", 1), `data["a"] line 4: ` + nbsp},
		"a no-break space after the hyphen of a list":  {strings.Replace(poolLAN, "- 192", "-\u00a0192", 1), `data["a"] line 7: ` + nbsp},
		"no-break spaces everywhere":                   {strings.ReplaceAll(poolLAN, " ", "\u00a0"), `data["a"] line 4: ` + nbsp},
		"a tab":                                        {strings.Replace(poolLAN, "  name", "\tname", 1), `data["a"] line 4: indented with a tab`},
		"a tab in the second document":                 {poolLAN + "---\n" + strings.Replace(l2All, "  name", "\tname", 1), `data["a"] line 12: indented with a tab`},
		"code of a Markdown page":                      {"```yaml\n" + poolLAN + "```\n", `data["a"] line 1: marks code in Markdown`},
		"the end of the code of a Markdown page":       {poolLAN + "```\n", `data["a"] line 8: marks code in Markdown`},
		"two documents with the line ends of old Macs": {strings.ReplaceAll(poolLAN+"---\n"+l2All, "\n", "\r"), `data["a"] line 1: the lines end with CR only`},
	} {
		t.Run(name, func(t *testing.T) {
			_, problems := config.ParseFiles(map[string]string{"a": c.text})
			place, cause, _ := strings.Cut(c.want, ": ")
			if len(problems) != 1 || problems[0].Field != place || !strings.Contains(problems[0].Message, cause) {
				t.Errorf("%v, want %s", problems, c.want)
			}
		})
	}
}

func TestAnnotationsMayContainNoBreakSpaces(t *testing.T) {
	text := strings.Replace(poolLAN, "  name: lan\n", "  name: lan\n  annotations:\n    note: Attention:\u00a0reserved\n", 1)
	if _, problems := config.ParseFiles(map[string]string{"a": text}); len(problems) > 0 {
		t.Error(problems)
	}
}
