package reach

import (
	"net"
	"net/netip"

	"heraldlb.io/herald/internal/network"
)

// Network sends the packets of a Prober. Its methods are like [Connect] and [Ask], but take the name of an interface.
type Network interface {
	Connect(link string, targets []Target) ([]Result, error)
	Ask(link string, addr netip.Addr) (network.MAC, error)
}

// Linux is the Network of a real node.
type Linux struct{}

func (Linux) Connect(link string, targets []Target) ([]Result, error) {
	ifi, err := net.InterfaceByName(link)
	if err != nil {
		return nil, err
	}
	return Connect(ifi, targets)
}

func (Linux) Ask(link string, addr netip.Addr) (network.MAC, error) {
	ifi, err := net.InterfaceByName(link)
	if err != nil {
		return network.MAC{}, err
	}
	return Ask(ifi, addr)
}
