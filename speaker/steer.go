package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/agent"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/nft"
	"heraldlb.io/herald/internal/steering/proxy"
)

// steer changes the kernel's packet filter on behalf of the speaker in the same pod. It is a separate process because the speaker lacks the
// capability for that.
func steer(ctx context.Context) error {
	flags := cmdline.New("speaker steer", "Distributes connections to all nodes, as the speaker in the same pod says.")
	socket := flags.String("steering-socket", "/run/herald/steering.sock", "`file` of the Unix socket to listen on")
	steers := flags.Bool("steer-connections", true, "distribute connections to the nodes that serve them. If false, answers still leave by the way that the requests came")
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
	}
	if k.off { // the container before this one may have steered
		if err := privilege.With(privilege.NetAdmin, k.driver.Leave); err != nil {
			level.Warn(logger).Log("msg", "tables of an earlier container may remain on this node", "err", err)
		}
	}
	return agent.Serve(ctx, *socket, k, logger)
}

// kernel runs the driver's methods with the capability that they need.
type kernel struct {
	driver     nft.Driver
	proxy      *proxy.Rules // nil if the node serves no Services
	returns    nft.Return
	unanswered conntrack.Unanswered
	idle       bool // there is nothing to distribute, and driver has no tables
	off        bool // it only returns answers
}

func (k *kernel) Steers() bool { return !k.off }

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

func (k *kernel) Flushed() (flushed bool) {
	if k.proxy == nil {
		return false
	}
	err := privilege.With(privilege.NetAdmin, func() error {
		flushed = k.proxy.Flushed(time.Now())
		return nil
	})
	return flushed && err == nil
}

// Apply removes the tables when there is nothing to distribute. Otherwise they would stay on the nodes after Herald is uninstalled.
func (k *kernel) Apply(t steering.Table) error {
	k.idle = len(t.Addresses)+len(t.Egress.Addresses)+len(t.Egress.Pods) == 0
	return privilege.With(privilege.NetAdmin, func() error {
		if k.proxy != nil {
			if err := k.proxy.Check(time.Now()); err != nil {
				return err
			}
		}
		if k.idle {
			return k.driver.Remove()
		}
		return k.driver.Apply(t)
	})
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

func (k *kernel) Connections(t steering.Table) (n int, err error) {
	err = privilege.With(privilege.NetAdmin, func() error {
		n, err = conntrack.Connections(t)
		return err
	})
	return n, err
}

func (k *kernel) Lingering(t steering.Table) (f network.AddressFilter, err error) {
	err = privilege.With(privilege.NetAdmin, func() error {
		f, err = conntrack.Lingering(t)
		return err
	})
	return f, err
}

func (k *kernel) PortUse(t steering.Table) (p steering.PortUse, err error) {
	err = privilege.With(privilege.NetAdmin, func() error {
		p, err = conntrack.PortUse(t)
		return err
	})
	return p, err
}

func (k *kernel) Packets() (p steering.Packets, err error) {
	if k.idle {
		return p, nil
	}
	err = privilege.With(privilege.NetAdmin, func() error {
		p, err = k.driver.Packets()
		return err
	})
	return p, err
}
