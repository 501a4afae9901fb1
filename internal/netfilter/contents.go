package netfilter

import (
	"fmt"
	"reflect"
	"slices"

	"heraldlb.io/herald/internal/ruleset"
)

// contents is what a table has, by name. The zero value is an empty table.
type contents struct {
	counters map[string]bool
	chains   map[string]ruleset.Chain
	sets     map[string]setContents
	hooks    int // how many chains have one
}

// setContents is what a set has.
type setContents struct {
	declaration ruleset.Set
	data        map[string]fmt.Stringer // by the bytes of each key
}

func contentsOf(t ruleset.Table) contents {
	c := contents{counters: map[string]bool{}, chains: map[string]ruleset.Chain{}, sets: map[string]setContents{}, hooks: hooksOf(t)}
	c.add(t)
	return c
}

// add adds a part of the table.
func (c contents) add(part ruleset.Table) {
	for _, name := range part.Counters {
		c.counters[name] = true
	}
	for _, chain := range part.Chains {
		c.chains[chain.Name] = chain
	}
	for _, s := range part.Sets {
		if _, exists := c.sets[s.Name]; !exists {
			c.sets[s.Name] = setContents{declarationOf(s), make(map[string]fmt.Stringer, len(s.Elements))}
		}
		data := c.sets[s.Name].data
		for _, key := range s.Without {
			delete(data, key.Bytes)
		}
		for _, e := range s.Elements {
			data[e.Key.Bytes] = e.Data
		}
	}
}

// canBecome reports whether the table can become another one in place. The kernel changes neither the type of a set nor a hook.
func (c contents) canBecome(t ruleset.Table) bool {
	otherType := func(s ruleset.Set) bool {
		old, exists := c.sets[s.Name]
		return exists && !reflect.DeepEqual(old.declaration, declarationOf(s))
	}
	otherHook := func(chain ruleset.Chain) bool {
		old, exists := c.chains[chain.Name]
		return exists && old.Hook != chain.Hook
	}
	return len(c.chains) > 0 && !slices.ContainsFunc(t.Sets, otherType) && !slices.ContainsFunc(t.Chains, otherHook)
}

// hasRulesOf reports whether a part has the same hooks, and changes no chain.
func (c contents) hasRulesOf(part ruleset.Table) bool {
	differs := func(chain ruleset.Chain) bool {
		if old, exists := c.chains[chain.Name]; exists {
			return !reflect.DeepEqual(old.Rules, chain.Rules)
		}
		return hasHook(chain)
	}
	return hooksOf(part) == c.hooks && !slices.ContainsFunc(part.Chains, differs)
}

func declarationOf(s ruleset.Set) ruleset.Set {
	s.Elements, s.Without = nil, nil
	return s
}

func hasHook(c ruleset.Chain) bool { return c.Hook != (ruleset.Hook{}) }

func hooksOf(t ruleset.Table) (n int) {
	for _, c := range t.Chains {
		if hasHook(c) {
			n++
		}
	}
	return n
}
