package nft

import (
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/steering/rules"
)

const (
	// probeInterval is the time between two probes of the loopback interface.
	probeInterval = time.Minute
	// probeTimeout is how long a packet may take through the loopback interface, which a busy node delays.
	probeTimeout = 500 * time.Millisecond
)

// probe sends packets through the loopback interface, as a search does, because firewalls may drop them there.
type probe struct {
	next time.Time
	lost string // the result of the last one
}

// blocked returns an applied address to which this node can pass no packets on, or an empty text if there is none or the probe fails.
func (d *Driver) blocked(now time.Time) string {
	if len(d.applied.Addresses) > 0 && !now.Before(d.probe.next) {
		d.probe = probe{next: now.Add(probeInterval)}
		if lost, err := d.sendProbes(); err == nil && lost != "" {
			d.probe = probe{lost: lost} // the next call probes again
		}
	}
	return d.probe.lost
}

// sendProbes sends a packet to one address of each IP version, and returns the first that does not arrive on the loopback interface.
func (d *Driver) sendProbes() (lost string, err error) {
	addresses := map[bool]netip.Addr{} // by whether it is IPv4
	for addr := range d.applied.Addresses {
		addresses[addr.Is4()] = addr
	}
	name := d.name() + "-probe"
	tables := rules.Probe(name, d.kernel)
	var applier netfilter.Applier
	if err := applier.Apply(tables...); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, applier.Apply(rules.Absent(name)...)) }()
	arrived := func() (uint64, error) {
		packets, err := netfilter.Packets(tables[0])
		return packets[rules.ProbeCounter], err
	}
	for _, addr := range addresses {
		before, err := arrived()
		if err != nil {
			return "", err
		}
		if err := sendProbe(addr, rules.ProbePriority(name)); err != nil {
			continue // this node has no route for this IP version, so that nothing is known
		}
		for sent, is := time.Now(), before; is == before; time.Sleep(time.Millisecond) {
			if time.Since(sent) > probeTimeout {
				return addr.String(), nil
			}
			if is, err = arrived(); err != nil {
				return "", err
			}
		}
	}
	return "", nil
}

// sendProbe sends the first packet of a connection. The tables of rules.Probe let it leave the node through no other interface.
func sendProbe(to netip.Addr, priority uint32) error {
	var address unix.Sockaddr = &unix.SockaddrInet4{Port: 80, Addr: [4]byte(to.AsSlice()[:4])}
	domain := unix.AF_INET
	if to.Is6() {
		address, domain = &unix.SockaddrInet6{Port: 80, Addr: to.As16()}, unix.AF_INET6
	}
	socket, err := unix.Socket(domain, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	if err := unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_PRIORITY, int(priority)); err != nil {
		return err
	}
	if err := unix.Connect(socket, address); !errors.Is(err, unix.EINPROGRESS) {
		return err
	}
	return nil
}
