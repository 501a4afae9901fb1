package netfilter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// This file has the messages of linux/netfilter/nf_tables.h.

const (
	headerSize     = 4 // of struct nfgenmsg
	attributeTable = 1 // the name of the table, in each kind of message
	objectCounter  = 1 // NFT_OBJECT_COUNTER
	hookEgress     = 1 // NF_NETDEV_EGRESS

	// maxElements is the maximum number of elements in one attribute, whose length has 16 bits.
	maxElements = 200
)

var families = map[ruleset.Family]byte{
	ruleset.IPv4: unix.NFPROTO_IPV4, ruleset.IPv6: unix.NFPROTO_IPV6, ruleset.Netdev: unix.NFPROTO_NETDEV,
}

var hooks = map[ruleset.Point]uint32{
	ruleset.Ingress: unix.NF_NETDEV_INGRESS, ruleset.Egress: hookEgress,
	ruleset.Prerouting: unix.NF_INET_PRE_ROUTING, ruleset.Forwarding: unix.NF_INET_FORWARD,
	ruleset.Output: unix.NF_INET_LOCAL_OUT, ruleset.Postrouting: unix.NF_INET_POST_ROUTING,
}

const verdictDrop, verdictAccept = 0, 1 // NF_DROP, NF_ACCEPT

var verdicts = map[string]int32{
	"drop": verdictDrop, "accept": verdictAccept, "return": unix.NFT_RETURN, "jump": unix.NFT_JUMP, "goto": unix.NFT_GOTO,
}

type attributes struct{ *netlink.AttributeEncoder }

func newAttributes() *attributes {
	a := netlink.NewAttributeEncoder()
	a.ByteOrder = binary.BigEndian
	return &attributes{a}
}

func (a *attributes) nest(kind uint16, encode func(*attributes)) {
	a.Nested(kind, func(inner *netlink.AttributeEncoder) error {
		encode(&attributes{inner})
		return nil
	})
}

// named encodes only the name of something.
func named(kind uint16, name string) func(*attributes) {
	return func(a *attributes) { a.String(kind, name) }
}

// newMessage returns a message about a table. encode adds further attributes, and can be nil.
func newMessage(kind int, flags netlink.HeaderFlags, t ruleset.Table, encode func(*attributes)) (netlink.Message, error) {
	a := newAttributes()
	a.String(attributeTable, t.Name)
	if encode != nil {
		encode(a)
	}
	data, err := a.Encode()
	return netlink.Message{
		Header: netlink.Header{Type: netlink.HeaderType(unix.NFNL_SUBSYS_NFTABLES<<8 | kind), Flags: netlink.Request | flags},
		Data:   append([]byte{families[t.Family], unix.NFNETLINK_V0, 0, 0}, data...),
	}, err
}

// batch collects the messages of a transaction.
type batch struct {
	messages []netlink.Message
	subjects []fmt.Stringer // what each message is about, for errors
	sets     uint32         // the last ID of a set
	err      error
}

// subject is something in a table, such as a chain. It is only printed after an error.
type subject struct {
	kind string
	what any
}

func (s subject) String() string { return fmt.Sprintf("the %s '%v'", s.kind, s.what) }

func (b *batch) add(kind int, flags netlink.HeaderFlags, t ruleset.Table, about subject, encode func(*attributes)) {
	m, err := newMessage(kind, flags, t, encode)
	b.messages, b.subjects, b.err = append(b.messages, m), append(b.subjects, about), errors.Join(b.err, err)
}

func (b *batch) addTable(t ruleset.Table) {
	b.add(unix.NFT_MSG_NEWTABLE, netlink.Create, t, subject{"table", t.Title()}, nil)
}

// deleteTable deletes a table if it exists.
func (b *batch) deleteTable(t ruleset.Table) {
	b.addTable(t)
	b.add(unix.NFT_MSG_DELTABLE, 0, t, subject{"removal of the table", t.Title()}, nil)
}

func (b *batch) addChain(t ruleset.Table, c ruleset.Chain) {
	b.add(unix.NFT_MSG_NEWCHAIN, netlink.Create, t, subject{"chain", c.Name}, func(a *attributes) {
		a.String(unix.NFTA_CHAIN_NAME, c.Name)
		if c.Hook == (ruleset.Hook{}) {
			return
		}
		a.String(unix.NFTA_CHAIN_TYPE, string(c.Hook.Type))
		a.nest(unix.NFTA_CHAIN_HOOK, func(a *attributes) {
			a.Uint32(unix.NFTA_HOOK_HOOKNUM, hooks[c.Hook.At])
			a.Int32(unix.NFTA_HOOK_PRIORITY, int32(c.Hook.Priority))
			if c.Hook.Device.Name != "" {
				a.String(unix.NFTA_HOOK_DEV, c.Hook.Device.Name)
			}
		})
	})
}

func (b *batch) flushChain(t ruleset.Table, name string) {
	b.add(unix.NFT_MSG_DELRULE, 0, t, subject{"flush of the chain", name}, named(unix.NFTA_RULE_CHAIN, name))
}

func (b *batch) deleteChain(t ruleset.Table, name string) {
	b.add(unix.NFT_MSG_DELCHAIN, 0, t, subject{"removal of the chain", name}, named(unix.NFTA_CHAIN_NAME, name))
}

func (b *batch) addRule(t ruleset.Table, chain string, r ruleset.Rule) {
	expressions := compile(b, t, r)
	b.add(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, t, subject{"rule", r}, func(a *attributes) {
		a.String(unix.NFTA_RULE_CHAIN, chain)
		a.nest(unix.NFTA_RULE_EXPRESSIONS, func(a *attributes) {
			for _, e := range expressions {
				a.Bytes(unix.NLA_F_NESTED|unix.NFTA_LIST_ELEM, e)
			}
		})
		if r.Comment != "" {
			a.Bytes(unix.NFTA_RULE_USERDATA, userdata.AppendString(nil, userdata.TypeComment, r.Comment))
		}
	})
}

// counter adds or deletes a counter.
func (b *batch) counter(kind int, t ruleset.Table, name string) {
	b.add(kind, 0, t, subject{"counter", name}, func(a *attributes) {
		a.String(unix.NFTA_OBJ_NAME, name)
		a.Uint32(unix.NFTA_OBJ_TYPE, objectCounter)
		a.nest(unix.NFTA_OBJ_DATA, func(*attributes) {})
	})
}

// addSet adds an empty set, and returns its ID in this transaction.
func (b *batch) addSet(t ruleset.Table, s ruleset.Set, flags uint32) uint32 {
	b.sets++
	b.add(unix.NFT_MSG_NEWSET, netlink.Create, t, subject{"set", s.Name}, func(a *attributes) {
		key := keyType(s.Key)
		a.String(unix.NFTA_SET_NAME, s.Name)
		a.Uint32(unix.NFTA_SET_ID, b.sets)
		a.Uint32(unix.NFTA_SET_KEY_TYPE, key.ID)
		a.Uint32(unix.NFTA_SET_KEY_LEN, key.Size)
		if s.Data != nil {
			flags |= unix.NFT_SET_MAP
			a.Uint32(unix.NFTA_SET_DATA_TYPE, s.Data.Type.ID)
			a.Uint32(unix.NFTA_SET_DATA_LEN, s.Data.Type.Size)
		}
		if s.Dynamic() {
			flags |= unix.NFT_SET_EVAL | unix.NFT_SET_TIMEOUT
			a.nest(unix.NFTA_SET_DESC, func(a *attributes) { a.Uint32(unix.NFTA_SET_DESC_SIZE, uint32(s.Size)) })
		}
		if s.Ranges {
			flags |= unix.NFT_SET_INTERVAL
		}
		a.Uint32(unix.NFTA_SET_FLAGS, flags)
		a.Bytes(unix.NFTA_SET_USERDATA, describe(s))
	})
	return b.sets
}

func (b *batch) deleteSet(t ruleset.Table, name string) {
	b.add(unix.NFT_MSG_DELSET, 0, t, subject{"removal of the set", name}, named(unix.NFTA_SET_NAME, name))
}

func (b *batch) flushSet(t ruleset.Table, name string) {
	b.add(unix.NFT_MSG_DELSETELEM, 0, t, subject{"flush of the set", name}, named(unix.NFTA_SET_ELEM_LIST_SET, name))
}

// elements adds or deletes elements. id is that of a set without a name of its own, or 0.
func (b *batch) elements(kind int, t ruleset.Table, s ruleset.Set, id uint32, elements []ruleset.Element) {
	for some := range slices.Chunk(elements, maxElements) {
		b.add(kind, 0, t, subject{"elements of the set", s.Name}, func(a *attributes) {
			a.String(unix.NFTA_SET_ELEM_LIST_SET, s.Name)
			a.Uint32(unix.NFTA_SET_ELEM_LIST_SET_ID, id)
			a.nest(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(a *attributes) {
				for _, e := range some {
					if s.Ranges {
						a.rangeElements(e)
					} else {
						a.nest(unix.NFTA_LIST_ELEM, func(a *attributes) { a.element(e) })
					}
				}
			})
		})
	}
}

// rangeElements adds an element for the first number of a range, and one for the number after it.
func (a *attributes) rangeElements(e ruleset.Element) {
	last := binary.BigEndian.Uint16([]byte(e.Key.Bytes[2:]))
	e.Key.Bytes = e.Key.Bytes[:2]
	a.nest(unix.NFTA_LIST_ELEM, func(a *attributes) { a.element(e) })
	if last < math.MaxUint16 {
		a.nest(unix.NFTA_LIST_ELEM, func(a *attributes) {
			a.element(ruleset.Element{Key: ruleset.Uint16(last + 1)})
			a.Uint32(unix.NFTA_SET_ELEM_FLAGS, unix.NFT_SET_ELEM_INTERVAL_END)
		})
	}
}

func (a *attributes) element(e ruleset.Element) {
	a.nest(unix.NFTA_SET_ELEM_KEY, func(a *attributes) { a.Bytes(unix.NFTA_DATA_VALUE, []byte(e.Key.Bytes)) })
	if e.Timeout > 0 {
		a.Uint64(unix.NFTA_SET_ELEM_TIMEOUT, uint64(e.Timeout.Milliseconds()))
	}
	switch data := e.Data.(type) {
	case ruleset.Value:
		a.nest(unix.NFTA_SET_ELEM_DATA, func(a *attributes) { a.Bytes(unix.NFTA_DATA_VALUE, []byte(data.Bytes)) })
	case ruleset.Verdict:
		a.nest(unix.NFTA_SET_ELEM_DATA, func(a *attributes) {
			a.nest(unix.NFTA_DATA_VERDICT, func(a *attributes) {
				a.Int32(unix.NFTA_VERDICT_CODE, verdicts[data.Kind])
				if data.Chain != "" {
					a.String(unix.NFTA_VERDICT_CHAIN, data.Chain)
				}
			})
		})
	}
}
