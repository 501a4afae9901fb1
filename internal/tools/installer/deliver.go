package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"heraldlb.io/herald/internal/tools/oci"
	"heraldlb.io/herald/internal/tools/oci/gobuild"
	"heraldlb.io/herald/internal/tools/oci/images"
	"heraldlb.io/herald/internal/tools/registry"
)

// references are the images in the registry, with their digests, by the name of the program.
type references map[string]string

func (r references) of(p images.Program) string { return r[p.Name] }

// deliver builds the images, and returns when all ready nodes have started them.
func deliver(ctx context.Context, c *cluster, o options, p *plan, out io.Writer) (references, error) {
	p.print(out)
	way := throughRegistry
	if p.toNodes() {
		way = toNodes
	}
	refs, err := way(ctx, c, o, p, out)
	if err != nil {
		return nil, fmt.Errorf("%w\nNo pod of Herald was created or replaced", err)
	}
	return refs, nil
}

// throughRegistry delivers the images through the user's registry.
func throughRegistry(ctx context.Context, c *cluster, o options, p *plan, out io.Writer) (references, error) {
	r, err := registry.Open(ctx, p.form.Registry, o.plainHTTP)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "Images:    in %s\n\n", p.form.Registry)
	if !p.registryInUse && !isLoopback(r.Host()) && r.LacksTLS(ctx) {
		fmt.Fprintf(out, "warning: %s has no TLS, so nodes refuse it by default. %s\n\n", r.Host(), plainHTTP.remedyFor(r.Host()))
	}
	secret, err := pullSecret(ctx, c, p, r)
	if err != nil {
		return nil, err
	}
	refs, err := build(ctx, o.release, p, r, out)
	if err != nil {
		return nil, err
	}
	if !p.hasNamespace() {
		return refs, nil // nor has it the pull secrets that a trial may need
	}
	if err := c.apply(ctx, p.manifest.namespaces...); err != nil {
		return nil, err
	}
	if secret != nil {
		fmt.Fprintf(out, "storing your login for %s in the Secret %s/%s\n", r.Host(), secret.GetNamespace(), secret.GetName())
		if err := c.apply(ctx, secret); err != nil {
			return nil, err
		}
	}
	return refs, p.trial(refs).run(ctx, c, out)
}

// toNodes delivers the images through a registry on each node.
func toNodes(ctx context.Context, c *cluster, o options, p *plan, out io.Writer) (references, error) {
	r, err := startNodeRegistry(ctx, c, o.registryImage, p.readyNodes(), out)
	if err != nil {
		return nil, err
	}
	if err := r.check(ctx, p, out); err != nil {
		return nil, err
	}
	refs, err := build(ctx, o.release, p, r, out)
	if err != nil {
		return nil, err
	}
	if err := c.apply(ctx, p.manifest.namespaces...); err != nil {
		return nil, err
	}
	t := p.trial(refs)
	if !p.hasNamespace() {
		t.namespace = registryNamespace
	}
	return refs, t.run(ctx, c, out)
}

type pusher interface {
	// Push stores an artifact with a tag, and returns its reference with the digest.
	Push(ctx context.Context, ref string, a oci.Artifact) (pinned string, err error)
}

// build builds and pushes the images.
func build(ctx context.Context, release gobuild.Release, p *plan, to pusher, out io.Writer) (references, error) {
	fmt.Fprintln(out, "building the images for", strings.Join(p.architectures, " and "))
	release.Registry = p.form.Registry // so that the digests are the same with REGISTRY=none and without it
	compiled, err := images.Compile(ctx, release, p.architectures, images.Herald)
	if err != nil {
		return nil, err
	}
	defer compiled.Remove()
	refs := references{}
	for _, program := range images.Herald {
		fmt.Fprintln(out, "pushing", p.form.Ref(program))
		artifact, err := compiled.Artifact(program, p.form)
		if err != nil {
			return nil, err
		}
		if refs[program.Name], err = to.Push(ctx, p.form.Ref(program), artifact); err != nil {
			return nil, err
		}
	}
	return refs, nil
}
