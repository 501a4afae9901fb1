// Package rules turns a steering.Table into nftables tables. It only computes. The files in testdata show the results.
//
// Steering has three tables. That of the family netdev sees packets before connection tracking and kube-proxy, and forwards
// those that other nodes serve (steer.go, distribute.go, answers.go). Those of the two IP versions search for connections and UDP flows
// that this node does not know (search.go, turns.go, udp.go, copy.go), translate connections of pods (egress.go), and drop what the kernel
// would route in vain (ping.go, flushed.go). Probes show whether this works (probe.go), and so do the packets that come back (rewritten.go).
//
// The rules have a deadline, after which the node serves all new connections that reach it. Searches end a minute later. It is a
// time of day, so that rules from a saved file have no effect either. Two things have no deadline: a node sends back
// packets about which it is asked, and it drops what the egress policy Required forbids.
package rules

import (
	"slices"
	"time"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// Kernel is what the rules depend on beside the Table.
type Kernel struct {
	// Interfaces has the index of each link, uplink and other interface with requests that exists.
	Interfaces map[string]int
	// Uplinks are the interfaces of the default routes, sorted.
	Uplinks []string
	// Strict are the links on which rp_filter drops the IPv4 packets of clients, because these belong to other interfaces.
	Strict []string
	// TEE means that only iptables' target can copy packets. NoRandom means that rules have no random numbers. NoForward means
	// that they can only send a copy of a frame.
	TEE, NoRandom, NoForward bool
	// IPVS means that the kernel has loaded this module.
	IPVS bool
	// Timeouts are those for which a packet can renew the entry of a TCP connection, sorted. They are empty if one is unknown.
	Timeouts []time.Duration
	// FlowTimeouts are those of UDP.
	FlowTimeouts steering.FlowTimeouts
	// Numbers are those in the kernel's maps. Steering adds to them. It can be nil, unless a Table is Amended.
	Numbers *Numbering
}

// node is what all parts of the three tables are built from.
type node struct {
	// Table gives the elements of sets and maps, and can have only some addresses. The rules depend on whole.
	steering.Table
	whole    steering.Table
	kernel   Kernel
	name     string // of the tables
	deadline time.Time
}

// newNode ignores links whose interface does not exist.
func newNode(name string, t steering.Table, k Kernel, deadline time.Time) node {
	t.Links = slices.DeleteFunc(slices.Clone(t.Links), func(l steering.Link) bool { return k.Interfaces[l.Interface] == 0 })
	return node{partOf(t), t, k, name, deadline}
}

// partOf returns a Table with only the addresses that need elements.
func partOf(t steering.Table) steering.Table {
	if t.Amended {
		return t.Only(t.Changed)
	}
	return t
}

// Steering returns the three tables of a name. For a Table that is Amended, it returns parts of them: the same rules, but only the
// elements and searches of the addresses that have changed.
func Steering(name string, t steering.Table, k Kernel, deadline time.Time) []Table {
	if k.Numbers == nil {
		k.Numbers = &Numbering{}
	}
	if !t.Amended {
		k.Numbers.restart()
	}
	n := newNode(name, t, k, deadline)
	tables := []Table{n.netdevTable()}
	for _, v := range versions {
		b := newBuilder(v.family, name, deadline, t.Changed...)
		n.addSearch(b, v)
		n.addEgress(b, v)
		tables = append(tables, b.Table)
	}
	return tables
}

// Absent returns the three tables of a name without content, which removes them.
func Absent(name string) []Table {
	return []Table{{Family: Netdev, Name: name}, {Family: IPv4, Name: name}, {Family: IPv6, Name: name}}
}

// Deadlines returns the parts of tables that give them another deadline.
func Deadlines(tables []Table, deadline time.Time) (parts []Table) {
	for _, t := range tables {
		part := Table{Family: t.Family, Name: t.Name}
		for _, c := range t.Chains {
			if later, is := deadlines[c.Name]; is {
				part.Chains = append(part.Chains, Chain{Name: c.Name, Rules: deadlineRules(deadline.Add(later))})
			}
		}
		parts = append(parts, part)
	}
	return parts
}

// Bypass returns the part of the netdev table for the Table before that sends nothing to nodes that are gone now. This node serves
// their packets. That change is small, while the one to the new tables can take long.
func Bypass(netdev Table, before, now steering.Table) Table {
	gone := map[string]bool{}
	for _, p := range (node{Table: before}).paths() {
		gone[p.chain()] = true
	}
	for _, p := range (node{Table: now}).paths() {
		delete(gone, p.chain())
	}
	part := Table{Family: netdev.Family, Name: netdev.Name}
	for _, c := range netdev.Chains {
		if gone[c.Name] {
			c.Rules = []Rule{NewRule(Is(InputInterface, Loopback.Value()), Drop).Because("in a search")}
			part.Chains = append(part.Chains, c)
		}
	}
	return part
}

// Counter returns the name of the counter for packets to a node. In the netdev table, it counts those that the node serves.
// In the other tables, it counts those of connections that this node does not know.
func Counter(node string) string { return identifier("to", node) }

func (n node) device(name string) Interface {
	return Interface{Name: name, Index: n.kernel.Interfaces[name]}
}
