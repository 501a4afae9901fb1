package routing

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// The lab's own router also runs BIRD, so the routes of a second one need another metric.
const routerBase = `protocol device {}
protocol kernel { merge paths; metric 40; ipv4 { export where net.len = 32; }; }
protocol kernel { merge paths; metric 40; ipv6 { export where net.len = 128; }; }
`

func TestBIRDPassesRoutesOnByOSPF(t *testing.T) {
	r := newRack(t)
	r.startBIRD(lab.Router, routerBase+`
protocol ospf v2 { merge external; ipv4 { import all; }; area 0 { interface "eth0" { hello 1; wait 2; }; }; }
protocol ospf v3 { merge external; ipv6 { import all; }; area 0 { interface "eth0" { hello 1; wait 2; }; }; }`)
	for _, node := range r.Lab.Nodes() {
		r.startBIRD(node, r.documented("bird"))
	}
	r.followsThePage()
}

func TestFRRPassesRoutesOnByItsOnlySession(t *testing.T) {
	r := newRack(t)
	for _, node := range r.Lab.Nodes() {
		r.startFRR(node, r.documented("frr"))
	}
	r.followsThePage()

	r.create("BGPPeer", "daemon", "{peerAddress: 127.0.0.1, peerASN: 64512, myASN: 64600, connectTime: 2s}")
	r.says("peers", "FRR accepts no session at a loopback address")
}

// followsThePage applies the objects of the page to nodes whose daemons run, upgrades Herald, and drains a node.
func (r rack) followsThePage() {
	r.must(r.Lab.Apply(r.Context(), []byte(r.documented("yaml"))))
	r.routedTo(3)
	r.reached()
	for _, addr := range addresses {
		if r.nextHops("n1", addr) > 0 {
			r.Errorf("the daemon of n1 has written a route for %v to the kernel", addr)
		}
	}
	r.says("peers", "daemon n2 192.0.2.12 Established")
	r.says("peers", "ip nht resolve-via-default")
	r.says("explain testapp", "over 3 established sessions. Herald does not see whether a routing daemon")
	r.says("test testapp", "not checked: no BGP session of this IP family with a router")
	r.upgradeKeepsRoutes()
	r.drainLosesNothing("n1")
}

// upgradeKeepsRoutes replaces all speakers, and checks that the router never loses a node.
func (r rack) upgradeKeepsRoutes() {
	rollout := func(verb string, flags ...string) error {
		_, err := r.Lab.Kubectl(r.Context(), append([]string{"-n", install.Namespace, "rollout", verb, "ds/herald-speaker"}, flags...)...)
		return err
	}
	r.must(rollout("restart"))
	done := make(chan error, 1)
	go func() { done <- rollout("status", "--timeout=2m") }()
	for ticks := time.Tick(20 * time.Millisecond); len(done) == 0; <-ticks {
		for _, addr := range addresses {
			// BIRD deletes a route for a moment to replace it.
			if n := r.nextHops(lab.Router, addr); n > 0 && n < 3 {
				r.Fatalf("during the upgrade, the router has %d next hops for %v", n, addr)
			}
		}
	}
	r.must(<-done)
	r.says("explain testapp", "over 3 established sessions")
}

// drainLosesNothing drains a node while a client behind the router opens connections to both addresses.
func (r rack) drainLosesNothing(node string) {
	ctx, cancel := context.WithTimeout(r.Context(), 2*patience)
	defer cancel()
	var clients []*probe.Connector
	for _, addr := range addresses {
		client := probe.Connect(ctx, probe.ConnectConfig{
			Dial: r.Lab.Dialer(lab.Remote), Address: netip.AddrPortFrom(addr, 80).String(),
			Interval: 20 * time.Millisecond, Timeout: 5 * time.Second,
		})
		defer client.Stop()
		r.must(client.Wait(ctx, 20))
		clients = append(clients, client)
	}
	_, err := r.Lab.Kubectl(ctx, "annotate", "node", node, "heraldlb.io/drain=true")
	r.must(err)
	r.routedTo(2)
	r.eventually(func() error { // routers avoid the node before it withdraws its routes
		if out := r.heraldctl("peers"); !strings.Contains(strings.Join(strings.Fields(out), " "), "IPv4,IPv6 0 ") {
			return fmt.Errorf("%s has not withdrawn its routes", node)
		}
		return nil
	})
	for i, client := range clients {
		r.must(client.Wait(ctx, 50))
		report := client.Stop()
		r.Logf("drain: %d of %d connections to %v failed", len(report.Failures), report.Attempts, addresses[i])
		if len(report.Failures) > 0 {
			r.Errorf("the first failure: %v", report.Failures[0].Err)
		}
	}
}

func TestDefaultGatewayIsThePeer(t *testing.T) {
	r := newRack(t)
	const peer = "{peerAddressFrom: {defaultGateway: %s}, peerPort: %d, peerASN: 64513, myASN: 64512, " +
		"families: [IPv4, IPv6], connectTime: 2s}"
	r.create("BGPAdvertisement", "all", "{}")
	r.create("BGPPeer", "gateway", fmt.Sprintf(peer, "IPv4", lab.RouterPort))
	r.routedTo(3)
	r.reached()
	r.says("peers", "gateway n1 192.0.2.1 Established")
	r.says("explain testapp", "through router 192.0.2.1")

	r.Log("the peer becomes the IPv6 gateway, which is global for n1, link-local for n2, and missing for n3")
	r.run(lab.Router, "ip address add fe80::1/64 dev eth0")
	r.run("n2", "ip -6 route replace default via fe80::1 dev eth0")
	r.run("n3", "ip -6 route del default")
	r.startBIRD(lab.Router, routerBase+`
template bgp node {
  local port 1179 as 64513; passive;
  ipv4 { import all; export none; }; ipv6 { import all; export none; };
}
protocol bgp far from node { neighbor range 2001:db8:1::/64 as 64512; dynamic name "far"; }
protocol bgp near from node { neighbor range fe80::/64 as 64512; interface "eth0"; dynamic name "near"; }`)
	r.create("BGPPeer", "gateway", fmt.Sprintf(peer, "IPv6", 1179))
	r.says("peers", "gateway n1 2001:db8:1::1 Established")
	r.says("peers", "gateway n2 fe80::1%eth0 Established")
	r.says("peers", "Waiting,NoDefaultGateway")
	r.says("status", "the node has no default route with an IPv6 gateway")
	r.routedTo(2)

	r.Log("n1 gets another gateway, and n3 gets one")
	for _, node := range []string{"n1", "n3"} {
		r.run(node, "ip -6 route replace default via fe80::1 dev eth0")
	}
	r.says("peers", "gateway n1 fe80::1%eth0 Established")
	r.says("peers", "gateway n3 fe80::1%eth0 Established")
	r.routedTo(3)
	r.reached()
}
