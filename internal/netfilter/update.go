package netfilter

import (
	"errors"
	"reflect"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// update adds the differences between two tables. Things are created before references to them, and deleted after.
func (b *batch) update(was, is ruleset.Table) {
	b.create(was, is)
	oldSets, oldChains := setsOf(was), chainsOf(was)
	for _, s := range is.Sets {
		removed, added := changedElements(oldSets[s.Name].Elements, s.Elements)
		if s.Ranges && len(removed) > 0 { // adjacent ranges have elements with the same key
			b.flushSet(is, s.Name)
			removed, added = nil, s.Elements
		}
		b.elements(unix.NFT_MSG_DELSETELEM, is, s, 0, removed)
		b.elements(unix.NFT_MSG_NEWSETELEM, is, s, 0, added)
	}
	for _, c := range is.Chains {
		old, exists := oldChains[c.Name]
		if reflect.DeepEqual(old.Rules, c.Rules) {
			continue
		}
		if exists {
			b.flushChain(is, c.Name)
		}
		for _, r := range c.Rules {
			b.addRule(is, c.Name, r)
		}
	}
	b.deleteUnused(was, is)
}

// create adds the counters, chains and sets that are new. They are empty.
func (b *batch) create(was, is ruleset.Table) {
	oldSets, oldChains := setsOf(was), chainsOf(was)
	for _, name := range is.Counters {
		if !slices.Contains(was.Counters, name) {
			b.counter(unix.NFT_MSG_NEWOBJ, is, name)
		}
	}
	for _, c := range is.Chains {
		if _, exists := oldChains[c.Name]; !exists {
			b.addChain(is, c)
		}
	}
	for _, s := range is.Sets {
		if _, exists := oldSets[s.Name]; !exists {
			b.addSet(is, s, 0)
		}
	}
}

// deleteUnused deletes the chains, sets and counters that the table no longer has.
func (b *batch) deleteUnused(was, is ruleset.Table) {
	sets, chains := setsOf(is), chainsOf(is)
	var unused []string
	for _, c := range was.Chains {
		if _, stays := chains[c.Name]; !stays {
			b.flushChain(is, c.Name)
			unused = append(unused, c.Name)
		}
	}
	for _, s := range was.Sets {
		if _, stays := sets[s.Name]; !stays {
			b.deleteSet(is, s.Name)
		}
	}
	for _, name := range unused {
		b.deleteChain(is, name)
	}
	for _, name := range was.Counters {
		if !slices.Contains(is.Counters, name) {
			b.counter(unix.NFT_MSG_DELOBJ, is, name)
		}
	}
}

// replace writes a table, whatever the kernel has. With keepMemory, the dynamic sets keep the elements that the kernel has.
func (b *batch) replace(c *conn, t ruleset.Table, keepMemory bool) error {
	memory := ruleset.Table{Family: t.Family, Name: t.Name}
	for _, s := range t.Sets {
		if keepMemory && s.Dynamic() {
			memory.Sets = append(memory.Sets, s)
		}
	}
	if len(memory.Sets) == 0 {
		b.deleteTable(t)
		b.addTable(t)
		b.update(ruleset.Table{}, t)
		return nil
	}
	found, err := c.outline(t)
	if err != nil {
		return err
	}
	b.addTable(t)
	b.deleteUnused(found, memory)
	b.update(ruleset.Table{}, t)
	foundSets := setsOf(found)
	for _, s := range memory.Sets {
		if _, exists := foundSets[s.Formerly]; exists {
			err = errors.Join(err, b.takeOver(c, t, s))
		}
	}
	return err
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
func changedElements(was, is []ruleset.Element) (removed, added []ruleset.Element) {
	if slices.Equal(was, is) {
		return nil, nil
	}
	unused := make(map[ruleset.Element]bool, len(was))
	for _, e := range was {
		unused[e] = true
	}
	for _, e := range is {
		if unused[e] {
			delete(unused, e)
		} else {
			added = append(added, e)
		}
	}
	for e := range unused {
		removed = append(removed, ruleset.Element{Key: e.Key})
	}
	return removed, added
}

func setsOf(t ruleset.Table) map[string]ruleset.Set {
	out := make(map[string]ruleset.Set, len(t.Sets))
	for _, s := range t.Sets {
		out[s.Name] = s
	}
	return out
}

func chainsOf(t ruleset.Table) map[string]ruleset.Chain {
	out := make(map[string]ruleset.Chain, len(t.Chains))
	for _, c := range t.Chains {
		out[c.Name] = c
	}
	return out
}
