package install

import (
	"path/filepath"
	"runtime"
	"testing"

	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/tools/oci"
)

// WebImage returns an archive with the image nginx of the documentation, because the lab has no access to public
// registries. It contains the program of the test application, which answers HTTP requests to port 80 too.
func WebImage(t *testing.T, testapp string) string {
	t.Helper()
	return archiveOf(t, oci.Image{
		Ref:        "docker.io/library/nginx:1.29",
		Entrypoint: []string{"/testapp"},
		Env:        []string{"HTTP_ADDRESS=:80"},
		Files:      []oci.File{{Path: "/testapp", Mode: 0o755, Source: testapp}},
	})
}

// RegistryImage returns an archive with Debian's build of the Distribution registry, under the name that make install uses.
func RegistryImage(t *testing.T) string {
	t.Helper()
	registry, err := parts.Cache{Progress: func(line string) { t.Log(line) }}.Registry(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	files, err := parts.WithLibraries(t.Context(), map[string]string{"/bin/registry": registry.Program})
	if err != nil {
		t.Fatal(err)
	}
	return archiveOf(t, oci.Image{Ref: "docker.io/library/registry:3", Entrypoint: []string{"/bin/registry"}, User: "0:0", Files: files})
}

func archiveOf(t *testing.T, image oci.Image) string {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "image.tar")
	image.Architecture = runtime.GOARCH
	if err := oci.Write(archive, image); err != nil {
		t.Fatal(err)
	}
	return archive
}
