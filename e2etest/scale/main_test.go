// Package scale measures what events cost among many Services and many nodes: make bench-scale.
//
// One node runs the real speaker and steering container, beside the real controller. This process plays everything else:
//
//	real node (network namespace)         this process
//	  speaker ---------- loopback -------- the API server, in memory
//	  steering container
//	  eth0 ------------- veth ------------ eth0: the other nodes' gossip members and kernels, a client, and BIRD
//
// It contains only benchmarks. Each runs once, with -benchtime 1x.
package scale

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/gossip"
)

var (
	sizes    = flag.String("sizes", "1000x100,10000x100", "Services x nodes of each cluster, separated by commas")
	repeats  = flag.Int("repeats", 6, "how many pods move, and how many Services are created: 2 to 20")
	rounds   = flag.Int("rounds", 9, "how often a node dies in an idle cluster, and while pods move")
	binaries = flag.String("programs", "../../bin", "`directory` with the programs speaker and controller")
	keep     = flag.String("keep", "", "`directory` for the programs' logs")
	profiles = flag.Bool("perf", false, "also write a profile of each kind of event to -keep, with perf")
	patience = flag.Duration("patience", 4*time.Minute, "how long to wait for each effect")
)

func TestMain(m *testing.M) {
	nettest.Main(m, func() {
		parts.InstallForTests(parts.NFT)
		parts.FetchRouters(os.Stderr)
	})
}

// setting describes a cluster.
type setting struct {
	protocol        v1beta1.AnnouncementProtocol
	distribution    v1beta1.Distribution
	services, nodes int
	greedy          int // how many of the Services are in greedyNamespace
	detection       gossip.Detection
}

func (s setting) String() string {
	return fmt.Sprintf("%s-%s-%dx%d", s.protocolName(), s.distribution, s.services, s.nodes)
}

func (s setting) protocolName() string {
	if s.hasBGP() {
		return "BGP"
	}
	return "ARP"
}

func (s setting) hasBGP() bool   { return s.protocol == v1beta1.ProtocolBGP }
func (s setting) allNodes() bool { return s.distribution == v1beta1.DistributionAllNodes }

var distributions = []v1beta1.Distribution{v1beta1.DistributionEntryNode, v1beta1.DistributionAllNodes}

// withGreedyTenant has six times the buckets that fit the steering container.
var withGreedyTenant = setting{
	protocol: v1beta1.ProtocolBGP, distribution: v1beta1.DistributionAllNodes,
	services: 4000, greedy: 2500, nodes: 100, detection: gossip.DetectWAN,
}

// settings returns each protocol with each distribution, in each of -sizes.
func settings(b *testing.B) (all []setting) {
	for _, protocol := range []v1beta1.AnnouncementProtocol{v1beta1.ProtocolL2, v1beta1.ProtocolBGP} {
		for _, distribution := range distributions {
			for size := range strings.SplitSeq(*sizes, ",") {
				s := setting{protocol: protocol, distribution: distribution, detection: gossip.DetectDefault}
				_, err := fmt.Sscanf(size, "%dx%d", &s.services, &s.nodes)
				if err != nil || s.services < 100 || s.services > 16_000 || s.nodes < 10 || s.nodes > 200 {
					b.Fatalf("-sizes has %q: want 100 to 16000 Services and 10 to 200 nodes, such as 1000x10", size)
				}
				if s.nodes > 20 { // so many members in one process would wait for each other, and report false deaths
					s.detection = gossip.DetectWAN
				}
				all = append(all, s)
			}
		}
	}
	return all
}

// BenchmarkScale prints its results as Markdown. It fails if they exceed a limit.
func BenchmarkScale(b *testing.B) {
	nettest.NeedNamespaces(b)
	// Members that wait for a core seem dead. This gives the benchmark's own session priority, as .ci/test does.
	_ = os.WriteFile("/proc/self/autogroup", []byte("-10"), 0)
	// With more threads than cores, the kernel runs a played member that wakes up before the busy API server.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(max(8, runtime.NumCPU())))
	defer debug.SetGCPercent(debug.SetGCPercent(300))
	var costs []result
	for _, s := range settings(b) {
		b.Run(s.String(), func(b *testing.B) { costs = append(costs, newCluster(b, s).measureEvents()) })
	}
	b.Run("greedy", func(b *testing.B) {
		c := newCluster(b, withGreedyTenant)
		costs = append(costs, c.measureEvents()) // these check that the Services of the other namespace are distributed
		c.await("the speaker names the namespace", c.namesGreedyNamespace)
	})
	var failovers []failover
	for _, distribution := range distributions {
		s := setting{protocol: v1beta1.ProtocolL2, distribution: distribution, services: 2000, nodes: 10, detection: gossip.DetectFast}
		b.Run("failover-"+string(distribution), func(b *testing.B) {
			failovers = append(failovers, newCluster(b, s).measureFailover())
		})
	}
	printCosts(os.Stdout, costs)
	printFailovers(os.Stdout, failovers)
	for _, excess := range excesses(costs, failovers) {
		fmt.Println("Too much:", excess) // go test would cut a long log
		b.Fail()
	}
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
