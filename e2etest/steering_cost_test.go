package e2etest

import (
	"bufio"
	"context"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// This test compares steering with an address that one node serves: the throughput of downloads while the bandwidth of each
// node is limited, and the latency of connections that pass through a second node.
func TestSteeringThroughputAndLatency(t *testing.T) {
	belongsTo(t, longPart)
	if *steeringRounds == 0 {
		t.Skip("a measurement, which needs an idle machine: set the number of rounds with -steering-rounds")
	}
	needsKubeProxy(t)
	all := newSteeringSetup(t, v1beta1.DistributionAllNodes, local).lan[0]
	apply(t, append(dualStackPool("direct", 96), l2Advertisement("direct", preferNode("n1"))...))
	one := addresses(service(t, app.Service{Name: "direct", Selects: "testapp", ExternalTrafficPolicy: string(corev1.ServiceExternalTrafficPolicyLocal),
		Annotations: map[string]string{"heraldlb.io/address-pool": "direct"}}))[0]

	entry := owner(t, all)
	others := slices.DeleteFunc(slices.Clone(cluster.Nodes()), func(n string) bool { return n == entry })
	direct, detour := openEcho(t, hostPort(one, app.EchoPort), owner(t, one)), openEcho(t, hostPort(all, app.EchoPort), others...)
	var before, after []time.Duration
	var cpuBefore, cpuAfter time.Duration
	for range *steeringRounds { // alternately, because the load of the machine varies
		cpuBefore += direct(&before)
		cpuAfter += detour(&after)
	}
	n := time.Duration(len(before))
	t.Logf("%d round trips: %v directly, %v through another node (medians); CPU time of the whole machine for each: %v and %v", n,
		probe.Median(before), probe.Median(after), cpuBefore/n, cpuAfter/n)

	const limit = 4 << 20 // bytes per second that a node may send
	limitBandwidth(t, limit)
	alone := downloads(t, hostPort(one, 80))
	together := downloads(t, hostPort(all, 80))
	t.Logf("downloads while each node sends at most %d MB/s: %.2f MB/s from one node, %.2f MB/s from %d: %.2f times as much", limit>>20, alone/1e6, together/1e6, nodes, together/alone)
	if together < 2.7*alone {
		t.Errorf("the throughput of three nodes is %.2f times that of one, want at least 2.7", together/alone)
	}
}

// limitBandwidth limits how many bytes each node sends per second until the end of the test.
func limitBandwidth(t *testing.T, limit uint64) {
	t.Helper()
	for _, node := range cluster.Nodes() {
		var undo func() error
		err := cluster.InNet(node, func() (err error) {
			undo, err = lab.Narrow("eth0", limit, 100)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := cluster.InNet(node, undo); err != nil {
				t.Error(err)
			}
		})
	}
}

// downloads returns how many bytes per second the client receives over many connections.
func downloads(t *testing.T, address string) float64 {
	t.Helper()
	const connections, warmUp, duration = 60, 2 * time.Second, 8 * time.Second
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var received atomic.Int64
	var readers sync.WaitGroup
	for range connections {
		c, err := cluster.Dialer("client")(ctx, "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		context.AfterFunc(ctx, func() { c.Close() })
		if _, err := io.WriteString(c, "GET /download HTTP/1.0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		readers.Go(func() {
			for block := make([]byte, 64<<10); ; {
				n, err := c.Read(block)
				received.Add(int64(n))
				if err != nil {
					return
				}
			}
		})
	}
	time.Sleep(warmUp)
	start, before := time.Now(), received.Load()
	time.Sleep(duration)
	rate := float64(received.Load()-before) / time.Since(start).Seconds()
	stop()
	readers.Wait()
	return rate
}

// openEcho opens a connection that one of these nodes serves. The function that it returns sends many lines, waits for the
// echo of each, appends the round-trip times, and returns the CPU time that the machine used.
func openEcho(t *testing.T, address string, nodes ...string) func(took *[]time.Duration) (cpu time.Duration) {
	t.Helper()
	var conn net.Conn
	for found := false; !found; {
		var err error
		if conn, err = cluster.Dialer("client")(t.Context(), "tcp", address); err != nil {
			t.Fatal(err)
		}
		a, err := probe.Hello(conn)
		if err != nil {
			t.Fatal(err)
		}
		if found = slices.Contains(nodes, a.Node); !found {
			conn.Close()
		}
	}
	t.Cleanup(func() { conn.Close() })
	r := bufio.NewReader(conn)
	return func(took *[]time.Duration) time.Duration {
		t.Helper()
		before := cpuTime(t)
		for range 20000 {
			sent := time.Now()
			if _, err := io.WriteString(conn, "x\n"); err != nil {
				t.Fatal(err)
			}
			if _, err := r.ReadSlice('\n'); err != nil {
				t.Fatal(err)
			}
			*took = append(*took, time.Since(sent))
		}
		return cpuTime(t) - before
	}
}

// cpuTime returns the CPU time that all processors of the machine have used since its start: proc_stat(5).
func cpuTime(t *testing.T) (d time.Duration) {
	t.Helper()
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		t.Fatal(err)
	}
	const idle, iowait, steal = 3, 4, 7
	line, _, _ := strings.Cut(string(text), "\n")
	for i, field := range strings.Fields(line)[1:] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			t.Fatal(err)
		}
		if i < steal && i != idle && i != iowait {
			d += time.Duration(ticks) * time.Second / 100
		}
	}
	return d
}
