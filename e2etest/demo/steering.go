package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/planner/owner"
)

// steering makes all nodes serve an address, and moves it from node to node while a client holds connections.
func (s *show) steering(ctx context.Context) error {
	const connections = 60
	a := s.external[0]
	title("Have all nodes serve %s, and move it while a client holds %d connections", a, connections)
	if _, err := s.lab.Kubectl(ctx, "patch", "l2advertisement", "lan", "--type=merge", "--patch", `{"spec":{"distribution":"AllNodes"}}`); err != nil {
		return err
	}
	held, err := probe.Hold(ctx, probe.HoldConfig{Dial: s.lab.Dialer("client"), Address: netip.AddrPortFrom(a, app.EchoPort).String(),
		Count: connections, Echo: 100 * time.Millisecond})
	if err != nil {
		return err
	}
	defer held.Stop()
	var to string
	for range nodes {
		from, _, err := s.owner(ctx, a)
		if err != nil {
			return err
		}
		all := s.lab.Nodes()
		to = all[(slices.Index(all, from)+1)%len(all)]
		move := owner.Move{Addrs: []netip.Addr{a}, Until: time.Now().Add(time.Minute)}
		if _, err := s.lab.Kubectl(ctx, "annotate", "--overwrite", "node", to, owner.AnnotationMove+"="+move.String()); err != nil {
			return err
		}
		if err := await(ctx, "the move", func(ctx context.Context) error {
			if at, _, err := s.owner(ctx, a); err != nil || at != to {
				return errors.Join(err, fmt.Errorf("%s is at %s", a, at))
			}
			return nil
		}); err != nil {
			return err
		}
		say("%s moved from %s to %s", a, from, to)
		time.Sleep(time.Second) // each connection sends data meanwhile
	}
	if err := await(ctx, "the speaker's count of packets", func(ctx context.Context) error { return s.steersTo(ctx, to) }); err != nil {
		return err
	}
	r := held.Stop()
	say("%d of %d connections broke", len(r.Breaks), connections)
	if len(r.Breaks) > 0 {
		return fmt.Errorf("connections broke when %s moved: %w", a, r.Breaks[0].Err)
	}
	return nil
}

// steersTo prints how many packets the owner has sent to each other node.
func (s *show) steersTo(ctx context.Context, owner string) error {
	metrics, err := s.metrics(ctx, owner)
	if err != nil {
		return err
	}
	var sent []string
	for _, n := range s.lab.Nodes() {
		if _, rest, ok := strings.Cut(metrics, fmt.Sprintf("herald_steering_packets_total{node=%q} ", n)); ok {
			count, _, _ := strings.Cut(rest, "\n")
			sent = append(sent, fmt.Sprintf("%s to %s", count, n))
		}
	}
	if len(sent) < nodes-1 {
		return fmt.Errorf("%s has sent packets to %d other nodes", owner, len(sent))
	}
	say("%s serves a share of the connections, and has sent the packets of others on: %s", owner, strings.Join(sent, ", "))
	return nil
}
