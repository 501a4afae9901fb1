package networks

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

var controlPlaneRounds = flag.Int("control-plane-rounds", 5, "how often each fault happens to each node of a control plane")

// nodeFault is a fault of a node.
type nodeFault struct {
	what string
	do   func(p *plane, node string)
	undo func(p *plane, node string)
	// planned means that no request may fail, and no connection may break.
	planned bool
	// most is the longest time without a successful new request.
	most time.Duration
}

// signalPrograms returns a function that sends a signal to some programs of a node.
func signalPrograms(s syscall.Signal, programs ...string) func(*plane, string) {
	return func(p *plane, node string) {
		for _, program := range programs {
			p.signal(s, node+"/"+program)
		}
	}
}

var nodeFaults = []nodeFault{
	{"is drained", signalPrograms(syscall.SIGTERM, speakerProgram), func(p *plane, n string) { p.startSpeaker(n) }, true, 100 * time.Millisecond},
	{"has its API server killed", signalPrograms(syscall.SIGKILL, apiServer), (*plane).startAPIServer, false, 500 * time.Millisecond},
	{"has an API server that hangs", signalPrograms(syscall.SIGSTOP, apiServer), signalPrograms(syscall.SIGCONT, apiServer), false, 500 * time.Millisecond},
	{"hangs", signalPrograms(syscall.SIGSTOP, speakerProgram, apiServer, store), signalPrograms(syscall.SIGCONT, speakerProgram, apiServer, store), false, time.Second},
	{"is cut off", func(p *plane, n string) { p.change(p.Cut, n) }, func(p *plane, n string) { p.change(p.Heal, n) }, false, time.Second},
	{"is dead", func(p *plane, n string) {
		p.change(p.Cut, n)
		signalPrograms(syscall.SIGKILL, speakerProgram, apiServer, store)(p, n)
	}, func(p *plane, n string) { p.change(p.Heal, n); p.join(n) }, false, time.Second},
}

func (p *plane) change(how func(context.Context, string) error, node string) {
	p.Helper()
	if err := how(p.Context(), node); err != nil {
		p.Fatal(err)
	}
}

// configured adds the address to a node's interface or deletes it, as kube-vip does.
func (p *plane) configured(node, change string) {
	p.Helper()
	err := p.InNet(node, func() error {
		return exec.Command("ip", "address", change, netip.PrefixFrom(p.address, p.address.BitLen()).String(), "dev", "eth0").Run()
	})
	if err != nil {
		p.Fatal(err)
	}
}

// One node starts alone, with the address before its API server. Two others join it. Then each fault happens to each
// node.
func TestOneAddressForTheAPIServers(t *testing.T) {
	long.Only(t)
	p := newPlane(t)
	p.build()
	p.configured("n2", "add")
	p.startSpeaker("n1")
	p.members = nodes[:1]
	wait.Within(p, patience, func(ctx context.Context) error { return p.shows(ctx, "n1", "herald_layer2_conflicts 1") })
	if n := p.owner(); n != "n2" {
		t.Fatalf("%s has the address while kube-vip does", n)
	}
	p.configured("n2", "del")
	began := time.Now()
	wait.Within(p, patience, func(context.Context) error {
		if n := p.owner(); n != "n1" {
			return fmt.Errorf("%s has the address", n)
		}
		return nil
	})
	t.Logf("without an API server, the address was at n1 %v after kube-vip had removed it", time.Since(began).Round(time.Millisecond))
	p.signal(syscall.SIGTERM, "n1/"+speakerProgram)
	p.members = nil
	for _, n := range nodes {
		p.join(n)
	}
	p.create("first")
	watches := map[string]string{}
	for _, n := range nodes {
		watches[n] = p.watchConfigMaps(n)
	}
	gaps := map[string][]time.Duration{}
	for round := range *controlPlaneRounds {
		for i, f := range nodeFaults {
			for _, n := range nodes {
				what := "a node " + f.what
				if n == p.owner() {
					what = "the owner " + f.what
				}
				gaps[what] = append(gaps[what], p.causeFault(n, f, what, watches, fmt.Sprintf("%d-%d-%s", round, i, n)))
			}
		}
	}
	for _, what := range slices.Sorted(maps.Keys(gaps)) {
		t.Logf("%s, %d times: no request succeeded for %v in the median, %v at most", what, len(gaps[what]),
			probe.Median(gaps[what]).Round(time.Millisecond), slices.Max(gaps[what]).Round(time.Millisecond))
	}
	p.withoutQuorum()
}

// causeFault causes a fault of a node, ends it, and returns how long no request succeeded. Meanwhile it creates a
// ConfigMap. The watches of all other nodes must show it, and after a planned fault those of this node too.
func (p *plane) causeFault(node string, f nodeFault, what string, watches map[string]string, configMap string) time.Duration {
	p.Helper()
	requests, connections, w := p.requests(), p.hold(12), p.watch().waitForReplies()
	if err := requests.Wait(p.Context(), 50); err != nil {
		p.Fatal(err)
	}
	f.do(p, node)
	time.Sleep(lasting)
	lost := broken(connections)
	for c, err := range lost {
		if f.planned || c.node != node {
			p.Errorf("%s, %s, and a connection that %s serves is broken: %v", what, node, c.node, err)
		}
	}
	p.create(configMap)
	for n, output := range watches {
		if !f.planned && n == node {
			continue
		}
		if err := p.shown(output, configMap); err != nil {
			p.Errorf("%s, %s, and a watch that %s serves is broken: %v", what, node, n, err)
		}
	}
	r := requests.Stop()
	w.check(leaves(node))
	gap := r.StartGap.Length()
	p.Logf("%s, %s: no request succeeded for %v, %d of %d failed, %d of %d connections broke", what, node, gap.Round(time.Millisecond), len(r.Failures), r.Attempts, len(lost), len(connections))
	if f.planned && len(r.Failures) > 0 {
		p.Errorf("%s, and requests fail: %v", what, r)
	}
	if most := f.most + r.Pause; gap > most {
		p.Errorf("%s, and no request succeeds for %v, want %v at most: %v", what, gap, most, r)
	}

	connections, w = p.hold(12), p.watch().waitForReplies()
	f.undo(p, node)
	for _, n := range nodes {
		p.ready(n)
	}
	time.Sleep(time.Second)
	for c, err := range broken(connections) {
		p.Errorf("%s, %s, which is back, and a connection that %s serves is broken: %v", what, node, c.node, err)
	}
	w.check(staysDespite(node))
	if !f.planned {
		watches[node] = p.watchConfigMaps(node)
	}
	return gap
}

// withoutQuorum tests that the address stays at its node when no API server is ready, and when none runs.
func (p *plane) withoutQuorum() {
	p.Helper()
	p.findOwners()
	w := p.watch()
	for _, program := range []string{store, apiServer} {
		for _, n := range nodes {
			if program == apiServer || n != "n1" {
				p.signal(syscall.SIGKILL, n+"/"+program)
			}
		}
		time.Sleep(lasting)
	}
	w.check(stays)
}

// startRouter runs BIRD on the router, which accepts routes from all nodes.
func (p *plane) startRouter() {
	p.Helper()
	bird, err := parts.Cache{Progress: func(s string) { p.Log(s) }}.Router(p.Context())
	if err != nil {
		p.Fatal(err)
	}
	p.write("bird.conf", fmt.Appendf(nil, `router id %[1]s;
protocol device {}
protocol kernel { merge paths; ipv4 { import none; export all; }; }
protocol bgp nodes { local %[1]s as 64513; neighbor range %[2]s as 64512; passive; ipv4 { import all; export none; }; }
`, p.Host(lab.Router).IPv4, lab.LAN4))
	cmd := exec.Command(bird.Program, "-f", "-c", p.file("bird.conf"), "-s", p.file("bird.ctl"))
	cmd.Env = append(os.Environ(), "LD_LIBRARY_PATH="+bird.LibraryPath)
	ended, err := p.Start(lab.Router, cmd)
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })
}

// On routed networks, all nodes with a ready API server announce the address to routers.
func TestControlPlaneAddressIsAnnouncedByBGP(t *testing.T) {
	t.Parallel()
	p := newPlane(t)
	p.address = netip.MustParseAddr("203.0.113.10")
	p.startRouter()
	apis, all := map[string]*http.Server{}, []string{}
	for _, n := range nodes {
		all = append(all, p.Host(n).IPv4.String())
		var l net.Listener
		if err := p.InNet(n, func() (err error) { l, err = net.Listen("tcp", "127.0.0.1:8080"); return err }); err != nil {
			t.Fatal(err)
		}
		apis[n] = &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		t.Cleanup(func() { apis[n].Close() })
		go func() { _ = apis[n].Serve(l) }()
	}
	for _, n := range nodes {
		p.startSpeaker(n, "--nodes="+strings.Join(all, ","), "--health=http://127.0.0.1:8080/", "--bgp-peers="+p.Host(lab.Router).IPv4.String(), "--bgp-peer-asn=64513", "--bgp-asn=64512")
	}
	var routes *probe.RouteWatcher
	if err := p.InNet(lab.Router, func() (err error) {
		routes, err = probe.WatchRoute(netip.PrefixFrom(p.address, p.address.BitLen()))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer routes.Stop()
	leadsTo := func(story string, to ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		hops, err := routes.Wait(ctx, func(hops []netip.Addr) bool {
			return len(hops) == len(to) && !slices.ContainsFunc(to, func(n string) bool { return !slices.Contains(hops, p.Host(n).IPv4) })
		})
		if err != nil {
			t.Fatalf("%s: the router sends packets to %v, want %v: %v", story, hops, to, err)
		}
	}
	leadsTo("all are ready", nodes...)
	apis["n2"].Close()
	leadsTo("an API server has ended", "n1", "n3")
	p.signal(syscall.SIGTERM, "n1/"+speakerProgram)
	leadsTo("a node is drained", "n3")
}
