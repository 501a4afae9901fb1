package nft

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Return makes answers leave by the way that the requests came. It has a table of its own, and none if there is only one way. It is not safe for
// concurrent use.
type Return struct {
	// Lasting is how long the rules work after Apply.
	Lasting time.Duration

	applied returned
}

// returned is what a Return's table depends on.
type returned struct {
	ways      []way        // nil before the first Apply; empty if there is no table
	addresses []netip.Addr // sorted
}

// Apply changes the kernel's table to match a steering.Table. It must be called again and again, because the rules expire, and because the default
// routes change. What the kernel remembers outlives changes and this process.
func (r *Return) Apply(t steering.Table) error {
	next := returned{ways: []way{}}
	for addr := range t.Addresses {
		if _, routed := slices.BinarySearchFunc(t.Return.Routed, addr, netip.Addr.Compare); !routed {
			next.addresses = append(next.addresses, addr)
		}
	}
	slices.SortFunc(next.addresses, netip.Addr.Compare)
	if len(next.addresses) > 0 && len(t.Return.Interfaces) > 0 {
		next.ways = waysOf(t.Return.Interfaces)
	}
	if len(next.ways) < 2 {
		next = returned{ways: []way{}}
		if reflect.DeepEqual(r.applied, next) {
			return nil
		}
		if err := r.Remove(); err != nil {
			return err
		}
		r.applied = next
		return nil
	}
	err := r.apply(next)
	if err != nil { // a firewall was reloaded and has removed the table, or it is that of another version
		err = errors.Join(r.Remove(), r.apply(next))
	}
	if err != nil {
		r.applied = returned{}
		return fmt.Errorf("change nftables' table netdev %s: %w", returnTable.Name, err)
	}
	r.applied = next
	return nil
}

// Interfaces returns the interfaces of the table, or nothing if there is no table.
func (r *Return) Interfaces() (names []string) {
	for _, w := range r.applied.ways {
		names = append(names, w.name)
	}
	return names
}

// Remove deletes the table, if there is one.
func (r *Return) Remove() error {
	conn, err := connect()
	if err != nil {
		return err
	}
	r.applied = returned{}
	conn.AddTable(returnTable) // a table must exist to be deleted
	conn.DelTable(returnTable)
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("remove nftables' table netdev %s: %w", returnTable.Name, err)
	}
	return nil
}

var returnTable = &nftables.Table{Name: "herald-return", Family: nftables.TableFamilyNetdev}

// works has the IP versions of packets to which the rules apply. The elements expire.
var works = &nftables.Set{Table: returnTable, Name: "works", KeyType: nftables.TypeEtherType, HasTimeout: true}

func (r *Return) apply(next returned) error {
	conn, err := connect()
	if err != nil {
		return err
	}
	var errs []error
	changed := !reflect.DeepEqual(r.applied.ways, next.ways)
	if changed {
		errs = append(errs, replaceRules(conn, next.ways))
	}
	for _, f := range families {
		if slices.Equal(r.applied.addresses, next.addresses) {
			break
		}
		var elements []nftables.SetElement
		for _, addr := range next.addresses {
			if f.has(addr) {
				elements = append(elements, nftables.SetElement{Key: addr.AsSlice()})
			}
		}
		conn.FlushSet(f.returned())
		for chunk := range slices.Chunk(elements, maxElements) {
			errs = append(errs, conn.SetAddElements(f.returned(), chunk))
		}
	}
	var versions []nftables.SetElement
	for _, f := range families {
		versions = append(versions, nftables.SetElement{Key: port(f.etherType), Timeout: r.Lasting})
	}
	if changed { // without the rules below, which some kernels refuse, packets would leave with a wrong MAC address
		conn.FlushSet(works)
		errs = append(errs, conn.Flush())
		for _, w := range next.ways {
			errs = append(errs, appendForward(&nftables.Chain{Name: w.sending(), Table: returnTable}, w.index))
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
		errs = nil
	}
	// See Driver.renew.
	errs = append(errs, conn.SetAddElements(works, versions), conn.SetDeleteElements(works, versions), conn.SetAddElements(works, versions))
	return errors.Join(append(errs, conn.Flush())...)
}

// returned is the set of addresses whose answers leave by the way that the requests came.
func (f family) returned() *nftables.Set {
	return &nftables.Set{Table: returnTable, Name: "addresses" + f.name, KeyType: f.key}
}

// replaceRules queues the replacement of all rules, also those of an earlier process. What the kernel remembers stays.
func replaceRules(conn *nftables.Conn, ways []way) error {
	conn.AddTable(returnTable)
	chains, err := conn.ListChainsOfTableFamily(returnTable.Family)
	if err != nil {
		return err
	}
	chains = slices.DeleteFunc(chains, func(c *nftables.Chain) bool { return c.Table.Name != returnTable.Name })
	for _, c := range chains {
		conn.FlushChain(c)
	}
	for _, c := range chains {
		conn.DelChain(c)
	}
	errs := []error{conn.AddSet(works, nil), conn.AddSet(alive, nil), conn.AddSet(lower, nil), conn.SetAddElements(lower, lowerTTLs())}
	for _, w := range ways {
		addChain(conn, w.sending(), w.from())
	}
	for _, f := range families {
		errs = append(errs, conn.AddSet(f.returned(), nil))
		var all []hops
		for _, w := range ways {
			h := newHops(f, w)
			all = append(all, h)
			errs = append(errs, conn.AddSet(h.known, nil), conn.AddSet(h.fresh, nil), conn.AddSet(h.last, nil))
		}
		addChain(conn, "relay"+f.name, f.relay(all)...)
		for _, h := range all {
			addChain(conn, "learn"+f.name+"-"+h.way.name, h.learn(all)...)
			addChain(conn, "answer"+f.name+"-"+h.way.name, h.answer(all)...)
		}
	}
	for _, w := range ways {
		addHooks(conn, w)
	}
	return errors.Join(errs...)
}

func addChain(conn *nftables.Conn, name string, rules ...exprs) {
	addRules(conn, conn.AddChain(&nftables.Chain{Name: name, Table: returnTable}), rules...)
}

func addRules(conn *nftables.Conn, c *nftables.Chain, rules ...exprs) {
	for _, rule := range rules {
		conn.AddRule(&nftables.Rule{Table: returnTable, Chain: c, Exprs: rule})
	}
}

// addHooks queues the chains that see the packets of an interface first, and last.
func addHooks(conn *nftables.Conn, w way) {
	const beforeSteering = -600
	policy := nftables.ChainPolicyAccept
	hook := func(name string, hook *nftables.ChainHook) *nftables.Chain {
		c := conn.AddChain(&nftables.Chain{Name: name + "-" + w.name, Table: returnTable, Type: nftables.ChainTypeFilter, Hooknum: hook,
			Priority: nftables.ChainPriorityRef(beforeSteering), Policy: &policy, Device: w.name})
		addRules(conn, c, exprs{meta(expr.MetaKeyPROTOCOL), lacks(works, r1), done})
		for _, tag := range []uint16{unix.ETH_P_8021Q, unix.ETH_P_8021AD} { // the packet belongs to a VLAN interface
			addRules(conn, c, exprs{load(expr.PayloadBaseLLHeader, 12, 2, r1), equal(port(tag)...), done})
		}
		return c
	}
	to := func(f family, address expr.Any, chain string) exprs {
		return exprs{meta(expr.MetaKeyPROTOCOL), equal(port(f.etherType)...), address, find(f.returned(), r1, 0), verdict(expr.VerdictGoto, chain)}
	}
	in, out := hook("in", nftables.ChainHookIngress), hook("out", nftables.ChainHookEgress)
	addRules(conn, in, exprs{&expr.Meta{Key: expr.MetaKeyPKTTYPE, Register: r1}, notEqual(unix.PACKET_HOST), done}) // a switch has flooded it
	for _, f := range families {
		addRules(conn, in, to(f, f.destination(), "learn"+f.name+"-"+w.name), to(f, f.loadSource(), "relay"+f.name))
		addRules(conn, out, to(f, f.loadSource(), "answer"+f.name+"-"+w.name))
	}
}

// waysOf returns the interfaces by which requests come, which are given, and those of the default routes, by which answers leave.
func waysOf(entries []string) (out []way) {
	interfaces := defaultRoutes()
	for _, name := range entries {
		if i, err := net.InterfaceByName(name); err == nil { // otherwise, it has been removed
			interfaces = append(interfaces, i.Index)
		}
	}
	slices.Sort(interfaces)
	for _, index := range slices.Compact(interfaces) {
		i, err := net.InterfaceByIndex(index)
		if err != nil || !network.MACFrom(i.HardwareAddr).IsUnicast() || isPort(index) { // tunnels have no routers with MAC addresses
			continue
		}
		w := way{name: i.Name, index: i.Index, mac: network.MACFrom(i.HardwareAddr)}
		addresses, _ := i.Addrs() // fails if the interface was removed
		for _, a := range addresses {
			if subnet, err := netip.ParsePrefix(a.String()); err == nil {
				w.subnets = append(w.subnets, subnet.Masked())
			}
		}
		slices.SortFunc(w.subnets, netip.Prefix.Compare)
		out = append(out, w)
	}
	return out
}

// isPort reports whether an interface has become the port of a bridge or a bond. Its packets are those of that interface then.
func isPort(index int) bool {
	link, err := netlink.LinkByIndex(index)
	if err != nil || link.Attrs().MasterIndex == 0 {
		return false
	}
	master, err := netlink.LinkByIndex(link.Attrs().MasterIndex)
	return err == nil && master.Type() != "vrf"
}
