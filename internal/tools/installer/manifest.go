package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/tools/oci/images"
)

const (
	defaultManifest  = "manifests/herald.yaml"
	defaultNamespace = "herald-system"

	controllerName = "herald-controller"
	speakerName    = "herald-speaker"
)

// manifest is a file with all objects of an installation.
type manifest struct {
	path       string
	text       []byte
	objects    []*unstructured.Unstructured
	namespaces []*unstructured.Unstructured // those of the objects
	controller appsv1.Deployment
	speaker    appsv1.DaemonSet
}

func readManifest(path string) (*manifest, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		all, _ := filepath.Glob("manifests/*.yaml") // the pattern is valid
		return nil, fmt.Errorf("%w: set MANIFEST to a file of your own, or to one of %s", err, strings.Join(all, ", "))
	}
	if _, err := images.Rename(text, images.Checkout.Ref); err != nil {
		return nil, fmt.Errorf("manifest %s: %w, which make install would replace with its own", path, err)
	}
	return parseManifest(path, text)
}

func parseObjects(text []byte) (all []*unstructured.Unstructured, err error) {
	for documents := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), len(text)); ; {
		var o *unstructured.Unstructured // stays nil for a document with only comments
		switch err := documents.Decode(&o); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, fmt.Errorf("after %d objects: %w", len(all), err)
		case o != nil:
			all = append(all, o)
		}
	}
}

func parseManifest(path string, text []byte) (*manifest, error) {
	objects, err := parseObjects(text)
	if err != nil {
		return nil, fmt.Errorf("manifest %s, %w", path, err)
	}
	m := &manifest{path: path, text: text}
	for _, o := range objects {
		if err := m.add(o); err != nil {
			return nil, fmt.Errorf("manifest %s, %s %s: %w", path, o.GetKind(), o.GetName(), err)
		}
	}
	if m.controller.Namespace == "" || m.speaker.Namespace != m.controller.Namespace {
		return nil, fmt.Errorf("manifest %s must have the Deployment %s and the DaemonSet %s in one namespace", path, controllerName, speakerName)
	}
	return m, nil
}

func (m *manifest) add(o *unstructured.Unstructured) error {
	m.objects = append(m.objects, o)
	switch {
	case o.GetKind() == "Namespace":
		m.namespaces = append(m.namespaces, o)
	case is(o, "Deployment", controllerName):
		return runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &m.controller)
	case is(o, "DaemonSet", speakerName):
		return runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &m.speaker)
	}
	return nil
}

func is(o *unstructured.Unstructured, kind, name string) bool {
	return o.GetKind() == kind && o.GetName() == name
}

func (m *manifest) namespace() string { return m.controller.Namespace }

// final returns the manifest as it is applied: with the pushed images, the pull secret, and its own path.
func (p *plan) final(refs references) (*manifest, error) {
	text, err := images.Rename(p.manifest.text, refs.of)
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(p.manifest.path, text)
	if err != nil {
		return nil, err
	}
	for _, o := range m.objects {
		isController := is(o, "Deployment", controllerName)
		if isController {
			err = errors.Join(err, unstructured.SetNestedField(o.Object, m.path, "metadata", "annotations", report.AnnotationManifest))
		}
		switch {
		case p.pullSecret == "":
		case isController, is(o, "DaemonSet", speakerName):
			secrets := []any{map[string]any{"name": p.pullSecret}}
			err = errors.Join(err, unstructured.SetNestedSlice(o.Object, secrets, "spec", "template", "spec", "imagePullSecrets"))
		case is(o, "Role", speakerName):
			restrictSecrets(o, p.speakerSecrets)
		}
	}
	return m, err
}

// restrictSecrets limits the rules of a Role that permit all Secrets to some names.
func restrictSecrets(role *unstructured.Unstructured, names []string) {
	rules, _ := role.Object["rules"].([]any)
	for _, r := range rules {
		rule, _ := r.(map[string]any)
		resources, _, _ := unstructured.NestedStringSlice(rule, "resources")
		if slices.Equal(resources, []string{"secrets"}) && rule["resourceNames"] == nil {
			_ = unstructured.SetNestedStringSlice(rule, names, "resourceNames") // fails only for nested fields
		}
	}
}
