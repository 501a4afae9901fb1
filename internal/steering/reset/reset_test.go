package reset

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

func TestMain(m *testing.M) { nettest.Main(m, func() { parts.InstallForTests(parts.NFT) }) }

// The node forwards port 80 of its own addresses to another host, which stands for a pod.
const node, pod = "n1", "n2"

// scene has clients behind a router. The router and the node drop what does not fit a connection.
type scene struct {
	*testing.T
	hosts          *lab.Hosts
	services, pods []netip.Addr
	open           atomic.Int32 // the pod's connections
}

func newScene(t *testing.T) *scene {
	nettest.NeedNamespaces(t)
	hosts, err := lab.NewHosts(t.Context(), lab.Options{Nodes: 2, Gateway: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(hosts.Close)
	n, p := hosts.Host(node), hosts.Host(pod)
	s := &scene{T: t, hosts: hosts, services: []netip.Addr{n.IPv4, n.IPv6}, pods: []netip.Addr{p.IPv4, p.IPv6}}
	s.in(pod, func() error {
		l, err := (&net.ListenConfig{KeepAlive: -1}).Listen(t.Context(), "tcp", ":8080")
		if err == nil {
			nettest.Serve(t, l, s.echo)
		}
		return err
	})
	s.run(node, "sh", "-ec", "echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding")
	router, remote := hosts.Host(lab.Router), hosts.Host(lab.Remote)
	s.run(node, "ip", "route", "add", remote.IPv4.String(), "via", router.IPv4.String())
	s.run(node, "ip", "route", "add", remote.IPv6.String(), "via", router.IPv6.String())
	s.run(node, "nft", fmt.Sprintf(`table inet proxy {
		chain services { tcp dport 80 dnat ip to %s:8080; tcp dport 80 dnat ip6 to [%s]:8080; }
		chain prerouting { type nat hook prerouting priority -100; jump services; }
		chain output { type nat hook output priority -100; jump services; }
		chain postrouting { type nat hook postrouting priority 100; tcp dport 8080 masquerade; }
	}`, p.IPv4, p.IPv6))
	s.drop(node, "ct state invalid")
	s.drop(lab.Router, "ct state invalid")
	return s
}

func (s *scene) echo(conn net.Conn) {
	s.open.Add(1)
	defer s.open.Add(-1)
	io.Copy(struct{ io.Writer }{conn}, struct{ io.Reader }{conn}) // without splice, which needs a pipe for each connection
}

func (s *scene) in(host string, f func() error) {
	s.Helper()
	if err := s.hosts.InNet(host, f); err != nil {
		s.Fatal(err)
	}
}

func (s *scene) run(host, name string, args ...string) {
	s.Helper()
	s.in(host, func() error {
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", name, err, out)
		}
		return nil
	})
}

// drop makes a host drop the TCP packets that it sends or forwards, if they match.
func (s *scene) drop(host, match string) {
	s.Helper()
	s.run(host, "nft", `table inet wall {
		set seen { type inet_service; flags dynamic; }
		chain out { type filter hook postrouting priority 0; meta l4proto tcp `+match+` drop; }
	}`)
}

// connect opens connections of both IP versions, which then send nothing.
func (s *scene) connect(from string, n int) (conns []net.Conn) {
	s.Helper()
	s.in(from, func() error {
		for i := range n {
			dialer := net.Dialer{Timeout: patience, KeepAlive: -1}
			conn, err := dialer.Dial("tcp", netip.AddrPortFrom(s.services[i%2], 80).String())
			if err != nil {
				return err
			}
			s.Cleanup(func() { conn.Close() })
			conns = append(conns, conn)
		}
		return nil
	})
	s.areAlive(conns)
	return conns
}

const patience = 10 * time.Second

func (s *scene) areAlive(conns []net.Conn) {
	s.Helper()
	for _, conn := range conns {
		conn.SetDeadline(time.Now().Add(patience))
		conn.Write([]byte{1})
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			s.Fatalf("a connection has broken: %v", err)
		}
	}
}

func (s *scene) areReset(conns []net.Conn) {
	s.Helper()
	for _, conn := range conns {
		conn.SetDeadline(time.Now().Add(patience))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			s.Fatalf("a client that waits gets %v, want a reset", err)
		}
	}
}

func (s *scene) table(pods steering.Pods) steering.Table {
	t := steering.Table{Addresses: map[netip.Addr]string{}, Kept: map[netip.Addr]steering.Pods{}}
	t.Links = []steering.Link{{Interface: "eth0"}}
	for _, addr := range s.services {
		t.Addresses[addr], t.Kept[addr] = steering.EntryNode, pods
	}
	return t
}

func (s *scene) shutDown(t steering.Table, want steering.Resets) {
	s.Helper()
	s.in(node, func() error {
		got, err := BeforeShutdown(t)
		if got != want {
			s.Errorf("the resets are %+v, want %+v", got, want)
		}
		return err
	})
}

func TestSilentClientsAreResetBeforeAShutdown(t *testing.T) {
	for name, dropped := range map[string]string{
		"behind a firewall that uses Linux": "ct state invalid",
		"behind one that drops the SYN":     "tcp flags syn",
		"the first reset is lost":           "tcp flags rst tcp dport != @seen add @seen { tcp dport }",
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			conns := append(s.connect(lab.Remote, batchSize), s.connect(lab.Client, 10)...)
			s.drop(lab.Router, dropped)
			s.shutDown(s.table(steering.Pods{Listed: s.pods}), steering.Resets{Sent: len(conns)})
			s.areReset(conns)
			wait.For(t, "the pod has no connection left", func() bool { return s.open.Load() == 0 })
		})
	}
}

func TestShutdownLeavesTheNodesOwnPodsAlone(t *testing.T) {
	s := newScene(t)
	conns := s.connect(node, 2)
	s.shutDown(s.table(steering.Pods{}), steering.Resets{})
	conns = append(conns, s.connect(lab.Remote, 2)...)
	s.shutDown(s.table(steering.Pods{OnNode: s.pods}), steering.Resets{})
	stillServed := s.table(steering.Pods{})
	clear(stillServed.Kept)
	s.shutDown(stillServed, steering.Resets{})
	s.areAlive(conns)
}

// The node's entries are outdated, and its rules pass the packets on to the node that has newer connections from the same ports.
func TestConnectionsOfOtherNodesAreLeftAlone(t *testing.T) {
	s := newScene(t)
	conns := s.connect(lab.Remote, 10)
	s.drop(pod, "")
	s.run(node, "nft", `table netdev search { chain in { type filter hook ingress device eth0 priority 0
		tcp dport 80 ether daddr set 02:00:00:00:77:77 dup to eth0 drop; }; }`)
	s.shutDown(s.table(steering.Pods{}), steering.Resets{Unanswered: len(conns)})
}

func TestConnectionsEndOnlyWhenTheirPodIsGone(t *testing.T) {
	s := newScene(t)
	conns := s.connect(lab.Remote, 10)
	for _, step := range []struct {
		story, dropped string // by the pod, from then on
		listed         []netip.Addr
		left           int
		again          bool
	}{
		{"it has left the Service, and finishes its requests", "ct state untracked", nil, 10, true},
		{"a policy admits only its own port", "tcp sport != 8080", nil, 10, true},
		{"a policy admits no new connection from the node", "tcp flags syn", nil, 10, true},
		{"it is listed, and its network pauses", "", s.pods, 10, false},
		{"it is gone", "", nil, 0, false},
	} {
		s.drop(pod, step.dropped)
		table := s.table(steering.Pods{Listed: step.listed})
		s.in(node, func() error {
			done, again, err := Orphans(table)
			left, notCounted := conntrack.Count(table, network.AddressFilter{})
			if left != step.left || done.Sent != len(conns)-left || again != step.again {
				t.Errorf("%s: %d connections are left, the resets are %+v, and more may follow: %t", step.story, left, done, again)
			}
			return errors.Join(err, notCounted)
		})
	}
	s.areReset(conns)
}

func TestConnectionsOfTheNodesOwnClientsAreNoOrphans(t *testing.T) {
	s := newScene(t)
	conns := s.connect(node, 2)
	s.drop(pod, "")
	s.in(node, func() error {
		_, _, err := Orphans(s.table(steering.Pods{}))
		return err
	})
	s.run(pod, "nft", "delete table inet wall")
	s.areAlive(conns)
}

func TestUserCanResetAllKeptConnections(t *testing.T) {
	s := newScene(t)
	own, conns := s.connect(node, 2), s.connect(lab.Remote, 10)
	table := s.table(steering.Pods{Listed: s.pods, OnNode: s.pods})
	s.in(node, func() error {
		before, errBefore := Left(table)
		_, err := All(table)
		after, errAfter := Left(table)
		if before != len(conns) || after != 0 {
			t.Errorf("%d connections are left of %d", after, before)
		}
		return errors.Join(errBefore, err, errAfter)
	})
	s.areReset(conns)
	s.areAlive(own)
}
