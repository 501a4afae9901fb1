package nft

import (
	"cmp"
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/rules"
)

// Driver keeps the kernel's tables equal to a steering.Table. It is not safe for concurrent use.
type Driver struct {
	// Table is the name of the nftables tables, or empty for "herald". Two Drivers on one machine need different names.
	Table string
	// Lasting is how long the rules work after Apply or Renew.
	Lasting time.Duration

	writer
	kernel  rules.Kernel
	tried   bool                  // which expressions the kernel has
	applied steering.Table        // the last one
	flows   network.AddressFilter // the last result of Flows

	priorities atomic.Pointer[map[steering.Path]uint32] // for applied; probes read them at any time
}

// manySets is the number of sets of serving nodes from which their change takes much longer than to bypass a dead node.
const manySets = 4

func (d *Driver) name() string { return cmp.Or(d.Table, "herald") }

// Apply changes the kernel's tables to match a Table. Each packet meets either the old rules or the new ones, except that
// nodes that are gone may be bypassed first. The first call replaces the tables of earlier processes.
func (d *Driver) Apply(t steering.Table) (err error) {
	if d.tables != nil && len(t.Sets) > manySets && t.Lacks(d.applied) {
		_ = d.applier.Amend(rules.Bypass(d.tables[0], d.applied, t)) // the write below reports an error that lasts
	}
	kernel := d.kernel
	if err := d.readKernel(t); err != nil {
		d.tables = nil
		return err
	}
	t.Amended = t.Amended && reflect.DeepEqual(kernel, d.kernel)
	missedFlows := d.hasMissedFlows(t)
	build := func(t steering.Table, deadline time.Time) []ruleset.Table {
		return rules.Steering(d.name(), t, d.kernel, deadline)
	}
	if err := d.write(t, time.Now().Add(d.Lasting-t.Age), build); err != nil {
		requirements := rules.SteeringRequirements(d.kernel)
		if len(t.Egress.Pods) > 0 {
			requirements = append(requirements, rules.EgressRequirement())
		}
		return explain(err, requirements)
	}
	before := d.applied
	d.applied = t
	d.priorities.Store(new(rules.Priorities(d.name(), t, d.kernel)))
	if missedFlows {
		err = d.catchUpOnFlows(t)
	}
	return errors.Join(err, conntrack.TranslateAgain(before, t))
}

// readKernel updates what the rules depend on beside the Table.
func (d *Driver) readKernel(t steering.Table) (err error) {
	if !d.tried {
		if d.kernel, err = tryExpressions(d.kernel); err != nil {
			return err
		}
		d.tried, d.kernel.Numbers = true, &rules.Numbering{}
	}
	d.kernel, err = withSettings(d.kernel, t)
	return err
}

// Inherits reports whether the kernel steers with the tables of an earlier process.
func (d *Driver) Inherits() bool {
	has, _ := netfilter.HasChain(ruleset.Table{Family: ruleset.IPv4, Name: d.name()}, rules.SearchChain) // Apply reports errors
	return has
}

// Renew extends the time for which the rules work. It returns an error if they must be applied again.
func (d *Driver) Renew() error {
	kernel, err := withSettings(d.kernel, d.applied)
	if err != nil {
		return err
	}
	if d.tables == nil || !reflect.DeepEqual(kernel, d.kernel) {
		return errors.New("the rules are for other interfaces, routes or timeouts")
	}
	return d.renew(time.Now().Add(d.Lasting))
}

// Packets returns how many packets the rules have sent to each node: those that the node serves, and those of
// connections that this node does not know.
func (d *Driver) Packets() (steering.Packets, error) {
	p := steering.Packets{Steered: map[string]uint64{}, PassedOn: map[string]uint64{}}
	for _, t := range d.tables {
		counters, err := netfilter.Packets(t)
		if err != nil {
			return p, err
		}
		sum := p.PassedOn
		if t.Family == ruleset.Netdev {
			sum = p.Steered
		}
		for _, node := range d.applied.Nodes {
			if packets, counted := counters[rules.Counter(node)]; counted {
				sum[node] += packets
			}
		}
	}
	return p, nil
}

// Remove deletes the tables.
func (d *Driver) Remove() error {
	d.tables = nil
	return d.applier.Apply(rules.Absent(d.name())...)
}

// Leave deletes the tables, also those of an earlier process, when nothing is to steer on this node any more. If they have rules for the egress policy
// Required, all of them stay, and what is not such a rule expires: nobody said that pods may now use the address of their node.
func (d *Driver) Leave() error {
	for _, t := range rules.Absent(d.name()) {
		if guards, err := netfilter.HasChain(t, rules.Guard); guards || err != nil {
			return err
		}
	}
	return d.Remove()
}
