package layer2

import (
	"context"
	"net/netip"

	"github.com/go-kit/log"
	"golang.org/x/net/bpf"

	"heraldlb.io/herald/internal/netmon"
)

// System gives an Announcer the node's interfaces and packet sockets. It is Linux, or a simulated node.
type System interface {
	Monitor(log.Logger, netmon.Hooks) Monitor
	// Gateway returns the router on an interface, or the zero Addr.
	Gateway(index int, v4 bool) netip.Addr
	// Open and OpenPolled open sockets that receive what the filter accepts.
	Open(l netmon.Link, etherType int, filter []bpf.Instruction) (Socket, error)
	OpenPolled(index, etherType int, filter []bpf.Instruction) (PolledSocket, error)
}

// Monitor follows the node's interfaces; *netmon.Monitor is one.
type Monitor interface {
	Run(context.Context)
	List() (netmon.Inventory, error)
	Addresses() *netmon.Addresses
	FollowRouters(bool)
}

// Socket is a packet socket of one protocol on one interface.
type Socket interface {
	// Read passes each received frame to handle until the socket fails or is closed. The buffer is reused.
	Read(handle func([]byte)) error
	// Unread reports whether a frame has arrived that was not handled yet.
	Unread() bool
	// Write sends a frame. It fails if the link cannot take one now: waiting would delay other links too.
	Write(frame []byte) error
	// SetFilter replaces the filter. At no time is the socket without a filter.
	SetFilter([]bpf.Instruction) error
	// AllMulticast makes the interface's hardware filter accept all groups.
	AllMulticast() error
	// Counts returns how many frames the filter accepted since the last call, and how many of these were dropped.
	Counts() (passed, dropped int)
	Close()
}

// PolledSocket is a packet socket that wakes no goroutine when frames arrive. It is read together with other work.
type PolledSocket interface {
	// Poll passes the frames that have arrived to handle. The buffer is reused.
	Poll(handle func([]byte))
	Close()
}

// linux is the System of a real node. Its sockets are in socket.go.
type linux struct{}

func (linux) Monitor(logger log.Logger, hooks netmon.Hooks) Monitor {
	return netmon.NewMonitor(logger, hooks)
}

func (linux) Gateway(index int, v4 bool) netip.Addr { return netmon.Gateway(index, v4) }
