package lab

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/e2etest/machine"
)

func TestRouterHashesOnlyWhatIsOnTheWire(t *testing.T) {
	if err := machine.Privileged(); err != nil {
		t.Skip(err)
	}
	if _, err := os.Stat("/proc/sys/net/ipv4/fib_multipath_hash_fields"); err != nil {
		t.Skip("needs Linux 5.14")
	}
	h, err := NewHosts(t.Context(), Options{Nodes: 2})
	must(t, err)
	defer h.Close()
	for host, command := range map[string]string{
		Router: "route add 203.0.113.1 nexthop via 192.0.2.11 nexthop via 192.0.2.12",
		"n1":   "address add 203.0.113.1 dev lo",
		"n2":   "address add 203.0.113.1 dev lo",
	} {
		_, err := runIn(t.Context(), []namespace.Handle{h.net.ns[host]}, command+"\n", "ip", "-batch", "-")
		must(t, err)
	}
	service := &net.TCPAddr{IP: net.IPv4(203, 0, 113, 1), Port: 80}
	var listener net.Listener
	must(t, h.InNet("n1", func() (err error) {
		listener, err = net.ListenTCP("tcp", service)
		return err
	}))
	defer listener.Close()

	// nextHop connects from a new socket, which has a random hash. n2 refuses the connection.
	nextHop := func(port int) string {
		err := h.InNet(Client, func() error {
			d := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, Timeout: 10 * time.Second}
			conn, err := d.Dial("tcp", service.String())
			if err != nil {
				return err
			}
			return errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close()) // frees the port at once
		})
		if errors.Is(err, syscall.ECONNREFUSED) {
			return "n2"
		}
		must(t, err)
		return "n1"
	}
	used := map[string]int{}
	for port := 10000; port < 10040; port++ {
		first, second := nextHop(port), nextHop(port)
		if first != second {
			t.Errorf("connections from port %d went to %s and to %s", port, first, second)
		}
		used[first]++
	}
	if len(used) != 2 {
		t.Errorf("connections by next hop: %v, want some for both", used)
	}
}
