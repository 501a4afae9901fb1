package install

import (
	"bytes"
	"path/filepath"
	"testing"

	"heraldlb.io/herald/e2etest/parts"
)

// PreviousRelease returns a manifest of the last release, and the programs of its images for a light lab.
func PreviousRelease(t testing.TB, root, name string) (manifest []byte, programs map[string]string) {
	t.Helper()
	commit, cache := parts.EarlierBuilds[len(parts.EarlierBuilds)-1], parts.Cache{Progress: func(line string) { t.Log(line) }}
	dir, err := cache.EarlierPrograms(t.Context(), root, commit)
	if err != nil {
		t.Fatal(err)
	}
	if manifest, err = parts.FileAt(t.Context(), root, commit, "manifests/"+name); err != nil {
		t.Fatal(err)
	}
	programs = map[string]string{}
	for _, program := range []string{"controller", "speaker"} {
		programs["localhost/herald-"+program+":"+parts.ImageTag] = filepath.Join(dir, program)
	}
	return bytes.ReplaceAll(manifest, []byte(":dev\n"), []byte(":"+parts.ImageTag+"\n")), programs
}
