package nft

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/internal/steering"
)

// masqueraded gives packets of a node's pods the address of the node, as network plugins do.
func (c *cluster) masqueraded(node string) {
	c.Helper()
	c.nft(node, "table ip masquerading { chain post { type nat hook postrouting priority 100; ip saddr 10.244.0.0/16 masquerade; }; }")
}

// sends reports whether a packet of a protocol without ports reaches the client from a pod, and from which address.
func (c *cluster) sends(protocol int, node string, pod netip.Addr) (from netip.Addr, arrives bool) {
	c.Helper()
	var receiver int
	c.in(lab.Client, func() (err error) {
		receiver, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW, protocol)
		return err
	})
	defer unix.Close(receiver)
	c.in(node, func() error {
		sender, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW, protocol)
		if err != nil {
			return err
		}
		defer unix.Close(sender)
		if err := unix.Bind(sender, &unix.SockaddrInet4{Addr: pod.As4()}); err != nil {
			return err
		}
		err = unix.Sendto(sender, make([]byte, 16), 0, &unix.SockaddrInet4{Addr: c.hosts.Host(lab.Client).IPv4.As4()})
		if errors.Is(err, unix.EPERM) { // the node has dropped it
			return nil
		}
		return err
	})
	if err := unix.SetsockoptTimeval(receiver, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 300_000}); err != nil {
		c.Fatal(err)
	}
	header := make([]byte, 100)
	if n, _, err := unix.Recvfrom(receiver, header, 0); err != nil || n < 20 {
		return from, false
	}
	return netip.AddrFrom4([4]byte(header[12:16])), true
}

// No packet of a pod with the policy Required leaves with another address than that of its Service.
func TestRequiredHoldsWithoutSpeakerAndOtherNodes(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	c.owned("n1")
	c.masqueraded("n1")
	pod, to := podsOf("n1")[0], netip.AddrPortFrom(c.hosts.Host(lab.Client).IPv4, 9000)
	source := func() (from netip.Addr) {
		conn, err := c.open("tcp", "n1", pod, to)
		if err != nil {
			return from
		}
		seen, err := conn.source()
		if err != nil {
			return from
		}
		return seen.Addr()
	}
	speakerIsGone := func() { // until the rules have expired
		const lasting = time.Second
		c.drivers["n1"].Lasting = lasting
		c.in("n1", c.drivers["n1"].Renew)
		time.Sleep(lasting + 200*time.Millisecond)
		c.drivers["n1"].Lasting = wholeTest
	}
	apply := func(exit steering.Exit) {
		t.Helper()
		c.leaving(func(_ string, e *steering.Egress) { e.Pods[pod] = exit })
		table := c.table("n1")
		table.Links = nil // as in a cluster of one node
		c.in("n1", func() error { return c.drivers["n1"].Apply(table) })
	}
	before, err := c.open("tcp", "n1", pod, to)
	if err != nil {
		t.Fatal(err)
	}
	if from, err := before.source(); from.Addr() != c.hosts.Host("n1").IPv4 {
		t.Fatalf("before the pod is known, it connects as %v, want n1 (%v)", from, err)
	}
	apply(steering.Exit{Address: vips[0], Required: true})
	if from := source(); from != vips[0] {
		t.Errorf("the only node of a cluster: the pod connects as %v, want %v", from, vips[0])
	}
	before.patience = time.Second
	if from, err := before.source(); err == nil {
		t.Errorf("a connection from before the pod was known goes on, from %v", from)
	}
	for name, protocol := range map[string]int{"GRE": unix.IPPROTO_GRE, "ESP": unix.IPPROTO_ESP} {
		if from, arrives := c.sends(protocol, "n1", pod); arrives {
			t.Errorf("%s has no ports, and leaves as %v", name, from)
		}
	}
	held, err := c.open("tcp", "n1", pod, to)
	if err != nil {
		t.Fatal(err)
	}
	speakerIsGone()
	if from := source(); from.IsValid() {
		t.Errorf("the speaker is gone for good, and the pod connects as %v", from)
	}
	if from, err := held.source(); from.Addr() != vips[0] {
		t.Errorf("the speaker is gone for good, and a connection from before comes from %v (%v)", from, err)
	}
	apply(steering.Exit{Address: vips[0], Required: true, Closed: true})
	if from := source(); from.IsValid() {
		t.Errorf("the address cannot be used, and the pod connects as %v", from)
	}
	apply(steering.Exit{Address: vips[0]})
	if from := source(); from != vips[0] {
		t.Errorf("the policy is Preferred: the pod connects as %v, want %v", from, vips[0])
	}
	if from, arrives := c.sends(unix.IPPROTO_GRE, "n1", pod); !arrives || from != c.hosts.Host("n1").IPv4 {
		t.Errorf("the policy is Preferred: GRE comes from %v, want n1", from)
	}
	speakerIsGone()
	if from := source(); from != c.hosts.Host("n1").IPv4 {
		t.Errorf("the speaker is gone for good, and the policy is Preferred: the pod connects as %v, want n1", from)
	}
}
