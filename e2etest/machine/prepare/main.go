// Command prepare provides what a target of make needs of this machine, or says what is missing. It runs first, so that
// nobody waits for the compiler in vain.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"heraldlb.io/herald/e2etest/machine"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/tools/compile"
)

var cache = parts.Cache{Progress: compile.Print(os.Stdout)}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: prepare test|demo|cluster|check, or prepare kernels KERNEL...")
		os.Exit(2)
	}
	if err := prepare(context.Background(), os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func prepare(ctx context.Context, target string, kernels []string) error {
	if err := machine.Privileged(); err != nil {
		if target == "test" {
			fmt.Println("Many tests will be skipped, because", err)
			return nil
		}
		return err
	}
	provide := func(n machine.Needs) error { return n.And(machine.Steering).Provide(ctx, cache.Progress) }
	switch target {
	case "test":
		return errors.Join(provide(machine.Hosts.And(machine.IPTables)), fetch(ctx, cache.Router), fetch(ctx, cache.FRR))
	case "demo":
		return errors.Join(provide(machine.Lab), fetchForDemo(ctx))
	case "cluster":
		return errors.Join(provide(machine.Containers), fetch(ctx, cache.Router), fetch(ctx, cache.Dnsmasq))
	case "check":
		return errors.Join(provide(machine.Containers.And(machine.IPTables)), fetchForDemo(ctx), fetch(ctx, cache.FRR))
	case "kernels":
		return prepareGuests(ctx, kernels)
	}
	return fmt.Errorf("target %q: must be test, demo, cluster, check or kernels", target)
}

// prepareGuests provides all programs that virtual machines run, because these have no network. They load their own modules.
func prepareGuests(ctx context.Context, kernels []string) error {
	programs := append(machine.Lab.And(machine.IPVS).Programs, parts.QEMU)
	missing := []error{parts.Install(ctx, cache.Progress, programs), fetchForDemo(ctx), fetch(ctx, cache.FRR)}
	for _, name := range kernels {
		_, err := cache.Kernel(ctx, name)
		missing = append(missing, err)
	}
	if err := errors.Join(missing...); err != nil {
		return err
	}
	for _, proxy := range []parts.Module{parts.KubeProxy(), parts.CompleteKubeProxy()} {
		if _, err := cache.Build(ctx, proxy); err != nil {
			return err
		}
	}
	return nil
}

func fetchForDemo(ctx context.Context) error {
	return errors.Join(fetch(ctx, cache.Router), fetch(ctx, cache.Dnsmasq), fetch(ctx, cache.Kubectl))
}

// fetch puts a part into the cache.
func fetch[Part any](ctx context.Context, get func(context.Context) (Part, error)) error {
	_, err := get(ctx)
	return err
}
