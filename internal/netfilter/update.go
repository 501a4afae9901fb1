package netfilter

import (
	"errors"
	"reflect"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// update adds the differences between what a table has and what it is to have, and returns the latter. Things are created before
// references to them, and deleted after.
func (b *batch) update(was contents, t ruleset.Table) contents {
	is := contentsOf(t)
	t.Sets = slices.Clone(t.Sets)
	for i, s := range t.Sets {
		t.Sets[i].Without = missing(was.sets[s.Name], is.sets[s.Name])
	}
	b.amend(was, t)
	b.deleteUnused(t, was, is)
	return is
}

// missing returns the keys that a set no longer has.
func missing(was, is setContents) (keys []ruleset.Value) {
	for key := range was.data {
		if _, stays := is.data[key]; !stays {
			keys = append(keys, ruleset.Value{Bytes: key})
		}
	}
	return keys
}

// amend adds what is new or different in a part of a table.
func (b *batch) amend(was contents, part ruleset.Table) {
	b.create(was, part)
	for _, s := range part.Sets {
		removed, added := changedElements(was.sets[s.Name], s)
		if s.Ranges && len(removed) > 0 { // adjacent ranges have elements with the same key
			b.flushSet(part, s.Name)
			removed, added = nil, s.Elements
		}
		b.elements(unix.NFT_MSG_DELSETELEM, part, s, 0, removed)
		b.elements(unix.NFT_MSG_NEWSETELEM, part, s, 0, added)
	}
	for _, c := range part.Chains {
		old, exists := was.chains[c.Name]
		if reflect.DeepEqual(old.Rules, c.Rules) {
			continue
		}
		if exists {
			b.flushChain(part, c.Name)
		}
		for _, r := range c.Rules {
			b.addRule(part, c.Name, r)
		}
	}
}

// create adds the counters, chains and sets that are new. They are empty.
func (b *batch) create(was contents, t ruleset.Table) {
	for _, name := range t.Counters {
		if !was.counters[name] {
			b.counter(unix.NFT_MSG_NEWOBJ, t, name)
		}
	}
	for _, c := range t.Chains {
		if _, exists := was.chains[c.Name]; !exists {
			b.addChain(t, c)
		}
	}
	for _, s := range t.Sets {
		if _, exists := was.sets[s.Name]; !exists {
			b.addSet(t, s, 0)
		}
	}
}

// deleteUnused deletes the chains, sets and counters that a table no longer has.
func (b *batch) deleteUnused(t ruleset.Table, was, is contents) {
	var unused []string
	for name := range was.chains {
		if _, stays := is.chains[name]; !stays {
			b.flushChain(t, name)
			unused = append(unused, name)
		}
	}
	for name := range was.sets {
		if _, stays := is.sets[name]; !stays {
			b.deleteSet(t, name)
		}
	}
	for _, name := range unused {
		b.deleteChain(t, name)
	}
	for name := range was.counters {
		if !is.counters[name] {
			b.counter(unix.NFT_MSG_DELOBJ, t, name)
		}
	}
}

// replace writes a table, whatever the kernel has. With keepMemory, the dynamic sets keep the elements that the kernel has.
func (b *batch) replace(c *conn, t ruleset.Table, keepMemory bool) (contents, error) {
	memory := ruleset.Table{Family: t.Family, Name: t.Name}
	for _, s := range t.Sets {
		if keepMemory && s.Dynamic() {
			memory.Sets = append(memory.Sets, s)
		}
	}
	if len(memory.Sets) == 0 {
		b.deleteTable(t)
		b.addTable(t)
		return b.update(contents{}, t), nil
	}
	outline, err := c.outline(t)
	if err != nil {
		return contents{}, err
	}
	found := contentsOf(outline)
	b.addTable(t)
	b.deleteUnused(t, found, contentsOf(memory))
	is := b.update(contents{}, t)
	for _, s := range memory.Sets {
		if _, exists := found.sets[s.Formerly]; exists {
			err = errors.Join(err, b.takeOver(c, t, s))
		}
	}
	return is, err
}

// takeOver adds the elements that the kernel has under the former name of a set.
func (b *batch) takeOver(c *conn, t ruleset.Table, s ruleset.Set) error {
	lists, err := c.get(unix.NFT_MSG_GETSETELEM, netlink.Dump, t, named(unix.NFTA_SET_ELEM_LIST_SET, s.Formerly))
	for _, list := range lists {
		b.add(unix.NFT_MSG_NEWSETELEM, 0, t, subject{"former elements of the set", s.Name}, func(a *attributes) {
			a.String(unix.NFTA_SET_ELEM_LIST_SET, s.Name)
			a.Bytes(unix.NLA_F_NESTED|unix.NFTA_SET_ELEM_LIST_ELEMENTS, list[unix.NFTA_SET_ELEM_LIST_ELEMENTS])
		})
	}
	return err
}

// changedElements returns what to remove from a set, and what to add then.
func changedElements(was setContents, is ruleset.Set) (removed, added []ruleset.Element) {
	if len(was.data) == 0 {
		return nil, is.Elements
	}
	for _, key := range is.Without {
		if _, exists := was.data[key.Bytes]; exists {
			removed = append(removed, ruleset.Element{Key: key})
		}
	}
	for _, e := range is.Elements {
		data, exists := was.data[e.Key.Bytes]
		if exists && data == e.Data {
			continue
		}
		if exists {
			removed = append(removed, ruleset.Element{Key: e.Key})
		}
		added = append(added, e)
	}
	return removed, added
}
