package lab

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

// cutLinks removes the carrier of a target's links (findLinks).
func (n *network) cutLinks(ctx context.Context, target string) error {
	return n.change(ctx, target, func(l link) { n.cut[l.port] = true })
}

// block makes the switches drop all frames from and to a target's links, which keep their carrier.
func (n *network) block(ctx context.Context, target string) error {
	return n.change(ctx, target, func(l link) {
		if l.bridge != "" {
			n.blocked[l.port] = true
		}
	})
}

// heal reverts cutLinks and block.
func (n *network) heal(ctx context.Context, target string) error {
	host, _, _ := strings.Cut(target, "/")
	n.mu.Lock()
	off := n.off[host]
	n.mu.Unlock()
	if off {
		return fmt.Errorf("node %s: is switched off; start it instead", host)
	}
	return n.change(ctx, target, func(l link) {
		delete(n.cut, l.port)
		delete(n.blocked, l.port)
	})
}

// change calls edit for each link of a target and applies the result to the switches.
func (n *network) change(ctx context.Context, target string, edit func(link)) error {
	links, err := findLinks(n.hosts, target)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	before := maps.Clone(n.blocked)
	for _, l := range links {
		edit(l)
	}
	if !maps.Equal(before, n.blocked) {
		if err := n.filter(ctx); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return n.setPorts(links)
}

// power switches a host off, so that its links lose the carrier, or on again with all links healed.
func (n *network) power(ctx context.Context, host string, on bool) error {
	n.mu.Lock()
	n.off[host] = !on
	n.mu.Unlock()
	if on {
		return n.heal(ctx, host)
	}
	return n.change(ctx, host, func(link) {})
}

// setPorts sets the carrier of links. The management network loses it first. Otherwise, a node that loses all its links
// could still tell some of the others about the first one.
func (n *network) setPorts(links []link) error {
	var up, downFirst, down []string
	for _, l := range links {
		switch {
		case !n.cut[l.port] && !n.off[l.host]:
			up = append(up, l.port)
		case l.bridge == Management:
			downFirst = append(downFirst, l.port)
		default:
			down = append(down, l.port)
		}
	}
	return n.inside(Switch, func() error {
		var requests []*nl.NetlinkRequest
		for _, step := range []struct {
			ports []string
			flags uint32
		}{{downFirst, 0}, {down, 0}, {up, unix.IFF_UP}} {
			r, err := n.groupRequest(step.ports, step.flags)
			if err != nil {
				return err
			}
			requests = append(requests, r)
		}
		for _, r := range requests {
			if _, err := r.Execute(unix.NETLINK_ROUTE, 0); err != nil {
				return fmt.Errorf("set the carrier of switch ports: %w", err)
			}
		}
		return nil
	})
}

// groupRequest puts ports into a new group of interfaces, and returns a request that sets or clears IFF_UP for all of them.
// With a request for each port, a busy machine would power up a switch over a second.
func (n *network) groupRequest(ports []string, flags uint32) (*nl.NetlinkRequest, error) {
	n.linkGroup++
	for _, name := range ports {
		port, err := netlink.LinkByName(name)
		if err == nil {
			err = netlink.LinkSetGroup(port, n.linkGroup)
		}
		if err != nil {
			return nil, fmt.Errorf("switch port %s: %w", name, err)
		}
	}
	change := nl.NewIfInfomsg(unix.AF_UNSPEC)
	change.Change, change.Flags = unix.IFF_UP, flags
	r := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK)
	r.AddData(change)
	r.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(uint32(n.linkGroup))))
	return r, nil
}

// setPartition replaces the partition; without groups, it ends it.
func (n *network) setPartition(ctx context.Context, groups [][]string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.partition
	n.partition = groups
	if err := n.filter(ctx); err != nil {
		n.partition = before
		return fmt.Errorf("partition: %w", err)
	}
	return nil
}

// filter makes the switches drop the frames that the partition and the blocked ports exclude.
func (n *network) filter(ctx context.Context) error {
	groups := make([][]string, len(n.partition))
	for i, g := range n.partition {
		groups[i] = portsOf(n.hosts, g)
	}
	rules := switchRules(groups, slices.Sorted(maps.Keys(n.blocked)))
	_, err := runIn(ctx, []namespace.Handle{n.ns[Switch]}, rules, "nft", "-f", "-")
	return err
}

// groups returns the groups of the partition.
func (n *network) groups() [][]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.partition
}

// faults describes the faults of a host's links.
func (n *network) faults(h Host) (out []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, f := range []struct {
		name  string
		ports map[string]bool
	}{{"cut", n.cut}, {"blocked", n.blocked}} {
		var at []string
		for _, l := range h.links {
			if f.ports[l.port] {
				at = append(at, l.ifname)
			}
		}
		switch len(at) {
		case 0:
		case len(h.links):
			out = append(out, f.name)
		default:
			out = append(out, strings.Join(at, " ")+" "+f.name)
		}
	}
	return out
}
