package clients

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// client is a connection that always has more to read.
type client struct {
	net.Conn
	host   byte
	closed bool
}

func (c *client) Read(b []byte) (int, error)  { return len(b), nil }
func (c *client) Write(b []byte) (int, error) { return len(b), nil }

func (c *client) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, c.host}), 40000))
}

func (c *client) Close() error {
	c.closed = true
	return nil
}

func TestBudgetDisplacesWhoUsesMost(t *testing.T) {
	type connection struct {
		host  byte
		sends int
		then  string // "answered" or "closed"
	}
	for _, c := range []struct {
		name        string
		connections []connection
		want        string // x for each that is closed
	}{
		{"within the limits, all stay", []connection{{1, 40, ""}, {1, 30, ""}, {2, 30, ""}}, "..."},
		{"one host displaces only itself", []connection{{1, 0, ""}, {2, 0, ""}, {2, 0, ""}, {2, 0, ""}, {2, 0, ""}}, ".xx.."},
		{"a newcomer gets a place", []connection{{2, 0, ""}, {2, 0, ""}, {2, 0, ""}, {1, 0, ""}}, "x..."},
		{"many hosts displace the oldest", []connection{{1, 0, ""}, {2, 0, ""}, {3, 0, ""}, {4, 0, ""}}, "x..."},
		{"one message is too long", []connection{{1, 10, ""}, {2, 101, ""}}, ".x"},
		{"the bytes of a host add up", []connection{{2, 30, ""}, {2, 35, ""}, {1, 50, ""}}, ".x."},
		{"an answer returns the bytes", []connection{{1, 90, "answered"}, {2, 90, ""}}, ".."},
		{"an end returns place and bytes", []connection{{1, 0, ""}, {2, 90, "closed"}, {3, 90, ""}, {4, 0, ""}}, ".x.."},
	} {
		budget := &Budget{Places: 3, Bytes: 100}
		var clients []*client
		var all []net.Conn
		for _, one := range c.connections {
			from := &client{host: one.host}
			conn := budget.Admit(from)
			clients, all = append(clients, from), append(all, conn)
			_, _ = conn.Read(make([]byte, one.sends))
			switch one.then {
			case "answered":
				_, _ = conn.Write(nil)
			case "closed":
				conn.Close()
			}
		}
		var got strings.Builder
		for _, from := range clients {
			got.WriteString(map[bool]string{false: ".", true: "x"}[from.closed])
		}
		if got.String() != c.want {
			t.Errorf("%s: the connections are %s, want %s", c.name, &got, c.want)
		}
		for _, conn := range slices.Backward(all) {
			conn.Close()
			_, _ = conn.Read(make([]byte, 1)) // one that was under way
		}
		if len(budget.shares) > 0 || budget.held != 0 {
			t.Errorf("%s: in the end, %d shares hold %d bytes", c.name, len(budget.shares), budget.held)
		}
	}
}
