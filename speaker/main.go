// Speaker runs on every node and announces the external addresses of Services for which this node has been elected. This package
// contains flags and wiring. The work is in internal/speaker.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/bgp/bfd"
	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/dhcp"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/ping"
	"heraldlb.io/herald/internal/probe"
	"heraldlb.io/herald/internal/reach"
	"heraldlb.io/herald/internal/speaker"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/agent"
)

func main() {
	program := run
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case "steer":
			program = steer
		case "control-plane":
			program = controlPlane
		}
	}
	_ = idle.Start() // Go's timers do too, and use more CPU time
	cmdline.Run(program)
}

// options are the speaker's validated flags.
type options struct {
	*cmdline.Common
	node, pod, bind, keyFile, clusterLabel, steeringSocket string
	restartGrace, drainDelay                               time.Duration
	detection                                              gossip.Detection
	servicePath                                            kubeproxy.Target
	layer2                                                 layer2.Config
	prefixLimit                                            int
	speakBGP, answerPing, tryAddresses, observe            bool
}

func parseOptions(args []string) (o options, err error) {
	flags := cmdline.New("speaker", "Announces the external addresses of Services from the node it runs on.")
	common := flags.Common(":7481")
	hostname, _ := os.Hostname() // the default name of a Node
	node := flags.String("node-name", hostname, "`name` of the Node that this speaker runs on")
	pod := flags.String("pod-name", "", "`name` of this speaker's pod, which shows whether the speaker is replaced or its node shuts down. Empty: no connections are reset before a shutdown")
	bind := flags.String("gossip-bind", "", "`address[:port]` at which other speakers reach this one. Empty: the Node's InternalIP, of the IP family that all speakers use, and port 7947. \":port\": the same address with another port. All speakers must use the same port")
	keyFile := flags.String("gossip-key-file", "", "`file` with the gossip key that all speakers share. Empty: wait for Secret "+kube.GossipSecret+" in --namespace, which the controller creates")
	label := flags.String("cluster-label", "herald", "`name` that separates the speakers of this cluster from those of other clusters on the same network; at most 63 bytes")
	grace := flags.Duration("restart-grace", gossip.DefaultRestartGrace, "how long a node keeps its addresses while its speaker or kube-proxy is away, for example during an upgrade. All speakers must use the same value")
	detection := flags.String("failure-detection", "fast", "how soon a silent node is declared dead: fast (about 0.3 s), default (about 2 s) or wan (about 10 s). All speakers must use the same value")
	pathHealth := flags.String("service-path-health", "auto", "how to check that this node forwards traffic to pods: auto (ask kube-proxy on port 10256, once something listens there), off, or a `URL` that returns 200")
	pace := flags.Int("layer2-packets-per-second", layer2.DefaultPacketsPerSecond,
		"maximum number of announcements and ARP probes per second on each interface")
	refresh := flags.Duration("layer2-refresh", layer2.DefaultRefresh, "how often to repeat the announcement of an unchanged address")
	probe := flags.Bool("layer2-probe", true, "before announcing an address for the first time, send ARP or NDP probes "+
		"for another host that uses it. Disable this where a router answers for every address")
	speakBGP := flags.Bool("bgp", true, "open BGP sessions with the BGPPeers of this node. If false, the speaker opens none and reads no Secret except the gossip key")
	drainDelay := flags.Duration("drain-delay", 3*time.Second, "how long a drained node gives routers to switch to other nodes before it withdraws its BGP routes")
	prefixLimit := flags.Int("bgp-prefix-limit", bgp.DefaultPrefixLimit, "how many prefixes per address family a router may send before its session is closed for a minute; 0: no limit. Herald uses none of them, but each takes up to 1 KB of memory")
	pings := flags.Bool("answer-ping", true, "answer pings to the Service addresses that this node announces; its kernel does not know them")
	tries := flags.Bool("try-addresses", true, "run reachability checks: connect to the addresses that other nodes announce, "+
		"and report those that do not answer. Each check opens a few TCP connections halfway")
	steeringSocket := flags.String("steering-socket", "", "`file` of the Unix socket of `speaker steer`, which distributes connections to all nodes. Empty: each node serves the connections that reach it")
	observe := flags.Bool("observe", false, "only report, in Herald's own objects, what would be announced: take part in the election, but answer no ARP or NDP and open no BGP session. All speakers must use the same value")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	switch {
	case *node == "":
		return o, errors.New("--node-name is required")
	case len(*label) > gossip.MaxLabel:
		return o, fmt.Errorf("--cluster-label=%s: must be at most %d bytes", *label, gossip.MaxLabel)
	case *grace <= 0:
		return o, fmt.Errorf("--restart-grace=%s: must be greater than 0", *grace)
	case *pace <= 0 || *pace > 1_000_000:
		return o, fmt.Errorf("--layer2-packets-per-second=%d: must be from 1 to 1000000", *pace)
	case *refresh < time.Second:
		return o, fmt.Errorf("--layer2-refresh=%s: must be at least 1s", *refresh)
	case *drainDelay < 0:
		return o, fmt.Errorf("--drain-delay=%s: must not be negative", *drainDelay)
	case *prefixLimit < 0 || *prefixLimit > math.MaxInt32:
		return o, fmt.Errorf("--bgp-prefix-limit=%d: must be from 0 to %d", *prefixLimit, math.MaxInt32)
	}
	detect, err := gossip.ParseDetection(*detection)
	if err != nil {
		return o, fmt.Errorf("--failure-detection=%w", err)
	}
	path, err := kubeproxy.Parse(*pathHealth)
	if err != nil {
		return o, fmt.Errorf("--service-path-health=%w", err)
	}
	return options{
		Common: common, node: *node, pod: *pod, bind: *bind, keyFile: *keyFile, clusterLabel: *label, steeringSocket: *steeringSocket,
		restartGrace: *grace, drainDelay: *drainDelay, detection: detect, servicePath: path, prefixLimit: *prefixLimit,
		layer2:   layer2.Config{PacketsPerSecond: *pace, Refresh: *refresh, NoProbes: !*probe},
		speakBGP: *speakBGP, answerPing: *pings, tryAddresses: *tries, observe: *observe,
	}, nil
}

// run starts the parts of the speaker in the order in which they need each other: the probes and the driver for ARP and NDP, the cluster's state, the
// gossip cluster, and then the loop with its other drivers.
func run(ctx context.Context) error {
	o, err := parseOptions(os.Args[1:])
	if err != nil {
		return err
	}
	logger, err := o.Logger()
	if err != nil {
		return err
	}
	p := &process{options: o, logger: logger, reg: metrics.NewRegistry(), failed: make(chan error, 2)}
	if err := p.connect(); err != nil {
		return err
	}
	level.Info(logger).Log("msg", "starting speaker", "node", o.node, "version", cmdline.Version(), "commit", cmdline.Commit(), "observe", o.observe)
	p.parts, p.stop = context.WithCancel(context.WithoutCancel(ctx))
	defer p.end()
	ctx, p.cancel = context.WithCancel(ctx)
	defer p.cancel()

	p.serveProbes()
	p.layer2 = layer2.New(o.layer2, logger, p.reg)
	p.running.Go(func() { p.layer2.Run(p.parts) })
	addr, err := p.readCluster(ctx)
	if ctx.Err() != nil {
		return ended(p.failed)
	}
	if err != nil {
		return err
	}
	ring := p.join(ctx, addr)
	events := kube.NewEvents(p.client, "speaker", logger, p.reg)
	p.running.Go(func() { events.Run(p.parts) })
	loop := speaker.New(speaker.Config{
		Node: o.node, Cluster: p.cluster, Ring: ring, Layer2: p.layer2, Gossip: addr, Answers: probe.Answers,
		ServicePath: p.path.Health, Pods: p.client.Pods, Events: events, Logger: logger, Registerer: p.reg,
		PerService: o.Metrics.PerService, Observe: o.observe,
	})
	p.ready.set(loop.Ready, p.layer2.Ready)
	if err := p.addDrivers(ctx, loop); err != nil {
		return err
	}
	if o.ConfigSource == kube.ConfigFromCRD { // otherwise there are no CRDs for reports
		p.addReports(loop)
	}
	loop.Run(ctx)
	return ended(p.failed)
}

// process has the parts of the speaker. They continue after the process is asked to end, because other speakers need time to take over. They stop
// early if the readiness probes cannot be served.
type process struct {
	options
	logger  log.Logger
	reg     *prometheus.Registry
	client  *kube.Client
	cluster *speaker.Cluster
	layer2  *layer2.Announcer
	path    *kubeproxy.Prober
	ready   readiness
	last    *kube.LastReport // nil if it is unknown

	parts   context.Context
	stop    func() // cancels parts
	running sync.WaitGroup
	closers []func()   // to be called before that
	cancel  func()     // ends the loop
	failed  chan error // why it was ended, see ended
}

func (p *process) end() {
	for _, closer := range slices.Backward(p.closers) {
		closer()
	}
	p.stop()
	p.running.Wait()
}

func (p *process) fail(err error) {
	p.failed <- err
	p.cancel()
}

func (p *process) serveProbes() {
	server := metrics.Server{Options: p.Metrics, Registry: p.reg, Ready: p.ready.check, Reviewer: p.client, Logger: p.logger}
	p.running.Go(func() {
		if err := server.Run(p.parts); err != nil {
			p.fail(err)
		}
	})
}

// readCluster reads the state of the cluster, and returns the address at which this node listens for gossip.
func (p *process) readCluster(ctx context.Context) (netip.AddrPort, error) {
	notJoined := errors.New("announce: not announcing until the gossip cluster is joined") // if ready, a rolling update would go on with the next node
	p.ready.set(func() error { return cmp.Or(p.cluster.Ready(), notJoined) }, p.layer2.Ready)
	if err := p.watchCluster(ctx); err != nil {
		return netip.AddrPort{}, err
	}
	pods, err := p.client.SpeakerPods(ctx, p.Namespace)
	if err != nil && ctx.Err() == nil {
		level.Warn(p.logger).Log("msg", "a speaker is expected on every node: cannot read where the DaemonSet runs them", "err", err)
	}
	p.cluster.Place(pods)
	if p.ConfigSource == kube.ConfigFromCRD {
		p.readLastReport(ctx)
	}
	return p.cluster.GossipAddr(ctx, p.bind, func(why error) {
		p.ready.set(func() error { return why }, p.layer2.Ready)
	})
}

// watchCluster returns when the cluster has been read once, or when ctx is done. After that reading, the watches outlive ctx: a
// speaker that stops must still learn that its node is cordoned or shuts down.
func (p *process) watchCluster(ctx context.Context) error {
	watches, abort := context.WithCancel(p.parts)
	keepWatching := context.AfterFunc(ctx, abort)
	defer keepWatching()
	return p.cluster.Read(watches)
}

// join starts to look for the gossip cluster, and to check this node's service proxy for the other members.
func (p *process) join(ctx context.Context, addr netip.AddrPort) *gossip.Ring {
	p.running.Go(func() {
		if err := p.cluster.GossipMoved(ctx, p.bind, addr); err != nil {
			// As with each restart of its speaker, the node keeps its addresses.
			p.fail(fmt.Errorf("%w; the speaker exits so that the kubelet restarts it with the new address", err))
		}
	})
	secret := gossip.SecretFile(p.keyFile)
	if p.keyFile == "" {
		watched := p.client.Secret(p.Namespace, kube.GossipSecret)
		p.running.Go(func() { watched.Run(p.parts.Done()) })
		secret = func() ([]byte, error) { return kube.ReadGossipSecret(watched) }
	}
	ring := gossip.New(gossip.Config{
		Node: p.node, Bind: addr, Secret: secret, Label: p.clusterLabel, RestartGrace: p.restartGrace,
		Detection: p.detection, Version: cmdline.Version(), LastReports: p.nodesWithRules,
	}, p.logger, p.reg)
	p.running.Go(func() { ring.Run(p.parts) })
	p.path = kubeproxy.New(p.servicePath, addr.Addr(), p.restartGrace, p.logger, p.reg)
	p.running.Go(func() {
		p.path.Run(p.parts, func(h kubeproxy.Health) { ring.SetServicePath(h == kubeproxy.Unhealthy, h == kubeproxy.Silent) })
	})
	return ring
}

// addDrivers adds what announces addresses and serves them. The speaker leaves when ctx is done.
func (p *process) addDrivers(ctx context.Context, loop *speaker.Loop) error {
	if !p.speakBGP {
		loop.SpeakNoBGP()
	} else {
		p.cluster.ReadSecrets(p.parts, p.Namespace)
	}
	if p.observe {
		return nil
	}
	if p.speakBGP {
		routers := bgp.New(p.cluster.RouterID(), p.logger, p.reg)
		routers.LimitPrefixes(p.prefixLimit)
		paths, err := bfd.New(p.logger, p.reg, routers.PathChanged)
		if err != nil {
			return err
		}
		p.closers = append(p.closers, func() { paths.Close() })
		routers.Watch(paths)
		p.running.Go(func() { routers.Run(p.parts) })
		loop.SpeakBGP(routers, p.drainDelay)
	}
	leases := dhcp.New(p.logger, p.reg, dhcp.Dial)
	p.closers = append(p.closers, leases.Close)
	loop.KeepLeases(leases)
	if p.answerPing {
		pings := ping.New(p.logger, p.reg)
		pings.Except(leases.Reclaims)
		p.closers = append(p.closers, func() { pings.Close() })
		loop.AnswerPings(pings)
	}
	if p.tryAddresses {
		attempts := reach.NewProber(reach.Linux{}, p.logger)
		p.running.Go(func() { attempts.Run(p.parts) })
		loop.TryAddresses(attempts)
	}
	ending := sync.OnceValue(func() steering.Ending {
		return p.cluster.Ending(p.parts, p.Namespace, p.pod, speaker.KubeletRuns)
	})
	context.AfterFunc(ctx, func() { ending() }) // while the speaker leaves
	loop.EndsBy(ending)
	if p.steeringSocket != "" {
		client := agent.NewClient(p.steeringSocket, p.logger, p.reg)
		p.running.Go(func() { client.Run(p.parts) })
		loop.SteerBy(client)
		p.closers = append(p.closers, func() {
			told, cancel := context.WithTimeout(p.parts, 2*time.Second)
			defer cancel()
			client.Leave(told, ending())
		})
	}
	return nil
}

func (p *process) connect() error {
	restConfig, err := kube.Config(p.Kubeconfig)
	if err != nil {
		return err
	}
	if p.client, err = kube.NewClient(restConfig, "herald-speaker/"+cmdline.Version()); err != nil {
		return err
	}
	source, err := p.client.ConfigSource(p.ConfigSource, types.NamespacedName{Namespace: p.Namespace, Name: p.ConfigMap}, p.logger, p.reg)
	if err != nil {
		return err
	}
	p.cluster, err = speaker.NewCluster(p.client, source, p.node, p.observe)
	return err
}

// ended returns the error because of which the process ends, or nil if it was stopped.
func ended(failed <-chan error) error {
	select {
	case err := <-failed:
		return err
	default:
		return nil
	}
}

// readiness contains the current checks of /readyz.
type readiness struct {
	checks atomic.Pointer[[]func() error]
}

func (r *readiness) set(checks ...func() error) { r.checks.Store(&checks) }

func (r *readiness) check() error {
	checks := r.checks.Load()
	if checks == nil {
		return errors.New("starting")
	}
	var errs []error
	for _, check := range *checks {
		errs = append(errs, check())
	}
	return errors.Join(errs...)
}
