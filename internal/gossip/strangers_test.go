package gossip

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/virtual"
)

// unfinished opens a connection from an address, and sends so many bytes of the longest message that memberlist reads. It
// needs no key for that. It returns nil if the member closes the connection meanwhile.
func (n *testNetwork) unfinished(from netip.Addr, to *member, size int) net.Conn {
	n.t.Helper()
	port, err := n.listen(netip.AddrPortFrom(from, 40000))
	if err != nil {
		n.t.Fatal(err)
	}
	defer port.Close()
	conn, err := port.Dial(to.peer.Addr, time.Millisecond)
	if err != nil { // with sockets, the kernel's queue would fill, and the node would look dead
		n.t.Fatalf("%s no longer accepts connections: %v", to.peer.Node, err)
	}
	n.t.Cleanup(func() { conn.Close() })
	const encrypted = 10
	start := binary.BigEndian.AppendUint32(append(labelPrefix("test"), encrypted), 20<<20)
	if _, err := conn.Write(append(start, make([]byte, size)...)); err != nil {
		return nil
	}
	return conn
}

// stillOpen returns how many of the connections the member still reads.
func stillOpen(all ...net.Conn) int {
	synctest.Wait()
	isClosed := func(conn net.Conn) bool { return conn == nil || conn.SetDeadline(time.Time{}) != nil }
	return len(slices.DeleteFunc(slices.Clone(all), isClosed))
}

func strangerAt(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}) }

func TestUnfinishedMessagesHaveATotalLimit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const size = 1 << 20
		n := newNetwork(t)
		all := n.three()
		var ofStrangers, ofNode []net.Conn
		for i := range 20 {
			ofStrangers = append(ofStrangers, n.unfinished(strangerAt(i), all[0], size))
			ofNode = append(ofNode, n.unfinished(all[1].peer.Addr.Addr(), all[0], size)) // as one of its pods can
		}
		if others, nodes := stillOpen(ofStrangers...)*size, stillOpen(ofNode...)*size; others > otherBytes || nodes > nodeBytes {
			t.Errorf("the member holds %d bytes of strangers, and %d from the address of a node", others, nodes)
		}
	})
}

func TestStrangerWhoHoldsAllPlacesKeepsNoMemberOut(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		first, expected, unknown := n.start("n1", nil), n.start("n2", nil), n.start("n3", nil)
		first.Want([]Peer{expected.peer})
		slow := n.unfinished(expected.peer.Addr.Addr(), first, 100)
		var held []net.Conn
		for i := range 3 * otherStreams {
			held = append(held, n.unfinished(strangerAt(i), first, 0))
		}
		if open := stillOpen(held...); open != otherStreams {
			t.Errorf("the stranger holds %d connections, want %d", open, otherStreams)
		}
		if stillOpen(slow) == 0 {
			t.Error("the stranger has displaced the connection of a node")
		}
		for _, m := range []*member{expected, unknown} {
			if err := m.contact("n1", first.peer.Addr.String()); err != nil {
				t.Errorf("%s cannot exchange its state: %v", m.peer.Node, err)
			}
		}
		sees(t, first, "n1 n2 n3")
	})
}

// The first member knows no Node yet, so all others are strangers to it.
func TestHundredMembersJoinOneAtOnce(t *testing.T) {
	long.Computes(t)
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		first := n.start("first", nil)
		var others []*member
		for i := range 100 {
			others = append(others, n.start(fmt.Sprint("n", i), nil))
		}
		results := make(chan error)
		for _, m := range others {
			go func() { results <- m.contact("first", first.peer.Addr.String()) }()
		}
		for range others {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
		until(t, first, "all have joined", func(all []Member) bool { return len(all) == 1+len(others) })
		for _, m := range append(others, first) {
			m.kill() // a hundred departures in turn take long
		}
	})
}
