package lab

import (
	"context"
	"net/netip"

	"heraldlb.io/herald/e2etest/probe"
)

// Responders sends n ARP requests or neighbor solicitations for an address from the client, and returns how often each
// host answered.
func (l *Lab) Responders(ctx context.Context, a netip.Addr, n int) (map[string]int, error) {
	send := probe.ARP
	if a.Is6() {
		send = probe.NDP
	}
	out := map[string]int{}
	err := l.InNet(Client, func() error {
		macs, err := send(ctx, "eth0", a, n)
		for mac, count := range macs {
			out[l.HostOf(mac)] += count
		}
		return err
	})
	return out, err
}

// HostOf returns the node or router that has a MAC address, or the address itself if none has it.
func (l *Lab) HostOf(mac string) string { return hostOf(l.hosts, mac) }

func hostOf(hosts []Host, mac string) string {
	for _, h := range hosts {
		if (h.isNode() || h.Name == Router) && h.MAC.String() == mac {
			return h.Name
		}
	}
	return mac
}
