package page

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go4.org/netipx"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/internal/config"
)

// samplePool is in the cluster of the scripts from the start.
const samplePool = "../../../config/samples/pool.yaml"

// addressList matches the field addresses of a pool, in a manifest or in a patch.
var addressList = regexp.MustCompile(`[{ "]addresses"?:\s*(\[[^]]*\]|(\s*- .*)+)`)

// otherKind matches the spec of a pool that lists no addresses.
var otherKind = regexp.MustCompile(`spec: \{(dhcp|nodes):`)

// poolRanges returns all ranges that the pools in a file ever have.
func poolRanges(t *testing.T, file string) (ranges []netipx.IPRange) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lists := addressList.FindAllSubmatch(text, -1)
	if len(lists) == 0 && strings.Contains(string(text), "kind: IPAddressPool") && !otherKind.Match(text) {
		t.Fatalf("%s has a pool whose addresses this test does not find", file)
	}
	for _, list := range lists {
		var entries []string
		if err := yaml.Unmarshal([]byte(strings.ReplaceAll(string(list[1]), "\n  ", "\n")), &entries); err != nil {
			t.Fatalf("%s: %s: %v", file, list[0], err)
		}
		for _, entry := range entries {
			if r, err := config.ParseRange(entry); err == nil { // some scripts show mistakes
				ranges = append(ranges, r)
			}
		}
	}
	return ranges
}

// Scripts run in parallel and in any order, and Herald refuses a pool that overlaps with an older one.
func TestPoolsOfDifferentScriptsDoNotOverlap(t *testing.T) {
	files := []string{samplePool}
	for _, s := range situations(t) {
		files = append(files, filepath.Join(scripts, s.Name+".txtar"))
	}
	usedBy := map[netipx.IPRange]string{}
	for _, file := range files {
		for _, r := range poolRanges(t, file) {
			for other, otherFile := range usedBy {
				if otherFile != file && r.Overlaps(other) {
					t.Errorf("%v in %s overlaps with %v in %s: use free addresses", r, file, other, otherFile)
				}
			}
			usedBy[r] = file
		}
	}
}
