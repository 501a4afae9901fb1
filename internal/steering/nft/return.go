package nft

import (
	"errors"
	"net/netip"
	"reflect"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// Return makes answers leave by the way that the requests came. It has a table of its own, and none if there is only one way. It is not safe for
// concurrent use.
type Return struct {
	// Lasting is how long the rules work after Apply.
	Lasting time.Duration

	writer
	ways   []rules.Way // by which answers leave
	broken bool        // the last probe has not arrived
	probed time.Time
}

// returnProbeInterval limits the probes while one Table follows the other.
const returnProbeInterval = time.Second

// Apply changes the kernel's table to match a steering.Table, and probes it. It must be called again and again, because the rules
// expire, and because the default routes change. What the kernel remembers outlives changes and this process.
func (r *Return) Apply(t steering.Table) (err error) {
	var ways []rules.Way
	before := r.ways
	if r.ways = nil; len(t.Return.Interfaces) > 0 && t.ReturnsAny() {
		if ways, err = waysOf(t.Return.Interfaces); err != nil {
			return err
		}
	}
	t.Amended = t.Amended && len(before) > 0 && reflect.DeepEqual(before, ways) // after an error, there are none
	if err := r.writeFor(t, ways); err != nil || r.tables == nil {
		return err
	}
	if time.Since(r.probed) >= returnProbeInterval {
		if changed, err := r.probe(r.tables[0]); err != nil {
			return err
		} else if changed {
			t.Amended = false
			if err := r.writeFor(t, ways); err != nil {
				return err
			}
		}
	}
	if r.broken {
		return skipsWrites("the interface or the MAC addresses")
	}
	r.ways = ways
	return nil
}

func (r *Return) writeFor(t steering.Table, ways []rules.Way) error {
	t.Return.Withheld = r.broken
	deadline := time.Now().Add(r.Lasting)
	err := r.write(t, deadline, func(t steering.Table, deadline time.Time) []ruleset.Table {
		return []ruleset.Table{rules.ReturnPath(t, ways, deadline)}
	})
	if err == nil && r.deadline != deadline {
		err = r.renew(deadline)
	}
	if err != nil {
		return explain(err, rules.ReturnRequirements())
	}
	return nil
}

// probe sends a probe of each IP version through the table, and reports whether that has changed r.broken. A probe that does not
// get to the table shows nothing: a firewall may drop it, or the router may be unknown. The table handles one that does at once.
func (r *Return) probe(table ruleset.Table) (changed bool, err error) {
	r.probed = time.Now()
	before, err := netfilter.Packets(table)
	if err != nil {
		return false, err
	}
	const discard = 9
	for _, v4 := range []bool{true, false} {
		to := netip.AddrPortFrom(rules.Foreign(v4), discard)
		probe := packet{kind: unix.SOCK_DGRAM, to: to, ttl: 1, priority: rules.ReturnProbePriority}
		if socket, err := probe.send(); err == nil {
			unix.Close(socket)
		} else if !errors.Is(err, errNoRoute) {
			return false, err
		}
	}
	// A probe that has waited for its router can pass while the counters are read. In this order, it does not seem lost.
	sent, errSent := netfilter.Counter(table, rules.ReturnProbeSent)
	arrived, errArrived := netfilter.Counter(table, rules.ReturnProbeArrived)
	sent, arrived = sent-before[rules.ReturnProbeSent], arrived-before[rules.ReturnProbeArrived]
	if err := errors.Join(errSent, errArrived); err != nil || sent == 0 {
		return false, err
	}
	was := r.broken
	r.broken = arrived < sent
	return r.broken != was, nil
}

// Interfaces returns the interfaces by which answers leave, or nothing if they follow the routes.
func (r *Return) Interfaces() (names []string) {
	for _, w := range r.ways {
		names = append(names, w.Name)
	}
	return names
}

// Remove deletes the table, if there is one.
func (r *Return) Remove() error { return r.Apply(steering.Table{}) }

// waysOf returns the interfaces by which requests come, which are given, and those of the default routes, by which answers leave.
func waysOf(entries []string) (out []rules.Way, err error) {
	all, err := netmon.Named(append(netmon.AllUplinks(), entries...))
	if len(all) < 2 { // the addresses can be thousands
		return nil, err
	}
	for _, i := range all {
		if i.MAC.IsUnicast() && !i.Port { // tunnels have no routers with MAC addresses
			device := ruleset.Interface{Name: i.Name, Index: i.Index}
			out = append(out, rules.Way{Interface: device, MAC: i.MAC, MTU: i.MTU, Addresses: i.Addresses()})
		}
	}
	return out, err
}
