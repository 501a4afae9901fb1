package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/e2etest/machine"
	"heraldlb.io/herald/internal/tools/compile"
)

// Hosts are the nodes, the client and the router of a lab with their networks, without any cluster programs. They start
// within a second. Each has its own network and its own /run, and shares everything else with the machine. The namespaces
// have no names, so any number of Hosts can exist at a time, and they end with this process at the latest.
type Hosts struct {
	net    *network
	mounts map[string]namespace.Handle // by host
}

var provideForHosts = sync.OnceValue(func() error {
	return machine.Hosts.Provide(context.Background(), compile.Print(os.Stderr))
})

// NewHosts creates hosts and networks. It ignores Options that concern clusters. The caller closes the Hosts.
func NewHosts(ctx context.Context, o Options) (*Hosts, error) {
	if err := provideForHosts(); err != nil {
		return nil, fmt.Errorf("hosts: %w", err)
	}
	var hosts []Host
	for _, h := range topology(o.layout()) {
		if h.Name != CP && (h.Name != Remote || o.Gateway) {
			hosts = append(hosts, h)
		}
	}
	all := &Hosts{newNetwork(hosts), map[string]namespace.Handle{}}
	for _, h := range hosts {
		if err := all.add(h.Name); err != nil {
			all.Close()
			return nil, fmt.Errorf("host %s: %w", h.Name, err)
		}
	}
	if err := all.net.build(); err != nil {
		all.Close()
		return nil, err
	}
	return all, nil
}

func (h *Hosts) add(host string) error {
	links, err := namespace.NewNet()
	if err != nil {
		return err
	}
	files, err := namespace.NewMount("/run")
	if err != nil {
		links.File.Close()
		return err
	}
	h.net.ns[host], h.mounts[host] = links, files
	return nil
}

func (h *Hosts) namespaces(host string) []namespace.Handle {
	return []namespace.Handle{h.net.ns[host], h.mounts[host]}
}

// Close releases the hosts. Each one exists until no process or socket is in it.
func (h *Hosts) Close() {
	for host := range h.mounts {
		namespace.Close(h.namespaces(host))
	}
}

// Host returns a host, or the zero Host for an unknown name.
func (h *Hosts) Host(name string) Host {
	host, _ := findHost(h.net.hosts, name)
	return host
}

// HostOf is Lab.HostOf.
func (h *Hosts) HostOf(mac string) string { return hostOf(h.net.hosts, mac) }

// Cut is Lab.Cut.
func (h *Hosts) Cut(ctx context.Context, target string) error { return h.net.cutLinks(ctx, target) }

// Block is Lab.Block.
func (h *Hosts) Block(ctx context.Context, target string) error { return h.net.block(ctx, target) }

// Heal is Lab.Heal.
func (h *Hosts) Heal(ctx context.Context, target string) error { return h.net.heal(ctx, target) }

// InNet is namespace.Run on a host, in the directory /.
func (h *Hosts) InNet(host string, f func() error) error {
	if _, err := findHost(h.net.hosts, host); err != nil {
		return err
	}
	return namespace.Run(h.namespaces(host), f)
}

// Dialer is Lab.Dialer.
func (h *Hosts) Dialer(host string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return dialer(func() (namespace.Handle, func(), error) {
		_, err := findHost(h.net.hosts, host)
		return h.net.ns[host], func() {}, err
	})
}

// Start is namespace.Start on a host, in the directory /.
func (h *Hosts) Start(host string, cmd *exec.Cmd) (<-chan error, error) {
	if _, err := findHost(h.net.hosts, host); err != nil {
		return nil, err
	}
	return namespace.Start(h.namespaces(host), cmd)
}
