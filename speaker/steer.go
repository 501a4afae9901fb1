package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/agent"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/nft"
	"heraldlb.io/herald/internal/steering/preflight"
	"heraldlb.io/herald/internal/steering/proxy"
	"heraldlb.io/herald/internal/steering/reset"
)

// steer changes the kernel's packet filter on behalf of the speaker in the same pod. It is a separate process because the speaker lacks the
// capability for that.
func steer(ctx context.Context) error {
	flags := cmdline.New("speaker steer", "Distributes connections to all nodes, as the speaker in the same pod says.")
	socket := flags.String("steering-socket", "/run/herald/steering.sock", "`file` of the Unix socket to listen on")
	steers := flags.Bool("steer-connections", true, "pass packets to the nodes that serve their connections. If false, each node serves what reaches it")
	returns := flags.Bool("return-path", true, "send replies back on the path of their requests. If false, they follow the routes of the node")
	health := flags.String("health-bind", "", "`address:port` of /healthz, for a liveness probe. Empty: none")
	if err := flags.Parse(os.Args[2:]); err != nil {
		return err
	}
	logger, err := cmdline.NewLogger("logfmt", "info")
	if err != nil {
		return fmt.Errorf("logger: %w", err)
	}
	level.Info(logger).Log("msg", "starting steering", "version", cmdline.Version(), "commit", cmdline.Commit())
	k := &kernel{
		driver:  nft.Driver{Lasting: steering.Lasting},
		proxy:   &proxy.Rules{Look: proxy.Find},
		returns: nft.Return{Lasting: steering.Lasting},
		off:     !*steers,
		routed:  !*returns,
	}
	if k.off { // the container before this one may have steered
		if err := privilege.With(privilege.NetAdmin, k.driver.Leave); err != nil {
			level.Warn(logger).Log("msg", "tables of an earlier container may remain on this node", "err", err)
		}
	}
	if k.routed { // a kernel that refuses this has no table, or one that expires
		_ = privilege.With(privilege.NetAdmin, k.returns.Remove)
	}
	if *health != "" {
		go serveHealth(ctx, *health, *socket, logger)
	}
	return agent.Serve(ctx, *socket, k, logger)
}

// serveHealth serves /healthz until ctx is done. It answers only if the speaker would get an answer too.
func serveHealth(ctx context.Context, address, socket string, logger log.Logger) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, r *http.Request) {
		if err := agent.Ping(r.Context(), socket); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	server := &http.Server{Handler: mux}
	context.AfterFunc(ctx, func() { server.Close() })
	listener, err := net.Listen("tcp", address)
	if err == nil {
		err = metrics.Serve(server, listener)
	}
	if !errors.Is(err, http.ErrServerClosed) {
		level.Error(logger).Log("msg", "cannot serve the liveness probe: set another port for it and for --health-bind", "err", err)
	}
}

// kernel runs the driver's methods with the capability that they need.
type kernel struct {
	driver     nft.Driver
	proxy      *proxy.Rules // nil if the node serves no Services
	returns    nft.Return
	unanswered conntrack.Unanswered
	idle       bool // there is nothing to distribute, and driver has no tables
	off        bool // it only returns answers
	routed     bool // answers follow the routes
}

func (k *kernel) Steers() bool  { return !k.off }
func (k *kernel) Returns() bool { return !k.routed }

func (k *kernel) Return(t steering.Table) ([]string, error) {
	err := privilege.With(privilege.NetAdmin, func() error {
		if k.proxy == nil || k.proxy.Check(time.Now()) == nil {
			return k.returns.Apply(t)
		}
		// eBPF programs send the answers, or the kernel has no nftables. Then it has no table either, and Apply reports the reason.
		_ = k.returns.Apply(steering.Table{})
		return nil
	})
	return k.returns.Interfaces(), err
}

func (k *kernel) Flushed() bool {
	if k.proxy == nil {
		return false
	}
	flushed, err := asAdmin(func() (bool, error) { return k.proxy.Flushed(time.Now()), nil })
	return flushed && err == nil
}

// Apply removes the tables when there is nothing to distribute. Otherwise they would stay on the nodes after Herald is uninstalled.
func (k *kernel) Apply(t steering.Table) error {
	k.idle = len(t.Addresses)+len(t.Egress.Addresses)+len(t.Egress.Pods) == 0
	return privilege.With(privilege.NetAdmin, func() error {
		if k.proxy != nil {
			if err := k.proxy.Check(time.Now()); errors.As(err, new(steering.Fault)) {
				return err
			} else if err != nil {
				return nft.Explain(err)
			}
		}
		if k.idle {
			return k.driver.Remove()
		}
		return k.driver.Apply(t)
	})
}

func (k *kernel) Inherits() bool {
	does, err := asAdmin(func() (bool, error) { return k.driver.Inherits(), nil })
	return does && err == nil
}

func (k *kernel) Asks(path steering.Path) bool {
	does, err := asAdmin(func() (bool, error) { return k.driver.Asks(path), nil })
	return does && err == nil
}

func (k *kernel) Probe(t steering.Table) (steering.Outcome, error) {
	return asAdmin(func() (steering.Outcome, error) { return k.driver.Probe(t) })
}

func (k *kernel) ProbePaths(t steering.Table, paths []steering.Path) ([]steering.Path, error) {
	return asAdmin(func() ([]steering.Path, error) { return k.driver.ProbePaths(t, paths) })
}

func (k *kernel) Preflight(t steering.Table, leaving steering.Leaving) (steering.Preflight, error) {
	return asAdmin(func() (steering.Preflight, error) {
		findings, err := preflight.Test(t, leaving)
		hasNoFlows := func(addr netip.Addr) bool { return len(findings[addr].Flows) == 0 }
		// Herald moves only what is known to survive, and a single datagram may have begun a session.
		return findings, errors.Join(err, k.driver.AssumeLasting(slices.DeleteFunc(slices.Clone(t.UDP), hasNoFlows)))
	})
}

func (k *kernel) ResetOrphans(t steering.Table) (done steering.Resets, again bool, err error) {
	err = privilege.With(privilege.NetAdmin, func() (err error) {
		done, again, err = reset.Orphans(t)
		return err
	})
	return done, again, err
}

func (k *kernel) ResetAll(t steering.Table) (steering.Resets, error) {
	return asAdmin(func() (steering.Resets, error) { return reset.All(t) })
}

func (k *kernel) ResetBeforeShutdown(t steering.Table) (steering.Resets, error) {
	return asAdmin(func() (steering.Resets, error) { return reset.BeforeShutdown(t) })
}

// asAdmin calls a function with the capability NET_ADMIN.
func asAdmin[T any](f func() (T, error)) (result T, err error) {
	err = privilege.With(privilege.NetAdmin, func() error {
		result, err = f()
		return err
	})
	return result, err
}

func (k *kernel) Remove() error {
	return privilege.With(privilege.NetAdmin, func() error { return errors.Join(k.driver.Leave(), k.returns.Remove()) })
}

func (k *kernel) Renew() error {
	if k.idle {
		return nil
	}
	return privilege.With(privilege.NetAdmin, k.driver.Renew)
}

func (k *kernel) Unanswered(t steering.Table) error {
	return privilege.With(privilege.NetAdmin, func() error { return k.unanswered.Forget(t) })
}

func (k *kernel) Count(t steering.Table, flows network.AddressFilter) (int, error) {
	return asAdmin(func() (int, error) {
		if err := k.driver.ForgetEndedFlows(t); err != nil {
			return 0, err
		}
		if t.EndsKept {
			return reset.Left(t)
		}
		return conntrack.Count(t, flows)
	})
}

func (k *kernel) Flows() (flows network.AddressFilter) {
	if !k.idle {
		flows, _ = asAdmin(func() (network.AddressFilter, error) { return k.driver.Flows(), nil }) // Apply reports a missing capability
	}
	return flows
}

func (k *kernel) Lingering(t steering.Table) (network.AddressFilter, error) {
	return asAdmin(func() (network.AddressFilter, error) { return conntrack.Lingering(t) })
}

func (k *kernel) PortUse(t steering.Table) (steering.PortUse, error) {
	return asAdmin(func() (steering.PortUse, error) { return conntrack.PortUse(t) })
}

func (k *kernel) Packets() (steering.Packets, error) {
	if k.idle {
		return steering.Packets{}, nil
	}
	return asAdmin(k.driver.Packets)
}
