package main

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestUninstallFindsEachObjectOfTheManifests(t *testing.T) {
	files, _ := filepath.Glob("../../../manifests/*.yaml")
	if len(files) == 0 {
		t.Fatal("no manifests found")
	}
	deleted := slices.Concat(definitions, workloads, inNamespace, inCluster)
	for _, file := range files {
		m, err := readManifest(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range m.objects {
			resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
			known := o.GetKind() == "Namespace" || slices.Contains(deleted, selection{resource, ofManifest})
			if !known || o.GetLabels()[labelPartOf] != "herald" {
				t.Errorf("%s: make uninstall would leave %s %s", file, o.GetKind(), o.GetName())
			}
		}
	}
}

func TestUninstallDeletesOnlyANamespaceThatWasMadeForHerald(t *testing.T) {
	for _, c := range []struct {
		name, partOf string
		want         bool
	}{{"herald-system", "", true}, {"lb", "herald", true}, {"network", "", false}, {"kube-system", "herald", false}, {"default", "herald", false}} {
		n := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: c.name, Labels: map[string]string{labelPartOf: c.partOf}}}
		if got := isHeralds(n); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestOnlyYesConfirms(t *testing.T) {
	for answer, want := range map[string]bool{"yes\n": true, " Yes\r\n": true, "": false, "\n": false, "y\n": false, "no\nyes\n": false} {
		if got := confirmed(t.Context(), "Sure?", strings.NewReader(answer), io.Discard); got != want {
			t.Errorf("%q: got %t", answer, got)
		}
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	silent, keyboard := io.Pipe()
	defer keyboard.Close()
	if confirmed(interrupted, "Sure?", silent, io.Discard) {
		t.Error("Ctrl-C confirms")
	}
}
