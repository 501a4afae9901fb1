package main

import (
	"context"
	"math"
	"time"

	"github.com/go-kit/log/level"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/speaker"
)

// This file continues from what speakers have last reported to the API server.

// addReports makes the loop continue with what this node last reported, and report from then on.
func (p *process) addReports(loop *speaker.Loop) {
	if p.last != nil {
		loop.Resume(*p.last)
		if !p.last.Served && p.tryAddresses && uptime() < startTime {
			loop.StartCarefully()
		}
	}
	reporter := kube.NewReporter(p.client, p.node, p.logger, p.reg)
	if p.last != nil && p.last.Served {
		reporter.Resume()
	}
	p.running.Go(func() { reporter.Run(p.parts) })
	loop.ReportTo(reporter, cmdline.Version())
}

// readLastReport reads what this node reported before its speaker started. It ignores what was before the kernel
// started, because no connection has survived that.
func (p *process) readLastReport(ctx context.Context) {
	last, err := p.client.LastReportOf(ctx, p.node, time.Now().Add(-uptime()))
	if err == nil {
		p.last = &last
	} else if ctx.Err() == nil {
		const msg = "this node's previous announcements are unknown; connections may break unless another speaker remembers them"
		level.Warn(p.logger).Log("msg", msg, "err", err)
	}
}

// nodesWithRules returns the nodes that steer according to their last reports. It returns none if this node has just booted,
// because the others have then probably lost their rules too.
func (p *process) nodesWithRules(ctx context.Context) map[string]gossip.Health {
	if p.steeringSocket == "" || p.last == nil || !p.last.Served {
		return nil
	}
	speakers, err := p.client.ListSpeakers(ctx)
	if err != nil {
		level.Warn(p.logger).Log("msg", "nodes without a speaker are unknown; connections that they serve may break", "err", err)
	}
	nodes := map[string]gossip.Health{}
	for _, s := range speakers {
		if health, has := reports.Unattended(&s); has {
			nodes[s.Name] = health
		}
	}
	return nodes
}

// startTime is how long after its start a node may not serve yet.
const startTime = 5 * time.Minute

// uptime returns the time since the kernel started.
func uptime() time.Duration {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return math.MaxInt64 // only if the kernel has no such call
	}
	return time.Duration(info.Uptime) * time.Second
}
