package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/planner/owner"
)

// steering makes all nodes serve an address, and moves it from node to node while a client holds connections.
func (s *show) steering(ctx context.Context) error {
	a := s.external[0]
	title("Have all nodes serve %s, and move it while a client holds %d connections", a, connections)
	if _, err := s.lab.Kubectl(ctx, "patch", "l2advertisement", "lan", "--type=merge", "--patch", `{"spec":{"distribution":"AllNodes"}}`); err != nil {
		return err
	}
	held, err := s.hold(ctx, a)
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
		to = s.nodeAfter(from)
		move := owner.Move{Addrs: []netip.Addr{a}, Until: time.Now().Add(time.Minute)}
		if _, err := s.lab.Kubectl(ctx, "annotate", "--overwrite", "node", to, owner.AnnotationMove+"="+move.String()); err != nil {
			return err
		}
		if err := s.awaitOwner(ctx, a, to); err != nil {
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

func (s *show) nodeAfter(node string) string {
	all := s.lab.Nodes()
	return all[(slices.Index(all, node)+1)%len(all)]
}

func (s *show) awaitOwner(ctx context.Context, a netip.Addr, node string) error {
	return await(ctx, "the move", func(ctx context.Context) error {
		if at, _, err := s.owner(ctx, a); err != nil || at != node {
			return errors.Join(err, fmt.Errorf("%s is at %s", a, at))
		}
		return nil
	})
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
