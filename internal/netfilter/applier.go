// Package netfilter keeps nftables tables of the kernel equal to values of package ruleset. It changes only the tables that it is
// given, needs CAP_NET_ADMIN, and waits for no answer of the kernel without a deadline.
//
// It writes the netlink messages itself, and takes only the expressions from github.com/google/nftables. That library can write
// neither "typeof" nor "fwd", and waits for ever if the kernel refuses a transaction as a whole.
package netfilter

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"heraldlb.io/herald/internal/ruleset"
)

// Applier remembers what it has written, so that it can write only what changes. It is not safe for concurrent use.
type Applier struct {
	written map[string]written // by Table.Title; a table that is missing here is unknown
}

// written is a table that the kernel has.
type written struct {
	ruleset.Table
	handle uint64 // the kernel gives each new table another one
}

// Apply changes tables of the kernel in one transaction, and removes those that are absent. After an error, they are unchanged.
// Callers must not change the tables afterwards.
//
// Tables that an earlier process has written, or that somebody else has changed, are replaced. What rules have remembered in
// their dynamic sets stays.
func (a *Applier) Apply(tables ...ruleset.Table) error {
	c := &conn{}
	defer c.close()
	if a.check(c) != nil {
		clear(a.written)
	}
	err := a.write(c, tables, true)
	if errors.As(err, new(refusal)) { // perhaps a set has the type of another version, or an interface has taken its chain with it
		clear(a.written)
		err = a.write(c, tables, false)
	}
	if err != nil {
		clear(a.written)
		return fmt.Errorf("change nftables' tables named %s: %w", tables[0].Name, err)
	}
	return nil
}

// Check returns an error if a table is no longer what Apply has written. The reload of a firewall can remove it, replace it with
// a saved one, or add the rules of a saved one.
func (a *Applier) Check() error {
	c := &conn{}
	defer c.close()
	return a.check(c)
}

func (a *Applier) check(c *conn) error {
	for _, t := range a.written {
		if t.Absent() {
			continue
		}
		handle, err := c.handle(t.Table)
		if err != nil {
			return fmt.Errorf("read nftables' table %s: %w", t.Title(), err)
		}
		rules, err := c.countRules(t.Table, t.Chains[0].Name)
		if err != nil {
			return fmt.Errorf("read nftables' table %s: %w", t.Title(), err)
		}
		if handle != t.handle || rules != len(t.Chains[0].Rules) {
			return fmt.Errorf("another program has changed nftables' table %s", t.Title())
		}
	}
	return nil
}

// write writes the tables. Those that cannot be updated are replaced, and keep their memory if that is asked for.
func (a *Applier) write(c *conn, tables []ruleset.Table, keepMemory bool) error {
	var b batch
	var fresh []ruleset.Table
	for _, t := range tables {
		was, known := a.written[t.Title()]
		switch {
		case t.Absent() && known && was.Absent():
		case t.Absent():
			b.deleteTable(t)
		case known && canUpdate(was.Table, t):
			b.update(was.Table, t)
		default:
			if err := b.replace(c, t, keepMemory); err != nil {
				return err
			}
			fresh = append(fresh, t)
		}
	}
	if err := c.commit(&b); err != nil {
		return err
	}
	if a.written == nil {
		a.written = map[string]written{}
	}
	for _, t := range tables {
		a.written[t.Title()] = written{t, a.written[t.Title()].handle}
	}
	for _, t := range fresh {
		handle, err := c.handle(t)
		if err != nil {
			return err
		}
		a.written[t.Title()] = written{t, handle}
	}
	return nil
}

// canUpdate reports whether one table can become the other in place. The kernel changes neither the type of a set nor a hook.
func canUpdate(was, is ruleset.Table) bool {
	sets, chains := setsOf(was), chainsOf(was)
	otherType := func(s ruleset.Set) bool {
		old, exists := sets[s.Name]
		old.Elements, s.Elements = nil, nil
		return exists && !reflect.DeepEqual(old, s)
	}
	otherHook := func(c ruleset.Chain) bool {
		old, exists := chains[c.Name]
		return exists && old.Hook != c.Hook
	}
	return !was.Absent() && !slices.ContainsFunc(is.Sets, otherType) && !slices.ContainsFunc(is.Chains, otherHook)
}

// Try returns an error if the kernel refuses a table. It adds the table and removes it in the same transaction.
func Try(t ruleset.Table) error {
	c := &conn{}
	defer c.close()
	var b batch
	b.addTable(t)
	b.update(ruleset.Table{}, t)
	b.deleteTable(t)
	return c.commit(&b)
}
