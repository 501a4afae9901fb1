package sockets

import (
	"net"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Passing is Incoming for the frames of both directions.
func Passing(ifi *net.Interface, kind packet.Type, filter []bpf.Instruction) (*packet.Conn, error) {
	program, err := bpf.Assemble(filter)
	if err != nil {
		return nil, err
	}
	return packet.Listen(ifi, kind, unix.ETH_P_ALL, &packet.Config{Filter: program})
}

// Incoming opens a packet socket for the frames that arrive on an interface and pass a filter. It needs CAP_NET_RAW.
//
// The socket is for all protocols, so its filter runs before the kernel processes a packet. That costs about 30 ns. A socket of
// one protocol misses what eBPF programs and ingress rules take, and the kernel first copies every packet for it, which costs 150 ns.
func Incoming(ifi *net.Interface, kind packet.Type, filter []bpf.Instruction) (*packet.Conn, error) {
	notOutgoing := []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}
	c, err := Passing(ifi, kind, append(notOutgoing, filter...))
	if err != nil {
		return nil, err
	}
	// The option only saves the kernel a copy of each outgoing packet. Linux has it since 4.20.
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1) })
	}
	return c, nil
}
