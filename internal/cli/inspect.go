package cli

import (
	"context"
	"io"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/internal/cli/report"
)

// Inspect reads what an installer must know of a cluster, with or without Herald in a namespace. An empty kubeContext
// is the kubeconfig's current one. It also returns the configuration of a client for this cluster.
func Inspect(ctx context.Context, kubeContext, namespace string, warnings io.Writer) (*report.Snapshot, *rest.Config, error) {
	a := &app{Env: Env{Err: warnings, Now: time.Now}}
	a.connection.flags(pflag.NewFlagSet("defaults", pflag.ContinueOnError))
	a.overrides.CurrentContext, a.herald = kubeContext, namespace
	s, _, err := a.snapshot(ctx, want{
		needed: []part{serverVersion, nodes, services, workloads, assigners},
		useful: []part{configuration, speakers, daemonSet},
	})
	if err != nil {
		return nil, nil, err
	}
	_, config, err := a.client()
	return s, config, err
}
