package netfilter

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// load loads expressions one after the other, and returns the register of each. Before that, it checks that the packet has
// their fields.
func (c *compiler) load(expressions ...ruleset.Expression) (registers []uint32) {
	for _, e := range expressions {
		c.require(fieldsOf(e)...)
	}
	next := uint32(first)
	for _, e := range expressions {
		registers = append(registers, next)
		next += c.loadInto(next, e)
	}
	return registers
}

// require checks the conditions of fields, unless the rule or the table's family has done that.
func (c *compiler) require(fields ...*ruleset.Field) {
	for _, f := range fields {
		for _, need := range f.Needs {
			byFamily := need.Left == ruleset.Protocol && c.table.Family != ruleset.Netdev
			if !byFamily && !slices.Contains(c.checked, need) {
				c.match(need)
			}
		}
	}
}

func fieldsOf(expression ruleset.Expression) []*ruleset.Field {
	switch e := expression.(type) {
	case *ruleset.Field:
		return []*ruleset.Field{e}
	case ruleset.Concat:
		return e
	case ruleset.Both:
		return slices.Concat(fieldsOf(e.First), fieldsOf(e.Second))
	case ruleset.Masked:
		return fieldsOf(e.Field)
	case ruleset.Inverted:
		return fieldsOf(e.Field)
	case ruleset.Hash:
		return e.Of
	case ruleset.Mapped:
		return fieldsOf(e.Key)
	}
	return nil
}

// loadInto loads an expression, and returns how many registers it takes.
func (c *compiler) loadInto(register uint32, expression ruleset.Expression) (taken uint32) {
	switch e := expression.(type) {
	case *ruleset.Field:
		c.read(register, e)
		if e.Mask != "" {
			c.emit(mask(register, e.Mask))
		}
		return words(e.Type.Size)
	case ruleset.Value:
		c.emit(&expr.Immediate{Register: register, Data: []byte(e.Bytes)})
		return words(uint32(len(e.Bytes)))
	case ruleset.Concat:
		for _, f := range e {
			taken += c.loadInto(register+taken, f)
		}
		return taken
	case ruleset.Both:
		taken = c.loadInto(register, e.First)
		return taken + c.loadInto(register+taken, e.Second)
	case ruleset.Masked:
		taken = c.loadInto(register, e.Field)
		c.emit(mask(register, e.Mask.Bytes))
		return taken
	case ruleset.Inverted:
		taken = c.loadInto(register, e.Field)
		ones := bytes.Repeat([]byte{0xff}, int(e.Field.Type.Size))
		c.emit(&expr.Bitwise{SourceRegister: register, DestRegister: register, Len: e.Field.Type.Size, Mask: ones, Xor: ones})
		return taken
	case ruleset.Hash:
		length := 4 * c.loadInto(register, e.Of)
		c.emit(&expr.Hash{Type: expr.HashTypeJenkins, SourceRegister: register, DestRegister: register,
			Length: length, Modulus: uint32(e.Modulus), Seed: e.Seed})
		return 1
	case ruleset.Random:
		c.emit(&expr.Numgen{Type: unix.NFT_NG_RANDOM, Register: register, Modulus: uint32(e.Modulus)})
		return 1
	case ruleset.Mapped:
		const largestValue = 16 // an IPv6 address
		c.loadInto(register, e.Key)
		c.emit(&expr.Lookup{SourceRegister: register, DestRegister: register, IsDestRegSet: true, SetName: e.Map})
		return words(largestValue)
	}
	c.batch.err = fmt.Errorf("no encoding for the expression %s", expression)
	return 0
}

func (c *compiler) read(register uint32, f *ruleset.Field) {
	const present = 1        // NFT_EXTHDR_F_PRESENT
	const maxSegmentSize = 2 // RFC 9293, section 3.2
	switch f.Source {
	case ruleset.TCPOption:
		c.emit(&expr.Exthdr{Op: expr.ExthdrOpTcpopt, DestRegister: register, Type: maxSegmentSize, Offset: f.Key, Len: f.Type.Size})
	case ruleset.FragmentHeader:
		c.emit(&expr.Exthdr{Op: expr.ExthdrOpIpv6, DestRegister: register, Type: unix.IPPROTO_FRAGMENT, Offset: f.Key, Len: f.Type.Size})
	case ruleset.FragmentPresence:
		c.emit(&expr.Exthdr{Op: expr.ExthdrOpIpv6, DestRegister: register, Type: unix.IPPROTO_FRAGMENT, Len: 1, Flags: present})
	case ruleset.Meta:
		c.emit(&expr.Meta{Key: expr.MetaKey(f.Key), Register: register})
	case ruleset.Conntrack:
		c.emit(&expr.Ct{Key: expr.CtKey(f.Key), Register: register})
	case ruleset.OriginalTuple:
		c.emitOwn("ct", func(a *attributes) {
			a.Uint32(unix.NFTA_CT_KEY, f.Key)
			a.Uint32(unix.NFTA_CT_DREG, register)
			a.Uint8(unix.NFTA_CT_DIRECTION, 0) // IP_CT_DIR_ORIGINAL
		})
	case ruleset.Route:
		c.emit(&expr.Rt{Key: expr.RtKey(f.Key), Register: register})
	case ruleset.FIB:
		c.emit(&expr.Fib{Register: register, ResultOIF: true, FlagDADDR: true, FlagIIF: true})
	default:
		c.emit(&expr.Payload{Base: expr.PayloadBase(f.Source), Offset: f.Key, Len: f.Type.Size, DestRegister: register})
	}
}
