package scale

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/network"
)

const gossipKey = "the key of the benchmark's gossip"

// member is the gossip member of a played node.
type member struct {
	*gossip.Ring
	dead    atomic.Bool // nothing leaves its port
	cancel  func()
	running sync.WaitGroup
}

// startMember starts a member that joins by the observer. If it contacted all others, 100 of them would overload this process.
func startMember(n node, s setting) *member {
	m := &member{}
	poweredOff.Delete(n)
	m.Ring = gossip.New(gossip.Config{
		Node: n.String(), Bind: n.gossipAddr(), Label: "herald", Detection: s.detection, Listen: m.listen, Answers: kernelAnswers,
		Secret: func() ([]byte, error) { return []byte(gossipKey), nil },
	}, log.NewNopLogger(), prometheus.NewRegistry())
	m.Want([]gossip.Peer{{Node: observer.String(), Addr: observer.gossipAddr(), Ready: true}})
	m.SetHealth(n.health())
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.running.Go(func() { m.Run(ctx) })
	return m
}

// kernelAnswers replaces the probes of played members. After false alarms, theirs would use both cores, and cause further ones.
func kernelAnswers(_ time.Duration, ports ...netip.AddrPort) bool {
	n, _ := nodeWithAddr(ports[0].Addr())
	_, isOff := poweredOff.Load(n)
	return !isOff
}

// poweredOff has the nodes that are dead.
var poweredOff sync.Map

// testedOnDemand is how many nodes report a test only while the real node asks for one. The others have always passed. If 100 members
// of one process changed their health at once, they and their kernels would be silent for seconds.
const testedOnDemand = 10

// health is that of a node that steers.
func (n node) health() network.Health {
	h := network.Health{
		Steers: true, Echoes: true, Rules: network.FlowRules, NoReturnPath: true, Ports: network.SourcePorts{ByAddress: true},
		Interfaces: []network.Interface{{
			Name: link, MAC: n.mac(), ARP: true, Subnets: []netip.Prefix{lan}, IPv4: n.addr(), Link: network.LinkRouted,
		}},
	}
	if n > testedOnDemand {
		h.Test = network.Passed
	}
	return h
}

// stop ends the member without a word to the others. It does not wait for that.
func (m *member) stop() {
	m.dead.Store(true)
	m.cancel()
}

// changeAddress adds or removes the node's address. Without it, not even a kernel answers for the node.
func (n node) changeAddress(change func(netlink.Link, *netlink.Addr) error) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	return change(l, &netlink.Addr{IPNet: &net.IPNet{IP: n.addr().AsSlice(), Mask: net.CIDRMask(lan.Bits(), 32)}})
}

// port is a gossip port among others on one host. Its connections have its own address.
type port struct {
	*net.TCPListener
	udp  *net.UDPConn
	dead *atomic.Bool
}

func (m *member) listen(at netip.AddrPort) (gossip.Port, error) {
	tcp, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = udp.SetReadBuffer(2 << 20) // a smaller buffer is acceptable
	return port{tcp, udp, &m.dead}, nil
}

func (p port) Addr() netip.AddrPort { return p.udp.LocalAddr().(*net.UDPAddr).AddrPort() }
func (p port) Unread() bool         { return false }

func (p port) Read(handle func([]byte, netip.AddrPort)) error {
	buf := make([]byte, 1<<16)
	for {
		n, from, err := p.udp.ReadFromUDPAddrPort(buf)
		if err != nil {
			return err
		}
		handle(buf[:n], from)
	}
}

func (p port) Write(packet []byte, to netip.AddrPort) error {
	if p.dead.Load() {
		return nil
	}
	_, err := p.udp.WriteToUDPAddrPort(packet, to)
	return err
}

func (p port) Dial(to netip.AddrPort, timeout time.Duration) (net.Conn, error) {
	if p.dead.Load() {
		return nil, os.ErrDeadlineExceeded
	}
	dialer := net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: p.Addr().Addr().AsSlice()}}
	return dialer.Dial("tcp4", to.String())
}

func (p port) Close() {
	p.TCPListener.Close()
	p.udp.Close()
}
