package nft

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

// podsOf returns the addresses of a node's pod. For this test, they are addresses of the node's loopback interface.
func podsOf(node string) []netip.Addr {
	return []netip.Addr{netip.MustParseAddr("10.244." + node[1:] + ".2"), netip.MustParseAddr("fd00:10:244:" + node[1:] + "::2")}
}

// leaving makes the pods of all nodes leave with the external addresses.
func (c *cluster) leaving(change func(node string, e *steering.Egress)) {
	c.Helper()
	for _, n := range c.nodes {
		c.egress[n] = steering.Egress{Pods: map[netip.Addr]steering.Exit{}, Servers: map[netip.AddrPort]uint16{}, Addresses: map[netip.Addr][]netip.Prefix{vips[0]: nil, vips[1]: nil}}
		e := c.egress[n]
		for _, host := range c.nodes {
			e.Hosts = append(e.Hosts, c.hosts.Host(host).IPv4, c.hosts.Host(host).IPv6)
		}
		for i, pod := range podsOf(n) {
			e.Pods[pod] = steering.Exit{Address: vips[i]}
		}
		if change != nil {
			change(n, &e)
		}
		c.egress[n] = e
	}
}

// addPods adds the pods' addresses to the nodes.
func (c *cluster) addPods() {
	for _, n := range c.nodes {
		c.in(n, func() error {
			lo, err := netlink.LinkByName("lo")
			if err != nil {
				return err
			}
			for _, pod := range podsOf(n) {
				if err := netlink.AddrAdd(lo, nettest.Address(c, netip.PrefixFrom(pod, pod.BitLen()).String())); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// seen answers each line on a host's TCP port and each packet on its UDP port with the address of its sender.
func (c *cluster) seen(host string, port int) {
	c.Helper()
	c.in(host, func() error {
		l, err := net.Listen("tcp", fmt.Sprint(":", port))
		if err != nil {
			return err
		}
		nettest.Serve(c.TB, l, func(conn net.Conn) {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, conn.RemoteAddr().(*net.TCPAddr).AddrPort())
			}
		})
		u, err := net.ListenPacket("udp", fmt.Sprint(":", port))
		if err != nil {
			return err
		}
		c.Cleanup(func() { u.Close() })
		go func() {
			for b := make([]byte, 100); ; {
				_, from, err := u.ReadFrom(b)
				if err != nil {
					return
				}
				u.WriteTo([]byte(from.String()+"\n"), from)
			}
		}()
		return nil
	})
}

// open opens a connection from a pod.
func (c *cluster) open(network, node string, pod netip.Addr, to netip.AddrPort) (out *leaver, err error) {
	out = &leaver{node: node, pod: pod}
	ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
	defer cancel()
	c.in(node, func() error {
		var local net.Addr = &net.TCPAddr{IP: pod.AsSlice()}
		if network == "udp" {
			local = &net.UDPAddr{IP: pod.AsSlice()}
		}
		out.Conn, err = (&net.Dialer{LocalAddr: local}).DialContext(ctx, network, to.String())
		return nil
	})
	if err == nil {
		c.Cleanup(func() { out.Close() })
		out.answers = bufio.NewReader(out)
	}
	return out, err
}

// leaver is a connection of a pod to the outside.
type leaver struct {
	net.Conn
	answers *bufio.Reader
	node    string
	pod     netip.Addr
	seen    netip.AddrPort // its source at the server

	patience time.Duration // how long it waits for an answer; 0 for 3 s
}

// source returns the source of the connection as the server sees it.
func (l *leaver) source() (netip.AddrPort, error) {
	l.SetDeadline(time.Now().Add(cmp.Or(l.patience, 3*time.Second)))
	if _, err := fmt.Fprintln(l, "?"); err != nil {
		return netip.AddrPort{}, err
	}
	line, err := l.answers.ReadString('\n')
	if err != nil {
		return netip.AddrPort{}, err
	}
	source, err := netip.ParseAddrPort(strings.TrimSpace(line))
	return netip.AddrPortFrom(source.Addr().Unmap(), source.Port()), err
}

func TestPodsLeaveWithTheAddressOfTheirService(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	c.owned("n1")
	c.leaving(nil)
	c.steers()
	client := c.hosts.Host(lab.Client)
	var conns []*leaver
	for _, n := range c.nodes {
		for i, to := range []netip.Addr{client.IPv4, client.IPv6} {
			for _, network := range slices.Repeat([]string{"tcp", "udp"}, 10) {
				conn, err := c.open(network, n, podsOf(n)[i], netip.AddrPortFrom(to, 9000))
				if err != nil {
					t.Fatalf("%s from %s: %v", network, n, err)
				}
				conns = append(conns, conn)
			}
		}
	}
	used := map[netip.AddrPort]bool{}
	alive := func(when string, want int) {
		t.Helper()
		broken, seen := error(nil), map[netip.Addr]bool{}
		for _, conn := range conns {
			source, err := conn.source()
			if err != nil {
				broken = errors.Join(broken, fmt.Errorf("%s from %s: %w", conn.LocalAddr().Network(), conn.node, err))
				continue
			}
			if conn.seen.IsValid() && source != conn.seen {
				t.Errorf("%s, the source of a connection of %s is %v, it was %v", when, conn.node, source, conn.seen)
			}
			conn.seen = source
			seen[source.Addr()] = true
			used[source] = true
		}
		if broken != nil || len(seen) != len(vips) || !seen[vips[0]] || !seen[vips[1]] {
			t.Fatalf("%s, the server sees %v, want %v; broken: %v", when, slices.Collect(maps.Keys(seen)), vips, broken)
		}
		if len(used) > want {
			t.Errorf("%s, the server has seen %d sources for %d connections", when, len(used), want)
		}
	}
	alive("at first", len(conns))
	c.owned("n2")
	alive("the address has moved to n2", len(conns))
	c.owned("n3")
	c.steers("n1", "n2", "n3")
	alive("the address has moved to n3, and all nodes serve", len(conns))
	for _, n := range c.nodes {
		c.drivers[n] = &Driver{Lasting: wholeTest}
	}
	c.steers("n1", "n2", "n3")
	alive("the steering containers were replaced", len(conns))
}

func TestDestinationsAndPoliciesOfPods(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	c.seen("n2", 9000)
	c.owned("n1")
	client, pod := netip.AddrPortFrom(c.hosts.Host(lab.Client).IPv4, 9000), podsOf("n1")[0]
	c.in(lab.Client, func() error {
		return exec.Command("ip", "route", "replace", "10.244.1.0/24", "via", c.hosts.Host("n1").IPv4.String()).Run()
	})
	c.in("n2", func() error {
		return exec.Command("ip", "route", "replace", "10.244.1.0/24", "via", c.hosts.Host("n1").IPv4.String()).Run()
	})
	neighbor := netip.MustParseAddrPort("169.254.7.7:9000")
	c.in(lab.Client, func() error { return exec.Command("ip", "address", "add", "169.254.7.7/16", "dev", "eth0").Run() })
	c.in("n1", func() error { return exec.Command("ip", "route", "add", "169.254.0.0/16", "dev", "eth0").Run() })
	udp, err := c.open("udp", "n1", pod, client)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		story  string
		change func(node string, e *steering.Egress)
		to     netip.AddrPort
		want   netip.Addr // the zero Addr if there is no connection
	}{
		{"a destination outside", nil, client, vips[0]},
		{"an excepted destination", func(_ string, e *steering.Egress) {
			e.Addresses[vips[0]] = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.PrefixFrom(client.Addr(), 32)}
		}, client, pod},
		{"a link-local destination", nil, neighbor, pod},
		{"another node", nil, netip.AddrPortFrom(c.hosts.Host("n2").IPv4, 9000), pod},
		{"the pod may only use an address that does not work", func(_ string, e *steering.Egress) {
			e.Pods[pod] = steering.Exit{Address: vips[0], Closed: true, Required: true}
		}, client, netip.Addr{}},
		{"it may still connect to another node", func(_ string, e *steering.Egress) { e.Pods[pod] = steering.Exit{Closed: true, Required: true} },
			netip.AddrPortFrom(c.hosts.Host("n2").IPv4, 9000), pod},
		{"the pod no longer uses the address", func(_ string, e *steering.Egress) { *e = steering.Egress{} }, client, pod},
	} {
		c.leaving(step.change)
		c.steers()
		conn, err := c.open("tcp", "n1", pod, step.to)
		var source netip.AddrPort
		if err == nil {
			source, err = conn.source()
		}
		if source.Addr() != step.want || (err == nil) != step.want.IsValid() {
			t.Errorf("%s: the source is %v, want %v (%v)", step.story, source, step.want, err)
		}
		if step.to == client {
			if source, err := udp.source(); source.Addr() != step.want || (err == nil) != step.want.IsValid() {
				t.Errorf("%s: the source of an older UDP socket is %v, want %v (%v)", step.story, source, step.want, err)
			}
		}
	}
	c.in("n1", func() error {
		rules, err := exec.Command("nft", "--terse", "list", "ruleset").CombinedOutput()
		for _, left := range []string{"snat", "postrouting", "ports"} {
			if strings.Contains(string(rules), left) {
				t.Errorf("no pod uses the address any more, and the kernel still has %q in its rules", left)
			}
		}
		return err
	})
}

// A telephone exchange calls a telephone, which answers to the port of the call, at once and after the kernel has forgotten the call.
func TestServerCallsFromThePortOfItsService(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.owned("n1")
	var exchange [2]net.PacketConn
	for i, pod := range podsOf("n1") {
		c.in("n1", func() (err error) {
			exchange[i], err = net.ListenPacket("udp", netip.AddrPortFrom(pod, 15060).String())
			return err
		})
		defer exchange[i].Close()
		c.nft("n1", fmt.Sprintf("table inet service { chain prerouting%d { type nat hook prerouting priority -100; %s daddr %v udp dport 5060 dnat to %v; }; }",
			i, []string{"ip", "ip6"}[i], vips[i], netip.AddrPortFrom(pod, 15060)))
	}
	c.leaving(func(node string, e *steering.Egress) {
		e.Ports = map[netip.Addr][]uint16{vips[0]: {5060}, vips[1]: {5060}}
		if node == "n1" {
			for _, pod := range podsOf("n1") {
				e.Servers[netip.AddrPortFrom(pod, 15060)] = 5060
			}
		}
	})
	c.steers()
	for i, to := range []netip.Addr{c.hosts.Host(lab.Client).IPv4, c.hosts.Host(lab.Client).IPv6} {
		var telephone net.PacketConn
		c.in(lab.Client, func() (err error) {
			telephone, err = net.ListenPacket("udp", netip.AddrPortFrom(to, 5555).String())
			return err
		})
		defer telephone.Close()
		send := func(from, at net.PacketConn, to net.Addr) net.Addr {
			t.Helper()
			if _, err := from.WriteTo([]byte("?"), to); err != nil {
				t.Fatal(err)
			}
			at.SetReadDeadline(time.Now().Add(3 * time.Second))
			_, source, err := at.ReadFrom(make([]byte, 10))
			if err != nil {
				t.Fatalf("%v hears nothing: %v", at.LocalAddr(), err)
			}
			return source
		}
		caller := send(exchange[i], telephone, telephone.LocalAddr())
		if want := netip.AddrPortFrom(vips[i], 5060); caller.String() != want.String() {
			t.Errorf("the call comes from %v, want %v", caller, want)
		}
		table := c.table("n1")
		table.Egress.Open = network.PortRanges{}
		c.in("n1", func() error {
			use, err := conntrack.PortUse(table)
			if use.Elsewhere.Len() > 0 {
				t.Error("the call makes n1 keep a range of source ports, whichever node has it")
			}
			return err
		})
		send(telephone, exchange[i], caller)
		c.forgetConnections("n1")
		send(telephone, exchange[i], caller)
	}
}

// Two connections to one server cannot have the same source port. When the ports of a node are used up, new connections fail, and PortUse has
// shown it before.
func TestUseOfSourcePorts(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	c.owned("n2")
	for i := range 60 { // so that each has few ports
		c.others = append(c.others, fmt.Sprint("other", i))
	}
	c.in("n1", func() error { // UDP has no connections that end: the kernel must not forget them during the test
		return os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", []byte("600"), 0o644)
	})
	c.leaving(nil)
	c.steers()
	to := netip.AddrPortFrom(c.hosts.Host(lab.Client).IPv4, 9000)
	table := c.table("n1")
	use := func() (u steering.PortUse) {
		c.in("n1", func() (err error) { u, err = conntrack.PortUse(table); return err })
		return u
	}
	all := use().Ports
	if all < 500 || all > 2000 {
		t.Fatalf("n1 has %d ports among 63 nodes", all)
	}
	sources := map[netip.AddrPort]bool{}
	open := func(n int) (failed int) {
		for range n {
			conn, err := c.open("udp", "n1", podsOf("n1")[0], to)
			if err != nil {
				t.Fatal(err)
			}
			conn.patience = 200 * time.Millisecond
			if source, err := conn.source(); err != nil {
				failed++
			} else if sources[source] {
				t.Fatalf("two connections have the source %v", source)
			} else {
				sources[source] = true
			}
		}
		return failed
	}
	if failed := open(all * 6 / 10); failed > all/100 {
		t.Errorf("%d connections failed while most ports were free", failed)
	}
	if u := use(); u.Used < all/2 || u.Destination != to.String() {
		t.Errorf("%d of %d ports are in use, but PortUse returns %+v", len(sources), all, u)
	}
	if failed := open(all); failed == 0 || len(sources) > all {
		t.Errorf("n1 has %d ports and %d connections, and none failed", all, len(sources))
	}
}
