package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/idle"
)

const (
	// calm is how long nothing happens before each fault: sessions are established, and speakers know each other.
	calm = 5 * time.Second
	// watched is how long clients go on after a fault. All programs detect a dead node earlier.
	watched = 5 * time.Second
	// held is the number of established connections in each round.
	held = 20
)

// fault is what happens to a node, and how it ends.
type fault struct {
	name       string
	begin, end func(c *cluster, ctx context.Context, node string) error
	once       bool // instead of -rounds times
}

var (
	linkCut    = fault{name: "link-cut", begin: on((*lab.Lab).Cut), end: on((*lab.Lab).Heal)}
	nodeKilled = fault{name: "node-killed", begin: on((*lab.Lab).Kill), end: on((*lab.Lab).Start)}
	restart    = fault{name: "speaker-restarts", begin: func(c *cluster, ctx context.Context, node string) error {
		_, err := c.Kubectl(ctx, "delete", "pod", "--namespace="+install.Namespace, "--selector=app.kubernetes.io/component=speaker", "--field-selector=spec.nodeName="+node)
		return err
	}}
	drain     = fault{name: "drain", begin: annotate("heraldlb.io/drain=true"), end: annotate("heraldlb.io/drain-")}
	busyCores = fault{name: "busy-cores", once: true, begin: func(c *cluster, ctx context.Context, _ string) error {
		ctx, cancel := context.WithTimeout(ctx, *busy)
		defer cancel()
		err := c.Busy(ctx)
		<-ctx.Done()
		return err
	}}
)

func on(f func(*lab.Lab, context.Context, string) error) func(*cluster, context.Context, string) error {
	return func(c *cluster, ctx context.Context, node string) error { return f(c.Lab, ctx, node) }
}

func annotate(annotation string) func(*cluster, context.Context, string) error {
	return func(c *cluster, ctx context.Context, node string) error {
		_, err := c.Kubectl(ctx, "annotate", "--overwrite", "node", node, annotation)
		return err
	}
}

// subject is a program that announces an address from the nodes.
type subject struct {
	name    string
	address netip.Addr
	// peer is the rest of the spec of Herald's BGPPeer. It is empty at layer 2.
	peer string
	// run starts another program than Herald on a node.
	run func(b *testing.B, c *cluster, node string)
}

// routed reports whether clients reach the address through a router, which has all nodes as next hops.
func (s subject) routed() bool { return s.address == heraldRouted || s.address == frrAddress }

// Herald's addresses are the only ones of their pools.
var (
	heraldOnLink = netip.MustParseAddr("192.0.2.200")
	heraldRouted = netip.MustParseAddr("203.0.113.1")
)

var layer2 = subject{name: "Herald", address: heraldOnLink}

// byBGP returns Herald with a BGPPeer.
func byBGP(name string, port int, spec string) subject {
	return subject{name: name, address: heraldRouted, peer: fmt.Sprintf("peerPort: %d, %s", port, spec)}
}

// BenchmarkLayer2 measures faults of the node that answers for an address. With two networks, gossip and clients have one each.
func BenchmarkLayer2(b *testing.B) {
	for number := range strings.SplitSeq(*nodes, ",") {
		n, err := strconv.Atoi(number)
		check(b, err)
		oneNetwork := map[string]time.Duration{}
		b.Run("nodes="+number+"/networks=1", func(b *testing.B) {
			c := withServices(b, lab.Options{Nodes: n})
			defer func() { oneNetwork = c.medians }()
			for _, f := range []fault{linkCut, nodeKilled} {
				c.measure(b, f, layer2, keepalived("0.1"), keepalived("1"))
			}
			for _, f := range []fault{restart, drain, busyCores} {
				c.measure(b, f, layer2)
			}
		})
		b.Run("nodes="+number+"/networks=2", func(b *testing.B) {
			c := withServices(b, lab.Options{Nodes: n, Management: true})
			c.oneNetwork = oneNetwork
			for _, f := range []fault{linkCut, nodeKilled, busyCores} {
				c.measure(b, f, layer2)
			}
		})
	}
}

// BenchmarkBGP measures faults of one of the router's three next hops.
func BenchmarkBGP(b *testing.B) {
	c := withServices(b, lab.Options{Nodes: 3})
	byBFD := byBGP("Herald/bfd-50ms-x3", lab.RouterBFDPort, "bfdProfile: bench")
	frrByBFD := frr("FRR/bfd-50ms-x3", lab.RouterBFDPort, "bfd profile bench")
	for _, f := range []fault{linkCut, nodeKilled} {
		c.measure(b, f, byBFD, frrByBFD, byBGP("Herald/hold-timer-3s", lab.RouterPort, "holdTime: 3s"), frr("FRR/hold-timer-3s", lab.RouterPort, "timers 1 3"))
	}
	for _, f := range []fault{restart, drain} {
		c.measure(b, f, byBGP("Herald", lab.RouterPort, "gracefulRestart: {restartTime: 30s}"))
	}
	c.measure(b, busyCores, byBFD, frrByBFD)
}

// services has a Service for each network, whose endpoint is the control plane's host. Each has two addresses: Herald assigns
// and announces one, and other programs announce the other.
const services = `apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: %[1]s}
spec: {addresses: [%[2]s/32], autoAssign: false}
---
apiVersion: heraldlb.io/v1beta1
kind: %[3]s
metadata: {name: %[1]s}
spec: {ipAddressPools: [%[1]s]}
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s, annotations: {heraldlb.io/address-pool: %[1]s}}
spec: {type: LoadBalancer, ipFamilies: [IPv4], externalIPs: [%[4]s], ports: [{name: http, port: 80, targetPort: %[6]d}, {name: stream, port: %[7]d}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: IPv4
endpoints: [{addresses: [%[5]s]}]
ports: [{name: http, port: %[6]d, protocol: TCP}, {name: stream, port: %[7]d, protocol: TCP}]
---
apiVersion: heraldlb.io/v1beta1
kind: BFDProfile
metadata: {name: bench}
spec: {transmitInterval: 50, receiveInterval: 50, detectMultiplier: 3}
`

// withServices returns a light lab with these Services.
func withServices(b *testing.B, o lab.Options) *cluster {
	b.Helper()
	o.Light = true
	c := up(b, o)
	c.startApp(b)
	cp := c.Host(lab.CP).Internal4
	check(b, c.Apply(b.Context(), fmt.Appendf(nil, services, "on-link", heraldOnLink, "L2Advertisement", keepalivedAddress, cp, app.HTTPPort, app.StreamPort)))
	check(b, c.Apply(b.Context(), fmt.Appendf(nil, services, "routed", heraldRouted, "BGPAdvertisement", frrAddress, cp, app.HTTPPort, app.StreamPort)))
	return c
}

// measure lets a fault happen to each of the subjects.
func (c *cluster) measure(b *testing.B, f fault, subjects ...subject) {
	for _, s := range subjects {
		name := f.name + "/" + s.name
		b.Run(name, func(b *testing.B) {
			c.start(b, s)
			if f.name == busyCores.name {
				defer c.countMistakes(b)()
			}
			var gaps []time.Duration
			failed, broken := 0, 0
			for i := range *rounds {
				if i > 0 && f.once {
					break
				}
				gap, news, established := c.round(b, f, s, i)
				gaps, failed, broken = append(gaps, gap), failed+news, broken+established
			}
			report(b, gaps)
			c.medians[name] = probe.Median(gaps)
			if other, known := c.oneNetwork[name]; known && !f.once {
				b.ReportMetric(c.medians[name].Seconds()/other.Seconds(), "x-one-network")
			}
			b.ReportMetric(float64(failed), "failed")
			b.ReportMetric(float64(broken), fmt.Sprintf("broken-of-%d", held*len(gaps)))
		})
	}
}

// countMistakes returns a function that reports how often speakers have lost a member since this call, and how often it was back at once.
func (c *cluster) countMistakes(b *testing.B) (report func()) {
	b.Helper()
	count := func() (alarms, leaves float64) {
		wait.Within(b, patience, func(ctx context.Context) (err error) {
			if alarms, err = c.metric(ctx, "speaker", "herald_gossip_false_alarms_total", ""); err == nil {
				leaves, err = c.metric(ctx, "speaker", "herald_gossip_members_lost_total", "")
			}
			return err
		})
		return alarms, leaves
	}
	alarmsBefore, leavesBefore := count()
	return func() {
		alarms, leaves := count()
		b.ReportMetric(alarms-alarmsBefore, "false-alarms")
		b.ReportMetric(leaves-leavesBefore, "members-lost")
	}
}

// start lets a subject announce its address, until the benchmark ends.
func (c *cluster) start(b *testing.B, s subject) {
	b.Helper()
	if s.run != nil {
		for _, n := range c.Nodes() {
			s.run(b, c, n)
		}
	}
	if s.peer == "" {
		return
	}
	peer := fmt.Appendf(nil, "apiVersion: heraldlb.io/v1beta1\nkind: BGPPeer\nmetadata: {name: router}\nspec: {peerAddress: %s, peerASN: 64513, myASN: 64512, connectTime: 2s, %s}\n", c.Host(lab.Router).IPv4, s.peer)
	check(b, c.Apply(b.Context(), peer))
	b.Cleanup(func() {
		check(b, install.Delete(context.Background(), c.Lab, peer))
		wait.Within(b, patience, func(ctx context.Context) error { return c.nextHops(ctx, s.address, 0) }) // the next peer has new routes
	})
}

// round lets a fault happen once. It returns how long new connections failed, how many did, and how many established ones broke.
// Behind a router, only some fail: the time is from the first to the last. Otherwise, it is the longest without a successful one.
func (c *cluster) round(b *testing.B, f fault, s subject, i int) (gap time.Duration, failed, broken int) {
	b.Helper()
	node, from := c.Nodes()[i%len(c.Nodes())], lab.Remote
	wait.Within(b, patience, func(ctx context.Context) error { return c.settled(ctx, s) })
	time.Sleep(calm)
	if !s.routed() {
		node, from = c.owner(b, s.address), lab.Client
	}
	dial := c.Dialer(from)
	news := probe.Connect(b.Context(), probe.ConnectConfig{Dial: dial, Address: netip.AddrPortFrom(s.address, 80).String()})
	defer news.Stop()
	established, err := probe.Hold(b.Context(), probe.HoldConfig{Dial: dial, Address: netip.AddrPortFrom(s.address, app.StreamPort).String(), Count: held})
	check(b, err)
	defer established.Stop()
	wait.Within(b, patience, func(ctx context.Context) error { return news.Wait(ctx, 50) })

	// The time since the last heartbeat decides much of the result. The rounds cover all such times evenly.
	time.Sleep(idle.Within(idle.Tick) + idle.Tick*time.Duration(i)/time.Duration(*rounds))
	check(b, f.begin(c, b.Context(), node))
	time.Sleep(watched)
	report, lost := news.Stop(), brokenOf(established.Stop())
	if f.end != nil {
		check(b, f.end(c, b.Context(), node))
	}
	if f.name == nodeKilled.name && s.run != nil {
		s.run(b, c, node)
	}
	if s.routed() {
		return report.FailureWindow().Length(), len(report.Failures), lost
	}
	return report.StartGap.Length(), len(report.Failures), lost
}

// brokenOf returns how many established connections ended, or received nothing more.
func brokenOf(r probe.HoldReport) int {
	broken := map[string]bool{} // by local address
	for _, b := range r.Breaks {
		broken[b.Local] = true
	}
	for _, s := range r.Stalls {
		if s.To.IsZero() {
			broken[s.Local] = true
		}
	}
	return len(broken)
}

// settled returns an error unless all nodes and speakers have recovered from the last fault.
func (c *cluster) settled(ctx context.Context, s subject) error {
	n := len(c.Nodes())
	if err := install.Ready(ctx, c.kube, n); err != nil {
		return err
	}
	members, err := c.metric(ctx, "speaker", "herald_gossip_members", "")
	absent, err2 := c.metric(ctx, "speaker", "herald_gossip_absences", "")
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if int(members) != n*n || absent > 0 {
		return fmt.Errorf("%d speakers see %v members, %v absent", n, members, absent)
	}
	if s.routed() {
		return c.nextHops(ctx, s.address, n)
	}
	return nil
}

// nextHops returns an error unless the router has n next hops for an address.
func (c *cluster) nextHops(ctx context.Context, address netip.Addr, n int) error {
	out, err := c.Command(ctx, lab.Router, "ip", "route", "show", address.String()).Output()
	if got := strings.Count(string(out), "via "); err == nil && got != n {
		err = fmt.Errorf("the router has %d next hops for %s, want %d", got, address, n)
	}
	return err
}

// owner waits until one node answers for an address, and returns it.
func (c *cluster) owner(b *testing.B, address netip.Addr) (node string) {
	b.Helper()
	wait.Within(b, patience, func(ctx context.Context) error {
		answers, err := c.Responders(ctx, address, 5)
		if err == nil && len(answers) != 1 {
			err = fmt.Errorf("%v answer for %s", answers, address)
		}
		for node = range answers {
		}
		return err
	})
	return node
}
