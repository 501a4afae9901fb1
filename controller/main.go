// Controller assigns addresses to Services of type LoadBalancer. This package contains flags and wiring. The work is in
// internal/controller.
package main

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/go-kit/log/level"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/leader"
	"heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/outage"
	"heraldlb.io/herald/internal/probe"
	"heraldlb.io/herald/internal/service"
)

// program is the controller's user agent and the name of its Lease.
const program = "herald-controller"

func main() { cmdline.Run(run) }

func run(ctx context.Context) error {
	flags := cmdline.New("controller", "Herald's controller gives Services of type LoadBalancer addresses from the configured pools.")
	common := flags.Common(":7480")
	class := flags.String("lb-class", "", "serve only Services with this spec.loadBalancerClass. Empty: serve Services without a class and those of class "+service.Class)
	elect := flags.Bool("leader-elect", true, "assign addresses only while holding the Lease "+program+", so that several controllers can run. Disable this only if there is never more than one controller")
	observe := flags.Bool("observe", false, "assign no addresses; only report, in the status of Herald's own objects, what each Service would get")
	deadNodes := flags.Int("max-dead-nodes-percent", outage.DefaultPercent, "mark the pods of an unreachable node as not ready, so that Services stop sending traffic to them, while at most this `percent` of the nodes, or one node, is unreachable. 0: leave it to Kubernetes, which takes 40 to 50 s")
	if err := flags.Parse(os.Args[1:]); err != nil {
		return err
	}
	logger, err := common.Logger()
	if err != nil {
		return err
	}
	cfg, err := kube.Config(common.Kubeconfig)
	if err != nil {
		return err
	}
	cfg.UserAgent, cfg.QPS = program+"/"+cmdline.Version(), -1
	client, err := kube.NewClient(cfg, cfg.UserAgent)
	if err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("read the host name, which identifies this controller: %w", err)
	}

	registry := metrics.NewRegistry()
	events := kube.NewEvents(client, "controller", logger, registry)
	source, err := client.ConfigSource(common.ConfigSource, types.NamespacedName{Namespace: common.Namespace, Name: common.ConfigMap}, logger, registry)
	if err != nil {
		return err
	}
	controller := controller.New(controller.Options{
		Client: client, Config: source, Events: events, Logger: logger, Registry: registry, Class: *class, PerService: common.Metrics.PerService, Observe: *observe,
	})
	var leading atomic.Bool
	work := func(ctx, held context.Context) error {
		leading.Store(true)
		defer leading.Store(false)
		return controller.Run(ctx, held)
	}
	level.Info(logger).Log("msg", "starting controller", "version", cmdline.Version(), "commit", cmdline.Commit(), "class", *class, "observe", *observe)

	tasks, working := errgroup.WithContext(ctx)
	server := metrics.Server{Options: common.Metrics, Registry: registry, Ready: controller.Ready, Healthy: controller.Healthy, Reviewer: client, Logger: logger}
	tasks.Go(func() error { return server.Run(working) })
	tasks.Go(func() error { client.ProvideGossipSecret(working, common.Namespace, logger); return nil })
	tasks.Go(func() error {
		if err := controller.Start(working); err != nil {
			return err
		}
		if !*elect {
			return work(working, context.WithoutCancel(working))
		}
		tasks.Go(func() error { controller.StandBy(working, leading.Load); return nil })
		self := leader.Holder{Host: host, Version: cmdline.Version(), ManifestRevision: cmdline.ManifestRevision}
		lease := leader.Lease{Namespace: common.Namespace, Name: program, Identity: self.NewIdentity()}
		return leader.Run(working, client.Coordination, lease, logger, work)
	})

	if speakers, nodes := controller.Watched(); speakers != nil && *deadNodes > 0 && !*observe {
		watcher := outage.New(outage.Options{
			Client: client, Speakers: speakers, Nodes: nodes, Events: events, Logger: logger, Registry: registry, Percent: *deadNodes,
			Leading: leading.Load, Answers: probe.Answers,
		})
		tasks.Go(func() error { return watcher.Run(working) })
	}

	// Events of the last work are still written.
	writing, stop := context.WithCancel(context.WithoutCancel(ctx))
	written := make(chan struct{})
	go func() {
		defer close(written)
		events.Run(writing)
	}()
	err = tasks.Wait()
	stop()
	<-written
	if ctx.Err() != nil {
		err = nil // stopped by a signal
	}
	level.Info(logger).Log("msg", "controller stopped")
	return err
}
