package protocols

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// leastRatio is the share of the queries per second without steering that a cluster with steering must answer.
const leastRatio = 0.95

// BenchmarkDNS compares a cluster with steering to one without. Both have a DNS server on n2, whose address moves between n1 and n3.
// It fails if steering costs more than leastRatio allows, or if the cluster with steering loses a query.
func BenchmarkDNS(b *testing.B) {
	dir := workDir(b)
	plain, steering := withDNS(b, dir, withoutSteering), withDNS(b, dir, withSteering)
	b.ReportMetric(0, "ns/op") // the time of all rounds means nothing
	compareRates(b, plain, steering)
	for _, event := range []struct {
		name   string
		happen func(*cluster)
	}{
		{"ten moves", moveBackAndForth},
		{"an earlier owner dies", killEarlierOwner},
	} {
		sent, lost := plain.queriesDuring(event.happen)
		b.Logf("%s: %d of %d queries are lost without steering", event.name, lost, sent)
		sent, lost = steering.queriesDuring(event.happen)
		b.Logf("%s: %d of %d queries are lost with steering", event.name, lost, sent)
		if lost > 0 {
			b.Fail()
		}
	}
}

func withDNS(b *testing.B, workDir, manifest string) *cluster {
	c := startCluster(b, setup{byARP, v1beta1.DistributionEntryNode, []traffic{dns}, workDir}, nil)
	c.install(c.manifest(manifest))
	c.createServers()
	c.addPods("n2")
	c.announce("n1")
	time.Sleep(settleTime)
	return c
}

// compareRates lets the clusters take short turns, because the speed of the machine varies. Each rate is relative to that without
// steering in the same round. That cluster has a second turn, which shows the noise.
func compareRates(b *testing.B, plain, steering *cluster) {
	const roundsPerMove = 100 // so that there is always an earlier owner that a search could ask
	turns := []*cluster{plain, plain, steering}
	var rates, noise, ratios []float64
	for round := range *rounds {
		if round%roundsPerMove == 0 {
			owner := []string{"n3", "n1"}[round/roundsPerMove%2]
			plain.moveAndForgetFlows(owner)
			steering.moveAndForgetFlows(owner)
		}
		rate := make([]float64, len(turns))
		for _, i := range rand.Perm(len(turns)) {
			var err error
			if rate[i], err = turns[i].queryRate(round%roundsPerMove*2 + i%2); err != nil {
				b.Fatalf("round %d, %s steering: %v", round, []string{"without", "without", "with"}[i], err)
			}
		}
		rates, noise, ratios = append(rates, rate[0]), append(noise, rate[1]/rate[0]), append(ratios, rate[2]/rate[0])
	}
	ratio := quartile(ratios, 2)
	b.ReportMetric(quartile(rates, 2), "plain-queries/s")
	b.ReportMetric(quartile(noise, 2), "plain-again-x")
	b.ReportMetric(ratio, "steering-x")
	b.Logf("quartiles of the ratio: %.2f to %.2f with steering, %.2f to %.2f without",
		quartile(ratios, 1), quartile(ratios, 3), quartile(noise, 1), quartile(noise, 3))
	if ratio < leastRatio {
		b.Errorf("with steering, DNS answers %.3f times as many queries per second, want at least %v", ratio, leastRatio)
	}
}

// moveAndForgetFlows moves the address to a node that knows no flows, so that the clients can use their ports again.
func (c *cluster) moveAndForgetFlows(to string) {
	check(c, c.Lab.FlushConntrack(to))
	c.move(to)
}

func quartile(values []float64, n int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*n/4]
}

// queriesDuring returns how many queries are sent and lost during an event.
func (c *cluster) queriesDuring(happen func(*cluster)) (sent, lost int64) {
	r := c.startResolvers()
	defer r.stop() // also if the event fails
	happen(c)
	r.stop()
	return r.sent.Load(), r.lost.Load()
}

func moveBackAndForth(c *cluster) {
	for range 5 {
		for _, node := range []string{"n3", "n1"} {
			time.Sleep(time.Second)
			c.move(node)
		}
	}
	time.Sleep(time.Second)
}

// killEarlierOwner switches off a node without pods, soon after the address has left it.
func killEarlierOwner(c *cluster) {
	time.Sleep(settleTime) // so that n1 knows the flows of the clients that keep their ports
	c.move("n3")
	time.Sleep(time.Second)
	check(c, c.Lab.Kill(c.Context(), "n1"))
	time.Sleep(*watch)
}
