// Command check fails unless the user may push Herald's images to a registry. It is a program of its own because it
// compiles in a fraction of the time that those need which push.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"heraldlb.io/herald/internal/tools/oci/images"
	"heraldlb.io/herald/internal/tools/registry"
)

func main() {
	path := flag.String("registry", "", "host and path of the images' names")
	plainHTTP := flag.Bool("plain-http", false, "allow HTTP without TLS")
	chart := flag.Bool("chart", false, "also check the name of the chart")
	flag.Parse()
	if err := check(context.Background(), *path, *plainHTTP, *chart); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func check(ctx context.Context, path string, plainHTTP, chart bool) error {
	r, err := registry.Open(ctx, path, plainHTTP)
	if err != nil {
		return err
	}
	for _, p := range images.Herald {
		if err := r.Check(ctx, p.Repository(path)); err != nil {
			return err
		}
	}
	if chart {
		return r.Check(ctx, registry.ChartRepository(path))
	}
	return nil
}
