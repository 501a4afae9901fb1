package bgp

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"

	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"heraldlb.io/herald/e2etest/wait"
)

// BenchmarkFirstAnnouncement announces all addresses to all routers at once. It measures this process, with the test's
// routers, which keep no routes.
func BenchmarkFirstAnnouncement(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(50)) // as in the speaker
	for _, routes := range []int{2_000, 10_000} {
		for _, routers := range []int{1, 10} {
			b.Run(fmt.Sprintf("addresses=%d/routers=%d", routes, routers), func(b *testing.B) { firstAnnouncement(b, routes, routers) })
		}
	}
}

func firstAnnouncement(b *testing.B, routes, routers int) {
	var theirs, peers []string
	for i := range routers {
		theirs = append(theirs, fmt.Sprintf("192.0.2.%d/24", 101+i))
		peers = append(peers, fmt.Sprintf("r%d {peerAddress: 192.0.2.%d, myASN: 64512, peerASN: 64513}", i, 101+i))
	}
	h := newHost(b, "up0", nodeAddresses, theirs)
	var received atomic.Int64
	for _, address := range theirs {
		router(h, strings.TrimSuffix(address, "/24"), func(c net.Conn) {
			open(c, 90)
			countRoutes(c, &received)
		})
	}
	var most, inUse float64
	for b.Loop() {
		received.Store(0)
		used := memory(b)
		s := another()
		s.Set(peersOf(b, peers...), toAll(hostRoutes(routes)...))
		wait.For(b, "all routers have all routes", func() bool { return received.Load() == int64(routers*routes) })
		once, after := used()
		most, inUse = max(most, once), max(inUse, after)
		s.Leave(b.Context(), Restart, 0)
	}
	b.ReportMetric(most, "MiB-peak")
	b.ReportMetric(inUse, "MiB-in-use")
}

// countRoutes counts the IPv4 host routes that arrive on a connection, without memory for them.
func countRoutes(c net.Conn, received *atomic.Int64) {
	b := make([]byte, wire.BGP_MAX_MESSAGE_LENGTH)
	for {
		if _, err := io.ReadFull(c, b[:wire.BGP_HEADER_LENGTH]); err != nil {
			return
		}
		body := b[wire.BGP_HEADER_LENGTH:binary.BigEndian.Uint16(b[16:])]
		if _, err := io.ReadFull(c, body); err != nil {
			return
		}
		if b[18] == wire.BGP_MSG_UPDATE {
			received.Add(int64(len(body)-4-int(binary.BigEndian.Uint16(body[2:]))) / 5)
		}
	}
}

// memory starts to measure the memory of this process, in MiB. used returns the most that was resident since then, and
// how much of the heap is in use now.
func memory(t testing.TB) (used func() (most, inUse float64)) {
	t.Helper()
	debug.FreeOSMemory()
	// This resets VmHWM, the peak of the resident memory, if the kernel supports it.
	_ = os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)
	return func() (most, inUse float64) {
		status, err := os.ReadFile("/proc/self/status")
		check(t, err)
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(line, &most)
		check(t, err)
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return most / 1024, float64(m.HeapAlloc) / (1 << 20)
	}
}

func logMemory(t *testing.T, used func() (most, inUse float64)) {
	most, inUse := used()
	t.Logf("memory: %.0f MiB resident at most; %.0f MiB of the heap in use now", most, inUse)
}
