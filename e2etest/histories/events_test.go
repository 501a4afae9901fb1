package histories

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/histories/plan"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/steering"
)

// perform makes the event of a step happen. If the cluster has no fault afterwards, it waits until all pods and speakers are
// back, as a careful administrator does before the next change.
func (c *cluster) perform(step plan.Step) {
	if step.Ends {
		c.end(step.Event)
	} else {
		c.begin(step)
	}
	if step.Ends && step.Disconnects() && step.After.Serves() {
		c.each(step.Event, c.knowsEndpoints)
	}
	if !step.After.Disturbed() {
		c.waitForHerald()
		c.waitForPods(step.After.Pods)
		c.waitForRing()
	}
	if step.Brief() {
		c.waitForKubeProxy(step.Nodes[0])
	}
}

func (c *cluster) begin(step plan.Step) {
	ctx := c.Context()
	switch step.Kind {
	case plan.Move:
		c.move(c.addresses(), step.To)
	case plan.Drain:
		c.each(step.Event, func(ctx context.Context, node string) error {
			_, err := c.heraldctl(ctx, "drain", node)
			return err
		})
	case plan.MovePod:
		c.movePod(step)
	case plan.Rollout:
		c.rollOut(step)
	case plan.OldPodsEnd:
		c.endOldPods()
	case plan.Cordon:
		c.kubectl("cordon", step.Nodes[0])
		time.Sleep(step.For)
		c.kubectl("uncordon", step.Nodes[0])
	case plan.Pause:
		c.briefly(step.For, step.Nodes[0], c.lab.Freeze, c.lab.Thaw)
	case plan.BlockPort:
		c.briefly(step.For, step.Nodes[0]+"/eth0", c.lab.Block, c.lab.Heal)
	case plan.BlockManagement:
		c.briefly(step.For, step.Nodes[0]+"/mgmt0", c.lab.Block, c.lab.Heal)
	case plan.RollingUpdate:
		c.kubectl("--namespace", install.Namespace, "rollout", "restart", "daemonset/"+install.Speaker)
	case plan.AddContainer, plan.RemoveContainer:
		c.install(step.After.Container)
	case plan.PowerFailure:
		c.each(step.Event, c.lab.Kill)
	case plan.Shutdown:
		c.kubectl("cordon", step.Nodes[0])
		c.each(step.Event, c.lab.Shutdown)
	case plan.NetworkFirst:
		c.kubectl("cordon", step.Nodes[0])
		c.each(step.Event, c.lab.ShutdownNetworkFirst)
	case plan.Halt:
		c.kubectl("cordon", step.Nodes[0])
		c.each(step.Event, c.lab.Halt)
		c.run(step.Nodes[0], "nft", "flush", "ruleset")
	case plan.LosePods:
		c.each(step.Event, func(ctx context.Context, node string) error { return c.lab.Cut(ctx, node+"/mgmt0") })
	case plan.PullCable:
		c.each(step.Event, func(ctx context.Context, node string) error { return c.lab.Cut(ctx, node+"/eth0") })
	case plan.Isolate, plan.Split:
		c.check(c.lab.Partition(ctx, step.Nodes, c.otherSide(step.Event)))
	case plan.Kill:
		c.each(step.Event, func(ctx context.Context, target string) error { return c.restart(ctx, step.Process, target) })
		if c.BGP && step.Process == plan.Speaker {
			time.Sleep(bfdTime) // until then, the router uses routes that it is about to drop
		}
	case plan.Freeze:
		c.each(step.Event, c.lab.Freeze)
	case plan.FlushConntrack:
		c.each(step.Event, func(_ context.Context, node string) error { return c.lab.FlushConntrack(node) })
	case plan.FlushRuleset:
		c.run(step.Nodes[0], "nft", "flush", "ruleset")
	case plan.Wait:
		time.Sleep(steering.Lasting) // the longest of Herald's time limits for a process that is away
	default:
		c.Fatalf("the event %q cannot be played: add it to cluster.begin", step.Event)
	}
}

// bfdTime is the detection time of the BFDProfile slow.
const bfdTime = 3 * 700 * time.Millisecond

// briefly begins a fault of a target, and ends it after some time.
func (c *cluster) briefly(d time.Duration, target string, begin, end func(context.Context, string) error) {
	c.check(begin(c.Context(), target))
	time.Sleep(d)
	c.check(end(c.Context(), target))
}

// addresses returns the addresses of all Services.
func (c *cluster) addresses() (addrs []netip.Addr) {
	for _, s := range c.services {
		addrs = append(addrs, s.addrs...)
	}
	return addrs
}

// end ends a fault.
func (c *cluster) end(e plan.Event) {
	switch e.Kind {
	case plan.Drain:
		c.each(e, func(ctx context.Context, node string) error {
			_, err := c.heraldctl(ctx, "drain", "--undo", node)
			return err
		})
	case plan.PowerFailure:
		c.each(e, c.lab.Start)
	case plan.Shutdown, plan.NetworkFirst, plan.Halt:
		c.each(e, c.lab.Start)
		c.kubectl("uncordon", e.Nodes[0])
	case plan.PullCable, plan.LosePods:
		c.each(e, c.lab.Heal)
	case plan.Isolate, plan.Split:
		c.check(c.lab.HealPartition(c.Context()))
	case plan.Freeze:
		c.each(e, c.lab.Thaw)
	case plan.FlushRuleset:
		c.check(c.restart(c.Context(), plan.KubeProxy, e.Nodes[0]+"/"+string(plan.KubeProxy)))
	default:
		c.Fatalf("the event %q cannot be played: add it to cluster.end", e)
	}
}

// each calls a function with each target of an event, as the lab names them: n1, n1/speaker or apiserver. It repeats a call
// until it succeeds. For example, a container may still be restarting after an earlier event.
func (c *cluster) each(e plan.Event, do func(ctx context.Context, target string) error) {
	c.Helper()
	var targets []string
	for _, node := range e.Nodes {
		targets = append(targets, strings.TrimSuffix(node+"/"+string(e.Process), "/"))
	}
	if e.Process == plan.APIServer {
		targets = []string{string(e.Process)}
	}
	for _, target := range targets {
		wait.Within(c, patience, func(ctx context.Context) error { return do(ctx, target) })
	}
}

// restart kills a process and starts it again. For a container, its kubelet does that.
func (c *cluster) restart(ctx context.Context, p plan.Process, target string) error {
	if err := c.lab.Kill(ctx, target); err != nil {
		return err
	}
	switch p {
	case plan.APIServer:
		return c.lab.StartAPIServer(ctx)
	case plan.KubeProxy:
		return c.lab.Start(ctx, target)
	}
	return nil
}

// otherSide returns the hosts from which a partition separates its nodes.
func (c *cluster) otherSide(e plan.Event) []string {
	hosts := slices.DeleteFunc(append(c.lab.Nodes(), lab.CP), func(host string) bool { return slices.Contains(e.Nodes, host) })
	if e.Kind == plan.Split {
		return hosts
	}
	if c.TwoNetworks {
		hosts = append(hosts, lab.Gateway)
	}
	return append(hosts, lab.Client, lab.Router)
}

// move moves addresses to a node. It repeats the command, because a node that has just started refuses them at first.
func (c *cluster) move(addrs []netip.Addr, to string) {
	c.Helper()
	args := []string{"move", "--to", to, "--timeout", "5s"}
	for _, a := range addrs {
		args = append(args, a.String())
	}
	wait.Within(c, patience, func(ctx context.Context) error {
		_, err := c.heraldctl(ctx, args...)
		return err
	})
}

// knowsEndpoints returns an error while a node's kube-proxy sends connections to pods that are gone. After a partition, it learns of
// them only when TCP repeats what the API server has sent.
func (c *cluster) knowsEndpoints(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	svc, err := c.kube.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, c.Services[0].Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	var connections group
	for range rounds * attempts {
		connections.run(func() error {
			_, err := probe.Once(ctx, c.lab.Dialer(node), "tcp", net.JoinHostPort(svc.Spec.ClusterIP, "80"), probe.HTTP)
			return err
		})
	}
	return connections.wait()
}

// waitForKubeProxy waits until a node's kube-proxy has acted on all changes of endpoints. It learns of those during a fault only when
// TCP repeats them, and still ends the UDP sessions of pods that were not ready then. Changes arrive in order, so a new Service
// marks the last one.
func (c *cluster) waitForKubeProxy(node string) {
	c.Helper()
	name := fmt.Sprint("marker-", time.Now().Unix())
	c.check(c.lab.Apply(c.Context(), app.Service{Name: name, TCPOnly: true}.Manifest()))
	hasEndpoints := regexp.MustCompile(`chain service-\w+-default/` + name) // a Service without endpoints has no chain
	wait.Within(c, patience, func(context.Context) error {
		chains, err := c.outputOn(node, "nft", "list", "chains")
		if err == nil && !hasEndpoints.Match(chains) {
			err = fmt.Errorf("kube-proxy on %s has no endpoint for Service %s", node, name)
		}
		return err
	})
	c.kubectl("delete", "service", name)
}

func (c *cluster) waitForHerald() {
	c.Helper()
	wait.Within(c, patience, func(ctx context.Context) error { return install.Ready(ctx, c.kube, len(c.Nodes)) })
}

// waitUntilAlone waits until the speaker of a node has lost all others.
func (c *cluster) waitUntilAlone(node string) {
	c.Helper()
	wait.Within(c, patience, func(ctx context.Context) error {
		return install.SpeakerShows(ctx, c.lab, node, "herald_gossip_members 1", "herald_gossip_absences 0")
	})
}

// waitForRing waits until each speaker sees all others, and with BGP until the router would detect its death.
func (c *cluster) waitForRing() {
	c.Helper()
	want := []string{fmt.Sprint("herald_gossip_members ", len(c.Nodes)), "herald_gossip_absences 0", "herald_gossip_ready 1"}
	if c.BGP {
		want = append(want, `herald_bfd_session_up{peer="router"} 1`)
	}
	for _, node := range c.Nodes {
		wait.Within(c, patience, func(ctx context.Context) error { return install.SpeakerShows(ctx, c.lab, node, want...) })
	}
}
