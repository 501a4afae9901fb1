package cli

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/e2etest/virtual"
)

func TestInterruptEndsCommandsThatReadInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, never := io.Pipe()
		defer never.Close()
		ctx, interrupt := context.WithTimeout(t.Context(), time.Minute)
		defer interrupt()
		var out, errOut bytes.Buffer
		begin := time.Now()
		code := Run(ctx, Env{Args: []string{"heraldctl", "validate", "-f", "-"}, In: in, Out: &out, Err: &errOut, Now: time.Now})
		if took := time.Since(begin); code != ExitFailed || took > time.Minute+interruptGrace || errOut.String() != "error: interrupted\n" {
			t.Errorf("exit code %d after %v: %s", code, took, &errOut)
		}
	})
}

func TestFilesAboveTheLimitAreRejected(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int64{"a.yaml": maxInput - 1000, "b.yaml": 2000} {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Truncate(size); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	for _, command := range [][]string{{"validate"}, {"migrate", "metallb"}} {
		got := run(t, nil, append(command, "-f", dir)...)
		if got.code != ExitFailed || !strings.Contains(got.err, "b.yaml: the files exceed the limit of 16 MiB") {
			t.Errorf("%v: exit code %d: %s", command, got.code, got.err)
		}
	}
}

func TestOnlyTheOwnerCanReadSnapshots(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "herald.html")
		got := run(t, cluster(t), "ui", "--snapshot", path)
		info, err := os.Stat(path)
		if got.code != ExitOK || err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("exit %d, %s, %v, %v", got.code, got.err, info, err)
		}
	})
}
