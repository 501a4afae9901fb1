package controller

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

const (
	// standbyDelay is how long a controller that does not lead waits for the leader to act, and between its attempts.
	standbyDelay = 300 * time.Millisecond
	// standbyAttempts limits these attempts. What is left waits for the next leader.
	standbyAttempts = 3
)

// StandBy removes the addresses of dead nodes from Services while this controller does not lead, until ctx is done. The
// leader may have died with the node, and the next one leads only after ten seconds or more. A removal assigns nothing,
// so it needs no Lease.
func (c *Controller) StandBy(ctx context.Context, leads func() bool) {
	if c.speakers == nil || c.observe {
		return
	}
	s := standby{client: c.client, logger: c.logger, class: c.class, services: c.services, speakers: c.speakers}
	s.run(ctx, leads)
}

// standby reads the caches of a Controller, but not its state, which only a leader has.
type standby struct {
	client   *kube.Client
	logger   log.Logger
	class    string
	services cache.SharedIndexInformer
	speakers *speakers
}

func (s standby) run(ctx context.Context, leads func() bool) {
	changed := make(chan struct{}, 1)
	stop, err := kube.Handle(map[cache.SharedIndexInformer]cache.ResourceEventHandler{
		s.speakers.speakers: kube.Handler(func(any) { idle.Notify(changed) }),
	})
	if err != nil {
		return // the caches have stopped
	}
	defer stop()
	var handled []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		if !idle.Sleep(ctx, standbyDelay) || leads() {
			continue
		}
		// Each death is handled once, so that this controller does not compete with a leader that knows better.
		if dead := slices.Sorted(maps.Keys(s.speakers.evaluate().Unreachable)); !slices.Equal(dead, handled) {
			handled = dead
			s.removeDeadNodes(ctx, dead)
		}
	}
}

// removeDeadNodes removes the addresses that only dead nodes have from all Services.
func (s standby) removeDeadNodes(ctx context.Context, dead []string) {
	alive := s.addressesExcept(dead)
	var err error
	for range standbyAttempts {
		err = nil
		for _, obj := range s.services.GetStore().List() {
			err = errors.Join(err, s.keepLiveNodes(ctx, obj.(*corev1.Service), alive))
		}
		if err == nil || !idle.Sleep(ctx, standbyDelay) {
			return
		}
	}
	level.Warn(s.logger).Log("msg", "cannot remove the addresses of dead nodes: the next leader does it", "err", err)
}

// addressesExcept returns the addresses of all nodes except these.
func (s standby) addressesExcept(nodes []string) map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for _, obj := range s.speakers.nodes.GetStore().List() {
		n := obj.(*corev1.Node)
		for _, a := range n.Status.Addresses {
			if addr, err := netip.ParseAddr(a.Address); err == nil && !slices.Contains(nodes, n.Name) {
				all[addr.Unmap()] = true
			}
		}
	}
	return all
}

// keepLiveNodes removes the addresses of nodes that are not alive from a Service, unless it would have none left of
// a pool and family. The next leader updates the conditions, and records the event.
func (s standby) keepLiveNodes(ctx context.Context, svc *corev1.Service, alive map[netip.Addr]bool) error {
	listed := service.AddressesOf(svc)
	if len(listed.From(service.OnNode)) == 0 || len(listed.Assigned()) < len(svc.Status.LoadBalancer.Ingress) ||
		!service.OfClass(svc, s.class) {
		return nil
	}
	var kept []netip.Addr
	for _, h := range listed {
		replaces := func(other service.Held) bool {
			return alive[other.Addr] && other.Pool == h.Pool && other.Addr.Is4() == h.Addr.Is4()
		}
		if h.Origin != service.OnNode || alive[h.Addr] || !slices.ContainsFunc(listed, replaces) {
			kept = append(kept, h.Addr)
		}
	}
	if len(kept) >= len(svc.Status.LoadBalancer.Ingress) {
		return nil
	}
	if err := s.client.PatchIngress(ctx, svc, kept); err != nil {
		return err
	}
	level.Info(s.logger).Log("msg", "removed the addresses of dead nodes", "svc", keyOf(svc), "kept", text.Join(kept, ","))
	return nil
}
