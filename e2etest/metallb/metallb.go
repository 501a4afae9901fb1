// Package metallb provides MetalLB for labs with containers: tests migrate from it, and benchmarks compare Herald with it.
package metallb

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/tools/oci"
)

// Build returns archives with MetalLB's images in dir, and its manifest without the webhooks, because the lab's API server cannot
// reach pods.
func Build(ctx context.Context, dir string) (archives []string, manifest []byte, err error) {
	module := parts.MetalLB()
	built, err := parts.Cache{Progress: func(line string) { fmt.Println(line) }}.Build(ctx, module)
	if err != nil {
		return nil, nil, err
	}
	for _, program := range module.Programs {
		archive := filepath.Join(dir, program+".tar")
		err := oci.Write(archive, oci.Image{
			Ref: "quay.io/metallb/" + program + ":" + module.Version, Entrypoint: []string{"/" + program}, User: "0:0", Architecture: runtime.GOARCH,
			Files: []oci.File{{Path: "/" + program, Mode: 0o755, Source: filepath.Join(built, program)}},
		})
		if err != nil {
			return nil, nil, err
		}
		archives = append(archives, archive)
	}
	text, err := os.ReadFile(filepath.Join(built, "metallb-native.yaml"))
	if err != nil {
		return nil, nil, err
	}
	for document := range bytes.SplitSeq(text, []byte("\n---\n")) {
		var object map[string]any
		if err := yaml.Unmarshal(document, &object); err != nil {
			return nil, nil, fmt.Errorf("MetalLB's manifest: %w", err)
		}
		switch object["kind"] {
		case "ValidatingWebhookConfiguration":
			continue
		case "CustomResourceDefinition":
			unstructured.RemoveNestedField(object, "spec", "conversion")
		case "Deployment":
			containers, _, err := unstructured.NestedSlice(object, "spec", "template", "spec", "containers")
			if err != nil || len(containers) != 1 {
				return nil, nil, fmt.Errorf("MetalLB's manifest: its controller has %d containers: %w", len(containers), err)
			}
			container := containers[0].(map[string]any)
			args, _, _ := unstructured.NestedSlice(container, "args")
			container["args"] = append(args, "--webhook-mode=disabled")
			if err := unstructured.SetNestedSlice(object, containers, "spec", "template", "spec", "containers"); err != nil {
				return nil, nil, err
			}
		}
		out, err := yaml.Marshal(object)
		if err != nil {
			return nil, nil, err
		}
		manifest = append(append(manifest, "---\n"...), out...)
	}
	return archives, manifest, nil
}
