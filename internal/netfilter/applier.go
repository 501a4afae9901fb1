// Package netfilter keeps nftables tables of the kernel equal to values of package ruleset. It changes only the tables that it is
// given, needs CAP_NET_ADMIN, and waits for no answer of the kernel without a deadline.
//
// It writes the netlink messages itself, and takes only the expressions from github.com/google/nftables. That library can write
// neither "typeof" nor "fwd", and waits for ever if the kernel refuses a transaction as a whole.
package netfilter

import (
	"errors"
	"fmt"
	"slices"

	"heraldlb.io/herald/internal/ruleset"
)

// Applier remembers what it has written, so that it can write only what changes. It is not safe for concurrent use.
type Applier struct {
	written map[string]written // by Table.Title; a table that is missing here is unknown
}

// written is a table that the kernel has.
type written struct {
	contents
	head   ruleset.Table // with only its first chain
	handle uint64        // the kernel gives each new table another one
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

// Extends reports whether parts of the tables that Apply has written have all of their hooks, and differ in no chain that exists.
func (a *Applier) Extends(parts ...ruleset.Table) bool {
	return !slices.ContainsFunc(parts, func(part ruleset.Table) bool {
		was := a.written[part.Title()]
		return !was.canBecome(part) || !was.hasRulesOf(part)
	})
}

// Amend is like Apply for parts of the tables that it has written, and costs only as much as these. It deletes nothing but the
// keys in Set.Without. Sets with Ranges must be complete. After an error, only Apply works.
func (a *Applier) Amend(parts ...ruleset.Table) error {
	c := &conn{}
	defer c.close()
	err := a.amend(c, parts)
	if err != nil {
		clear(a.written)
	}
	return err
}

func (a *Applier) amend(c *conn, parts []ruleset.Table) error {
	if err := a.check(c); err != nil {
		return err
	}
	var b batch
	for _, part := range parts {
		was := a.written[part.Title()]
		if !was.canBecome(part) {
			return fmt.Errorf("nftables' table %s must be written as a whole", part.Title())
		}
		b.amend(was.contents, part)
	}
	if err := c.commit(&b); err != nil {
		return fmt.Errorf("change nftables' tables named %s: %w", parts[0].Name, err)
	}
	for _, part := range parts {
		a.written[part.Title()].add(part)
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
	for _, was := range a.written {
		t := was.head
		if t.Absent() {
			continue
		}
		handle, err := c.handle(t)
		if err != nil {
			return fmt.Errorf("read nftables' table %s: %w", t.Title(), err)
		}
		rules, err := c.countRules(t, t.Chains[0].Name)
		if err != nil {
			return fmt.Errorf("read nftables' table %s: %w", t.Title(), err)
		}
		if handle != was.handle || rules != len(was.chains[t.Chains[0].Name].Rules) {
			return fmt.Errorf("another program has changed nftables' table %s", t.Title())
		}
	}
	return nil
}

// write writes the tables. Those that cannot be updated are replaced, and keep their memory if that is asked for.
func (a *Applier) write(c *conn, tables []ruleset.Table, keepMemory bool) (err error) {
	var b batch
	next := make([]written, len(tables))
	for i, t := range tables {
		was, known := a.written[t.Title()]
		is := &next[i]
		is.head = ruleset.Table{Family: t.Family, Name: t.Name, Chains: slices.Clone(t.Chains[:min(len(t.Chains), 1)])}
		switch {
		case t.Absent() && known && was.head.Absent():
		case t.Absent():
			b.deleteTable(t)
		case was.canBecome(t):
			is.contents, is.handle = b.update(was.contents, t), was.handle
		default:
			if is.contents, err = b.replace(c, t, keepMemory); err != nil {
				return err
			}
		}
	}
	if err := c.commit(&b); err != nil {
		return err
	}
	if a.written == nil {
		a.written = map[string]written{}
	}
	for _, is := range next {
		if isFresh := is.handle == 0 && !is.head.Absent(); isFresh {
			if is.handle, err = c.handle(is.head); err != nil {
				return err
			}
		}
		a.written[is.head.Title()] = is
	}
	return nil
}

// Try returns an error if the kernel refuses a table. It adds the table and removes it in the same transaction.
func Try(t ruleset.Table) error {
	c := &conn{}
	defer c.close()
	var b batch
	b.addTable(t)
	b.update(contents{}, t)
	b.deleteTable(t)
	return c.commit(&b)
}
