package reach

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
	"golang.org/x/net/ipv6"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
)

// patience are the times after which a packet without an answer is repeated, and the last one after which it counts as unanswered. A client's
// kernel repeats it after a second; this node has less time, and tries again soon.
var patience = []time.Duration{200 * time.Millisecond, 600 * time.Millisecond, 1200 * time.Millisecond}

// Ask asks all hosts on an interface who has an address, by ARP or NDP. The MAC is zero if nobody answers.
func Ask(ifi *net.Interface, addr netip.Addr) (mac network.MAC, err error) {
	if addr.Is4() {
		mac, err = askARP(ifi, addr)
	} else {
		mac, err = askNDP(ifi, addr)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return network.MAC{}, nil
	}
	if err != nil {
		return network.MAC{}, fmt.Errorf("ask for %s on %s: %w", addr, ifi.Name, err)
	}
	return mac, nil
}

func askARP(ifi *net.Interface, addr netip.Addr) (mac network.MAC, err error) {
	var c *arp.Client
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, err = arp.Dial(ifi)
		return err
	})
	if err != nil {
		return mac, err
	}
	defer c.Close()
	began := time.Now()
	for _, within := range patience {
		if err = c.SetDeadline(began.Add(within)); err != nil {
			return mac, err
		}
		var answer net.HardwareAddr
		if answer, err = c.Resolve(addr); !errors.Is(err, os.ErrDeadlineExceeded) {
			return network.MACFrom(answer), err
		}
	}
	return mac, err
}

func askNDP(ifi *net.Interface, addr netip.Addr) (mac network.MAC, err error) {
	var c *ndp.Conn
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, _, err = ndp.Listen(ifi, ndp.LinkLocal)
		return err
	})
	if err != nil {
		return mac, err
	}
	defer c.Close()
	var only ipv6.ICMPFilter
	only.SetAll(true)
	only.Accept(ipv6.ICMPTypeNeighborAdvertisement)
	if err := c.SetICMPFilter(&only); err != nil {
		return mac, err
	}
	group, err := ndp.SolicitedNodeMulticast(addr)
	if err != nil {
		return mac, err
	}
	question := &ndp.NeighborSolicitation{TargetAddress: addr, Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: ifi.HardwareAddr}}}
	began := time.Now()
	for _, within := range patience {
		if err = errors.Join(c.SetDeadline(began.Add(within)), c.WriteTo(question, nil, group)); err != nil {
			return mac, err
		}
		for {
			var answer ndp.Message
			if answer, _, _, err = c.ReadFrom(); err != nil {
				break
			}
			if a, ok := answer.(*ndp.NeighborAdvertisement); ok && a.TargetAddress == addr {
				for _, o := range a.Options {
					if link, ok := o.(*ndp.LinkLayerAddress); ok {
						return network.MACFrom(link.Addr), nil
					}
				}
			}
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return mac, err
		}
	}
	return mac, err
}
