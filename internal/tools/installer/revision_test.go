package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"heraldlb.io/herald/internal/cmdline"
)

// revisions has the checksum of the default manifest for each revision.
var revisions = map[int]string{1: "9dce6d4fcb06", 2: "05b86fa7cf98", 3: "88d27ecb9dc4", 4: "650e7829cf6a", 5: "317e4cfb47c4", 6: "fd380d0b6c39"}

// heraldctl doctor finds outdated programs only if the revision grows with the manifest. The chart's tests compare it with this one.
func TestRevisionChangesWithTheManifest(t *testing.T) {
	m, err := readManifest("../../../" + defaultManifest)
	if err != nil {
		t.Fatal(err)
	}
	const label = "heraldlb.io/manifest-revision"
	for _, labels := range []map[string]string{m.controller.Spec.Template.Labels, m.speaker.Spec.Template.Labels} {
		if labels[label] != strconv.Itoa(cmdline.ManifestRevision) {
			t.Errorf("pods have the labels %v, want %s=%d", labels, label, cmdline.ManifestRevision)
		}
	}
	text, err := json.Marshal(m.objects)
	if err != nil {
		t.Fatal(err)
	}
	forPeople := regexp.MustCompile(`"(description|message|messageExpression|` + label + `)":"(\\.|[^"\\])*"`)
	if sum := fmt.Sprintf("%.6x", sha256.Sum256(forPeople.ReplaceAll(text, nil))); sum != revisions[cmdline.ManifestRevision] {
		t.Errorf("the manifest has changed: raise cmdline.ManifestRevision and the label %s in config/ and charts/, "+
			"and add the checksum %s to revisions", label, sum)
	}
}
