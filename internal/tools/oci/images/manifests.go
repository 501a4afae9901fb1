package images

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Checkout is the form of the images that the manifests, the kustomizations and the chart of a checkout name.
var Checkout = Form{Registry: "localhost", Tag: "dev"}

// Rename returns a manifest of the checkout with other references of Herald's images.
func Rename(manifest []byte, ref func(Program) string) ([]byte, error) {
	for _, p := range Herald {
		old := []byte(Checkout.Ref(p))
		if !bytes.Contains(manifest, old) {
			return nil, fmt.Errorf("it names no image %s", old)
		}
		manifest = bytes.ReplaceAll(manifest, old, []byte(ref(p)))
	}
	return manifest, nil
}

// WriteManifests writes all manifests of the checkout to a directory, with images of another form.
func WriteManifests(dir string, f Form) error {
	files, _ := filepath.Glob("manifests/*.yaml") // the pattern is valid
	if len(files) == 0 {
		return errors.New("no manifests found: run in the module's root")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if text, err = Rename(text, f.Ref); err != nil {
			return fmt.Errorf("%s: %w: render it with make manifests", file, err)
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// WriteValues writes the values with which the chart of the checkout uses other images. They take precedence over all
// other values for images, which a Helm release may have from its installation.
func WriteValues(file string, ref func(Program) string) error {
	var values []byte
	for _, p := range Herald {
		values = fmt.Appendf(values, "%s:\n  image: %q\n", p.Name, ref(p))
	}
	return os.WriteFile(file, values, 0o644)
}
