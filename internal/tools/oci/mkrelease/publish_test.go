package main

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"heraldlb.io/herald/e2etest/registrytest"
)

func TestPublishedVersionIsCompleteAndNeverChanges(t *testing.T) {
	module(t)
	registry := registrytest.Start(t, true)
	t.Setenv("DOCKER_CONFIG", registry.LogIn(t, registrytest.Password))
	o := release()
	o.release.Registry, o.publish, o.targets = registry.Host+"/fork", true, nil
	o.architectures = []string{"amd64", "arm64"}
	for range 2 { // as when a job is repeated
		if err := run(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	listed, err := os.ReadFile("out/" + digests)
	if err != nil {
		t.Fatal(err)
	}

	o.release.Commit = "another"
	if err := run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "is published already") {
		t.Errorf("another commit with the same version: error %v", err)
	}

	lines := strings.Fields(string(listed))
	if len(lines) != 3 {
		t.Fatalf("%s has %q, want two images and the chart", digests, lines)
	}
	for _, line := range lines {
		ref, digest, _ := strings.Cut(line, "@")
		tag, err := name.NewTag(ref)
		if err != nil {
			t.Fatal(err)
		}
		got, err := remote.Get(tag)
		if err != nil || got.Digest.String() != digest {
			t.Fatalf("%s: the registry has %v, %v", line, got, err)
		}
		if strings.Contains(ref, "/charts/") {
			continue // helm installs it in package lifecycle
		}
		index, err := got.ImageIndex()
		if err == nil {
			err = validate.Index(index)
		}
		if err != nil {
			t.Errorf("%s: %v", ref, err)
		}
	}
}

func TestPublishUsesNamesThatDockerHubAllows(t *testing.T) {
	module(t)
	registrytest.ReplaceAllWithDockerHub(t)
	o := release()
	o.release.Registry, o.publish, o.targets = "docker.io/alice", true, nil
	if err := run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	chart, err := name.NewTag("docker.io/alice/herald:" + chartVersion(o))
	if err == nil {
		_, err = remote.Get(chart)
	}
	if err != nil {
		t.Error(err)
	}
}
