package netfilter

import (
	"errors"
	"fmt"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// attributeTableHandle is NFTA_TABLE_HANDLE.
const attributeTableHandle = 4

// HasTable reports whether the kernel has a table of this family and name.
func HasTable(t ruleset.Table) (bool, error) { return has(unix.NFT_MSG_GETTABLE, t, nil) }

// HasChain reports whether the kernel's table has a chain.
func HasChain(t ruleset.Table, name string) (bool, error) {
	return has(unix.NFT_MSG_GETCHAIN, t, named(unix.NFTA_CHAIN_NAME, name))
}

func has(kind int, t ruleset.Table, encode func(*attributes)) (bool, error) {
	c := &conn{}
	defer c.close()
	_, err := c.get(kind, 0, t, encode)
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return false, fmt.Errorf("read nftables' table %s: %w", t.Title(), err)
	}
	return err == nil, nil
}

// Packets returns the packets of each counter in the kernel's table.
func Packets(t ruleset.Table) (map[string]uint64, error) { return packets(t, netlink.Dump, nil) }

// Counter returns the packets of one counter in the kernel's table.
func Counter(t ruleset.Table, name string) (uint64, error) {
	one, err := packets(t, 0, func(a *attributes) {
		a.String(unix.NFTA_OBJ_NAME, name)
		a.Uint32(unix.NFTA_OBJ_TYPE, objectCounter)
	})
	return one[name], err
}

func packets(t ruleset.Table, flags netlink.HeaderFlags, encode func(*attributes)) (map[string]uint64, error) {
	c := &conn{}
	defer c.close()
	counters, err := c.get(unix.NFT_MSG_GETOBJ, flags, t, encode)
	out := make(map[string]uint64, len(counters))
	for _, counter := range counters {
		data, malformed := parseAnswer(counter[unix.NFTA_OBJ_DATA])
		out[counter.text(unix.NFTA_OBJ_NAME)], err = data.number(unix.NFTA_COUNTER_PACKETS), errors.Join(err, malformed)
	}
	if err != nil {
		return nil, fmt.Errorf("read counters of nftables' table %s: %w", t.Title(), err)
	}
	return out, nil
}

// Keys returns the keys of a set in the kernel's table, each like the Bytes of a ruleset.Value.
func Keys(t ruleset.Table, set string) (keys []string, err error) {
	c := &conn{}
	defer c.close()
	lists, err := c.get(unix.NFT_MSG_GETSETELEM, netlink.Dump, t, named(unix.NFTA_SET_ELEM_LIST_SET, set))
	for _, list := range lists {
		elements, badList := netlink.UnmarshalAttributes(list[unix.NFTA_SET_ELEM_LIST_ELEMENTS])
		err = errors.Join(err, badList)
		for _, e := range elements {
			element, badElement := parseAnswer(e.Data)
			key, badKey := parseAnswer(element[unix.NFTA_SET_ELEM_KEY])
			keys, err = append(keys, string(key[unix.NFTA_DATA_VALUE])), errors.Join(err, badElement, badKey)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read set %s of nftables' table %s: %w", set, t.Title(), err)
	}
	return keys, nil
}

func (c *conn) handle(t ruleset.Table) (uint64, error) {
	tables, err := c.get(unix.NFT_MSG_GETTABLE, 0, t, nil)
	if err != nil || len(tables) == 0 {
		return 0, err
	}
	return tables[0].number(attributeTableHandle), nil
}

func (c *conn) countRules(t ruleset.Table, chain string) (int, error) {
	rules, err := c.get(unix.NFT_MSG_GETRULE, netlink.Dump, t, named(unix.NFTA_RULE_CHAIN, chain))
	return len(rules), err
}

// outline returns the kernel's table with only the names of its chains, sets and counters.
func (c *conn) outline(t ruleset.Table) (ruleset.Table, error) {
	out := ruleset.Table{Family: t.Family, Name: t.Name}
	sets, err := c.get(unix.NFT_MSG_GETSET, netlink.Dump, t, nil)
	if errors.Is(err, unix.ENOENT) {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	for _, s := range sets {
		if s.number(unix.NFTA_SET_FLAGS)&unix.NFT_SET_ANONYMOUS == 0 { // these go with their rule
			out.Sets = append(out.Sets, ruleset.Set{Name: s.text(unix.NFTA_SET_NAME)})
		}
	}
	chains, err := c.get(unix.NFT_MSG_GETCHAIN, netlink.Dump, t, nil)
	if err != nil {
		return out, err
	}
	for _, chain := range chains {
		out.Chains = append(out.Chains, ruleset.Chain{Name: chain.text(unix.NFTA_CHAIN_NAME)})
	}
	counters, err := c.get(unix.NFT_MSG_GETOBJ, netlink.Dump, t, nil)
	for _, counter := range counters {
		out.Counters = append(out.Counters, counter.text(unix.NFTA_OBJ_NAME))
	}
	return out, err
}
