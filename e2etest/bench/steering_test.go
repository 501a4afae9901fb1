package bench

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// BenchmarkSteering measures how many new connections per second reach a Service with the policy Local and a pod on each of three
// nodes. The installations take turns, because the speed of the machine varies. Each result is relative to the installation without
// steering in the same round. That one has a second turn, which shows the noise.
func BenchmarkSteering(b *testing.B) {
	parts.InstallForTests(parts.SystemProgram{Name: "wrk", Package: "wrk"})
	plain := withPods(b, "herald-without-steering.yaml", v1beta1.DistributionEntryNode)
	entry := withPods(b, "herald.yaml", v1beta1.DistributionEntryNode)
	all := withPods(b, "herald.yaml", v1beta1.DistributionAllNodes)
	owner := plain.owner(b, heraldOnLink)
	turns := []struct {
		name string
		rate func() float64
	}{
		{"plain", func() float64 { return plain.connectionRate(b, 1) }},
		{"plain-again", func() float64 { return plain.connectionRate(b, 1) }},
		{"EntryNode", func() float64 { return entry.connectionRate(b, 1) }},
		{"AllNodes", func() float64 { return all.connectionRate(b, 3) }},
		{"static-rule", func() float64 {
			plain.nft(b, owner, plain.staticRule(owner))
			defer plain.nft(b, owner, "delete table netdev bound")
			return plain.connectionRate(b, 3)
		}},
	}
	for _, turn := range turns { // so that the kernels' tables of connections are full
		turn.rate()
	}
	rates := make([][]float64, len(turns))
	for round := range *rounds {
		for i := range turns {
			at := (round + i) % len(turns)
			rates[at] = append(rates[at], turns[at].rate())
		}
	}
	for i, turn := range turns {
		b.Run(turn.name, func(b *testing.B) {
			ratios := slices.Clone(rates[i])
			for round := range ratios {
				ratios[round] /= rates[0][round]
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(quartile(rates[i], 2), "connections/s")
			b.ReportMetric(quartile(ratios, 1), "lower-quartile-x")
			b.ReportMetric(quartile(ratios, 2), "median-x")
			b.ReportMetric(quartile(ratios, 3), "upper-quartile-x")
		})
	}
}

func quartile(values []float64, n int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*n/4]
}

const distributed = `apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: on-link}
spec: {addresses: [%s/32]}
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: on-link}
spec: {distribution: %s}
`

// withPods returns a cluster with a manifest of Herald, a pod on each node, and a Service for them.
func withPods(b *testing.B, manifest string, d v1beta1.Distribution) *cluster {
	b.Helper()
	c := upWith(b, lab.Options{Light: true}, manifest)
	check(b, c.Apply(b.Context(), slices.Concat(
		fmt.Appendf(nil, distributed, heraldOnLink, d),
		app.Deployment{Replicas: len(c.Nodes()), ReadinessFailures: 30}.Manifest(),
		app.Service{Type: "LoadBalancer", IPFamilyPolicy: "SingleStack", ExternalTrafficPolicy: "Local"}.Manifest(),
	)))
	wait.Within(b, patience, func(ctx context.Context) error { return install.DeploymentReady(ctx, c.kube, "default", "testapp") })
	c.owner(b, heraldOnLink)
	return c
}

// staticRule returns the bound for AllNodes: one rule with which the owner passes the same share of connections to the other nodes.
func (c *cluster) staticRule(owner string) string {
	var others []string
	for i, node := range c.Nodes() {
		if node != owner {
			others = append(others, fmt.Sprintf("%d : %s", i, c.Host(node).MAC))
		}
	}
	return fmt.Sprintf(`table netdev bound {
	chain ingress {
		type filter hook ingress device eth0 priority -500
		ip daddr %s ether daddr set jhash ip saddr . tcp sport mod %d map { %s } ether saddr set %s fwd to eth0
	}
}`, heraldOnLink, len(c.Nodes()), strings.Join(others, ", "), c.Host(owner).MAC)
}

func (c *cluster) nft(b *testing.B, node, script string) {
	b.Helper()
	if out, err := c.Command(b.Context(), node, "nft", script).CombinedOutput(); err != nil {
		b.Fatalf("nft on %s: %v: %s", node, err, out)
	}
}

var wrkRate = regexp.MustCompile(`Requests/sec:\s+([0-9.]+)`)

// connectionRate waits until pods on a number of nodes answer. Then it returns how many requests succeed per second, each on a
// connection of its own.
func (c *cluster) connectionRate(b *testing.B, nodes int) float64 {
	b.Helper()
	wait.Within(b, patience, func(ctx context.Context) error { return c.servedBy(ctx, nodes) })
	url := "http://" + heraldOnLink.String() + "/healthz"
	args := []string{"--threads=1", "--connections=32", "--duration=1s", "--header=Connection: close", url}
	out, err := c.Command(b.Context(), lab.Client, "wrk", args...).CombinedOutput()
	found := wrkRate.FindSubmatch(out)
	if err != nil || found == nil || strings.Contains(string(out), "Socket errors") {
		b.Fatalf("wrk: %v: %s", err, out)
	}
	rate, err := strconv.ParseFloat(string(found[1]), 64)
	check(b, err)
	return rate
}

// servedBy returns an error unless pods on a number of nodes answer new connections.
func (c *cluster) servedBy(ctx context.Context, nodes int) error {
	seen, echo := map[string]bool{}, netip.AddrPortFrom(heraldOnLink, app.EchoPort).String()
	for range 10 * nodes {
		answer, err := probe.Once(ctx, c.Dialer(lab.Client), "tcp", echo, probe.Hello)
		if err != nil {
			return err
		}
		seen[answer.Node] = true
	}
	if len(seen) != nodes {
		return fmt.Errorf("pods on %d nodes answer for %s, want %d", len(seen), heraldOnLink, nodes)
	}
	return nil
}
