package main

import (
	"strings"
	"testing"

	"heraldlb.io/herald/e2etest/registrytest"
)

func TestCheckCoversTheChartOfARelease(t *testing.T) {
	registrytest.ReplaceAllWithDockerHub(t)
	if err := check(t.Context(), "flat.example.com/alice", false, false); err != nil {
		t.Errorf("for the images: %v", err)
	}
	if err := check(t.Context(), "flat.example.com/alice", false, true); err == nil || !strings.Contains(err.Error(), "alice/charts/herald") {
		t.Errorf("for a chart that the registry would refuse: %v", err)
	}
	if err := check(t.Context(), "docker.io/alice", false, true); err != nil {
		t.Errorf("for Docker Hub: %v", err)
	}
}
