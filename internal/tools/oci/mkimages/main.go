// Command mkimages writes the images of a checkout as archives, using only the Go toolchain: all of them with the names
// that the checkout's manifests have, and Herald's own again with their version as the tag, beside manifests that name
// these. Only a new tag makes Kubernetes replace pods.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"heraldlb.io/herald/internal/tools/oci/gobuild"
	"heraldlb.io/herald/internal/tools/oci/images"
)

var programs = slices.Concat(images.Herald, []images.Program{
	{Name: "testapp", Package: "./e2etest/app/testapp", Description: "what Herald's end-to-end tests talk to"},
	{Name: "pause", Package: "./e2etest/lab/pause", Description: "what holds a pod's namespaces in Herald's lab"},
})

type options struct {
	architectures []string
	tag           string
	release       gobuild.Release
	out, offline  string
	programs      []images.Program
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	o, err := parse(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err == nil {
		err = run(ctx, o, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mkimages:", err)
		os.Exit(1)
	}
}

func parse(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("mkimages", flag.ContinueOnError)
	o.release.AddFlags(flags)
	architectures := flags.String("arch", runtime.GOARCH, "architectures to build for, separated by commas; several make one archive with an index")
	flags.StringVar(&o.tag, "tag", images.Checkout.Tag, "tag of the images in -out")
	flags.StringVar(&o.out, "out", "dist/images", "directory of the archives")
	flags.StringVar(&o.offline, "offline", "", "directory of the archives that are named by -registry and -version, and of their manifests")
	flags.Usage = func() {
		fmt.Fprintf(flags.Output(), "usage: mkimages [flags] [%s ...]\n\nRun in the module's root. Without names, every image is made.\n\n", strings.Join(names(), "|"))
		flags.PrintDefaults()
	}
	if err := flags.Parse(args); err != nil {
		return options{}, err
	}
	o.architectures = images.ParseArchitectures(*architectures)
	if flags.NArg() == 0 {
		o.programs = programs
	}
	for _, name := range flags.Args() {
		at := slices.Index(names(), name)
		if at < 0 {
			return options{}, fmt.Errorf("image %q is unknown: choose from %s", name, strings.Join(names(), ", "))
		}
		o.programs = append(o.programs, programs[at])
	}
	return o, nil
}

func names() []string {
	var list []string
	for _, p := range programs {
		list = append(list, p.Name)
	}
	return list
}

func run(ctx context.Context, o options, out io.Writer) error {
	compiled, err := images.Compile(ctx, o.release, o.architectures, o.programs)
	if err != nil {
		return err
	}
	defer compiled.Remove()
	form := images.Form{Registry: images.Checkout.Registry, Tag: o.tag}
	if err := compiled.Write(o.out, o.programs, form, true, out); err != nil || o.offline == "" {
		return err
	}

	fmt.Fprintln(out)
	form = images.Form{Registry: o.release.Registry, Tag: o.release.Version}
	if err := compiled.Write(o.offline, images.Herald, form, false, out); err != nil {
		return err
	}
	if err := images.WriteManifests(o.offline, form); err != nil {
		return err
	}
	if err := images.WriteValues(filepath.Join(o.offline, "values.yaml"), form.Ref); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "\nTo install or upgrade Herald, load %s/*.tar into every node, and run:\n"+
		"  kubectl apply --server-side -f %[1]s/herald.yaml\nWith Helm, add --values %[1]s/values.yaml instead.\n", o.offline)
	return err
}
