package main

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

var databaseAddress = netip.MustParseAddr("192.0.2.150")

// follow moves the only pod of a Service away from the node that failover is going to kill, and connects to it.
func (s *show) follow(ctx context.Context) error {
	title("Service database has one pod: its address %s follows it", databaseAddress)
	victim, _, err := s.owner(ctx, s.external[0])
	if err != nil {
		return err
	}
	svc := app.Service{Name: "database", Selects: "database", Type: "LoadBalancer", IPFamilyPolicy: "SingleStack",
		Annotations: map[string]string{"heraldlb.io/addresses": databaseAddress.String()}}
	for _, node := range []string{victim, s.nodeAfter(victim)} {
		pod := app.Deployment{Name: "database", Replicas: 1, NodeSelector: map[string]string{corev1.LabelHostname: node}}
		if err := s.lab.Apply(ctx, append(pod.Manifest(), svc.Manifest()...)); err != nil {
			return err
		}
		ready := func(ctx context.Context) error { return install.DeploymentReady(ctx, s.kube, "default", pod.Name) }
		if err := await(ctx, "the pod", ready); err != nil {
			return err
		}
		if err := s.awaitOwner(ctx, databaseAddress, node); err != nil {
			return err
		}
		say("the pod runs on %s, and only %[1]s answers for the address", node)
	}
	err = await(ctx, "connections to the new pod", func(context.Context) error { return s.connectToDatabase(ctx, victim) })
	if err == nil {
		say("a client holds %d connections to it from now on", connections)
	}
	return err
}

// connectToDatabase holds connections until ctx ends. It fails while kube-proxy still uses the pod on the former node.
func (s *show) connectToDatabase(ctx context.Context, former string) (err error) {
	if s.database, err = s.hold(ctx, databaseAddress); err != nil {
		return err
	}
	for _, c := range s.database.Report().Connections {
		if c.Node == former {
			s.database.Stop()
			return fmt.Errorf("the pod on %s still gets some", former)
		}
	}
	return nil
}

// connections is how many a client holds.
const connections = 60

func (s *show) hold(ctx context.Context, a netip.Addr) (*probe.Holder, error) {
	return probe.Hold(ctx, probe.HoldConfig{Dial: s.lab.Dialer(lab.Client), Address: netip.AddrPortFrom(a, app.EchoPort).String(),
		Count: connections, Echo: 100 * time.Millisecond})
}

// survivors says what has become of the connections of follow.
func (s *show) survivors(ctx context.Context) error {
	if err := await(ctx, "answers of the database", s.database.Wait); err != nil {
		return err
	}
	breaks := s.database.Stop().Breaks
	say("%d of %d connections to the database broke: its address had left %s with its pod", len(breaks), connections, s.dead)
	if len(breaks) > 0 {
		return fmt.Errorf("connections ended although their pod lives: %w", breaks[0].Err)
	}
	return nil
}
