package gobuild

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSourcesThatDifferHaveDifferentVersions(t *testing.T) {
	ci, err := filepath.Abs("../../../../.ci")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", `
		version() { "$1/.ci/version" | cut -d ' ' -f 1; }
		commit() { git add -A && git -c user.name=user -c user.email=user@example.com commit -qm change; }
		archive() { mkdir "$1" && git archive HEAD | tar -x -C "$1"; } # inside a repository, which must not count
		mkdir .ci api controller heraldctl internal speaker
		touch go.mod {api,controller,heraldctl,internal,speaker}/main.go
		cp "$0/version" "$0/.gitattributes" .ci

		version .
		git init -q && commit && version .
		archive a && version a
		echo >>speaker/main.go && version .
		commit && archive b && version b
		echo // >>b/speaker/main.go && version b
	`, ci)
	cmd.Dir, cmd.Env, cmd.Stderr = t.TempDir(), append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull), t.Output()
	out, err := cmd.Output()
	if distinct := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out)))); err != nil || len(distinct) != 6 {
		t.Errorf("want six versions that differ, got %v:\n%s", err, out)
	}
}
