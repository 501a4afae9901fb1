package lab

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"heraldlb.io/herald/e2etest/machine"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/tools/compile"
	"heraldlb.io/herald/internal/tools/oci"
)

//go:embed pause/main.go
var pauseSource []byte

// Supply builds or installs everything that a lab with these options runs, so that Up only has to start it.
func Supply(ctx context.Context, o Options) error { return new(upSpec).supply(ctx, o) }

func (s *upSpec) supply(ctx context.Context, o Options) (err error) {
	if o.Light {
		return s.supplyLight(ctx, o)
	}
	if s.Kubernetes, err = parts.KubernetesVersion(o.Kubernetes); err != nil {
		return err
	}
	images, err := absolute(o.Images)
	if err != nil {
		return err
	}
	cache, err := s.supplyNetwork(ctx, o, machine.Containers)
	if err != nil {
		return err
	}
	if err := s.supplyPlugin(ctx, cache, o.Network); err != nil {
		return err
	}
	b := &s.Programs
	for _, step := range []struct {
		module parts.Module
		into   *string
	}{
		{parts.Etcd(), &b.Etcd},
		{parts.Containerd(), &b.Containerd},
		{parts.Kubernetes(s.Kubernetes), &b.Kubernetes},
	} {
		if *step.into, err = cache.Build(ctx, step.module); err != nil {
			return err
		}
	}
	b.Kubectl = filepath.Join(b.Kubernetes, "kubectl")
	pause, err := pauseArchive(ctx, cache)
	s.Images = append([]string{pause}, images...)
	return err
}

func (s *upSpec) supplyLight(ctx context.Context, o Options) (err error) {
	s.Containers, s.Liveness = map[string]string{}, o.Liveness
	for image, program := range o.Programs {
		if s.Containers[image], err = filepath.Abs(program); err != nil {
			return err
		}
	}
	cache, err := s.supplyNetwork(ctx, o, machine.Lab)
	if err != nil {
		return err
	}
	proxy := parts.KubeProxy()
	if s.Programs.ProxyMode != defaultProxyMode {
		proxy = parts.CompleteKubeProxy()
	}
	s.Kubernetes = proxy.Version
	if s.Programs.Kubernetes, err = cache.Build(ctx, proxy); err != nil {
		return err
	}
	s.Programs.Kubectl, err = cache.Kubectl(ctx)
	return err
}

// proxyModes are the modes of kube-proxy, and what each needs beside the lab.
var proxyModes = map[string]machine.Needs{defaultProxyMode: {}, "iptables": machine.IPTables, "ipvs": machine.IPVS}

const defaultProxyMode = "nftables"

// supplyNetwork provides what both kinds of labs run. It compiles nothing, so it reports at once what the machine lacks.
func (s *upSpec) supplyNetwork(ctx context.Context, o Options, needs machine.Needs) (cache parts.Cache, err error) {
	s.Programs.ProxyMode = cmp.Or(o.ProxyMode, defaultProxyMode)
	forProxy, ok := proxyModes[s.Programs.ProxyMode]
	if !ok {
		return cache, fmt.Errorf("kube-proxy's mode %q: must be nftables, iptables or ipvs", o.ProxyMode)
	}
	cache.Progress = compile.Print(o.Out)
	if err := needs.And(forProxy).Provide(ctx, cache.Progress); err != nil {
		return cache, err
	}
	bird, err := cache.Router(ctx)
	s.Programs.Bird, s.Programs.BirdLibraries = bird.Program, bird.LibraryPath
	return cache, err
}

// pauseArchive returns the image archive of every pod's first container.
func pauseArchive(ctx context.Context, cache parts.Cache) (string, error) {
	dir, err := cache.BuildSource(ctx, "pause", pauseSource)
	if err != nil {
		return "", err
	}
	pause := filepath.Join(dir, "pause.tar")
	if _, err := os.Stat(pause); !errors.Is(err, fs.ErrNotExist) {
		return pause, err
	}
	return pause, oci.Write(pause, oci.Image{
		Ref:          pauseImage,
		Entrypoint:   []string{"/pause"},
		Files:        []oci.File{{Path: "/pause", Mode: 0o755, Source: filepath.Join(dir, "pause")}},
		Architecture: runtime.GOARCH,
	})
}

func absolute(paths []string) ([]string, error) {
	abs := make([]string, len(paths))
	for i, path := range paths {
		a, err := filepath.Abs(path)
		if err == nil {
			_, err = os.Stat(a)
		}
		if err != nil {
			return nil, fmt.Errorf("image archive: %w", err)
		}
		abs[i] = a
	}
	return abs, nil
}
