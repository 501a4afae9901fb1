// Command installer is make install, make push and make uninstall. install builds Herald for the nodes of a cluster,
// pushes the images, and applies a manifest that names them by digest. The same steps upgrade it.
//
//	plan     reads the cluster, and refuses what would harm it      plan.go
//	deliver  builds the images, and pushes them                     deliver.go
//	           to the user's registry, with a pull secret           pullsecret.go
//	           or to a registry on each node                        noderegistry.go
//	try      lets each node pull and start the images               try.go, pulls.go
//	apply    applies the manifest, and waits for the pods           manifest.go, rollout.go
//	advise   prints the next step                                   next.go
//
// It must never replace a running pod before all nodes have started the new images. push leaves the last two steps to
// Helm.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"heraldlb.io/herald/internal/cli"
	"heraldlb.io/herald/internal/tools/oci/gobuild"
	"heraldlb.io/herald/internal/tools/oci/images"
)

// options are the variables of make, after which errors name them.
type options struct {
	release       gobuild.Release
	context       string
	manifest      string
	pullSecret    string
	registryImage string
	architectures string
	plainHTTP     bool
	force         bool
	yes           bool
}

var commands = map[string]func(context.Context, options, io.Writer) error{"install": install, "push": push, "uninstall": uninstall}

func main() {
	var o options
	o.release.AddFlags(flag.CommandLine)
	flag.StringVar(&o.context, "context", "", "context of the kubeconfig; empty: the current one")
	flag.StringVar(&o.manifest, "manifest", "", "manifest to apply; empty: the same as last time, or "+defaultManifest)
	flag.StringVar(&o.pullSecret, "pull-secret", "", "name of the Secret with which nodes pull; empty: the same as last time")
	flag.StringVar(&o.registryImage, "registry-image", "", "image of the registry on each node; empty: the same as last time")
	flag.StringVar(&o.architectures, "arch", "", "architectures to build for, separated by commas; empty: those of the nodes")
	flag.BoolVar(&o.plainHTTP, "plain-http", false, "allow a registry without TLS")
	flag.BoolVar(&o.force, "force", false, "install even if another load balancer serves the same Services")
	flag.BoolVar(&o.yes, "yes", false, "uninstall without asking")
	flag.Parse()
	command := commands[flag.Arg(0)]
	if command == nil {
		fmt.Fprintln(os.Stderr, "usage: installer [flags] install|push|uninstall")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch err := command(ctx, o, os.Stdout); {
	case err == nil:
		return
	case ctx.Err() != nil: // the error would blame whatever was interrupted
		fmt.Fprintln(os.Stderr, "\ninterrupted: run the same command again to finish")
	default:
		fmt.Fprintln(os.Stderr, "error:", err)
	}
	os.Exit(1)
}

func install(ctx context.Context, o options, out io.Writer) error {
	namespace := defaultNamespace
	if o.manifest != "" {
		m, err := readManifest(o.manifest)
		if err != nil {
			return err
		}
		namespace = m.namespace()
	}
	c, before, err := connect(ctx, o.context, namespace, out)
	if err != nil {
		return err
	}
	p, err := newPlan(o, before)
	if err != nil {
		return unchanged(err)
	}
	verb := "Install:"
	if p.upgrade {
		verb = "Upgrade:"
	}
	fmt.Fprintf(out, "%-10s Herald %s in namespace %s, with %s\n", verb, o.release.Version, p.manifest.namespace(), p.manifest.path)
	refs, err := deliver(ctx, c, o, p, out)
	if err != nil {
		return err
	}
	m, err := p.final(refs)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "applying", m.path)
	if err := c.apply(ctx, m.objects...); err != nil {
		return err
	}
	if err := awaitRollout(ctx, c, p, refs, out); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nHerald %s runs in context %s.\n", o.release.Version, before.Cluster)

	after, _, err := cli.Inspect(ctx, before.Cluster, m.namespace(), os.Stderr)
	if err != nil {
		return err
	}
	if err := removeUnusedRegistry(ctx, c, after, out); err != nil {
		return err
	}
	return advise(after, o.context, poolFile, out)
}

// valuesFile is where push writes the names of the images.
const valuesFile = "dist/values.yaml"

func push(ctx context.Context, o options, out io.Writer) error {
	c, s, err := connect(ctx, o.context, "", out)
	if err != nil {
		return err
	}
	p, err := newHelmPlan(o, s)
	if err != nil {
		return unchanged(err)
	}
	refs, err := deliver(ctx, c, o, p, out)
	if err != nil {
		return err
	}
	if err := images.WriteValues(valuesFile, refs.of); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s names the images of Herald %s. Next, run:\n  %s\n", valuesFile, o.release.Version, helmCommand(s, p, o.context))
	return nil
}

func unchanged(err error) error { return fmt.Errorf("%w\nThe cluster was not changed", err) }
