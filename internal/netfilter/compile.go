package netfilter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// first is the first register. Each has four bytes, and larger values continue in the next ones. Each statement begins here,
// because nft can list no value that one statement leaves for another.
const first = unix.NFT_REG32_00

// compiler translates a rule into the kernel's expressions.
type compiler struct {
	batch   *batch
	table   ruleset.Table
	checked []ruleset.Match // the conditions of fields that the rule has checked so far
	out     [][]byte
}

// compile returns the encoded expressions of a rule. It adds sets that belong to the rule to the batch.
func compile(b *batch, t ruleset.Table, r ruleset.Rule) [][]byte {
	c := &compiler{batch: b, table: t}
	for _, s := range r.Statements {
		c.statement(s)
	}
	return c.out
}

func (c *compiler) emit(expressions ...expr.Any) {
	for _, e := range expressions {
		encoded, err := expr.Marshal(families[c.table.Family], e)
		c.out, c.batch.err = append(c.out, encoded), errors.Join(c.batch.err, err)
	}
}

// emitOwn encodes an expression that the library lacks.
func (c *compiler) emitOwn(name string, encode func(*attributes)) {
	a := newAttributes()
	a.String(unix.NFTA_EXPR_NAME, name)
	a.nest(unix.NFTA_EXPR_DATA, encode)
	encoded, err := a.Encode()
	c.out, c.batch.err = append(c.out, encoded), errors.Join(c.batch.err, err)
}

var operators = map[ruleset.Operator]expr.CmpOp{
	ruleset.Equal: expr.CmpOpEq, ruleset.NotEqual: expr.CmpOpNeq, ruleset.Less: expr.CmpOpLt, ruleset.Greater: expr.CmpOpGt,
}

var changes = map[ruleset.Change]uint32{
	ruleset.Add: unix.NFT_DYNSET_OP_ADD, ruleset.Update: unix.NFT_DYNSET_OP_UPDATE, ruleset.Delete: 2, // NFT_DYNSET_OP_DELETE
}

func (c *compiler) statement(statement ruleset.Statement) {
	switch s := statement.(type) {
	case ruleset.Match:
		c.match(s)
	case ruleset.Between:
		c.loadOrdered(s.Field)
		c.emit(compare(expr.CmpOpGte, ordered(s.Field, s.First)), compare(expr.CmpOpLte, ordered(s.Field, s.Last)))
	case ruleset.InPrefix:
		c.load(s.Field)
		if !s.Prefix.IsSingleIP() {
			c.emit(mask(first, string(net.CIDRMask(s.Prefix.Bits(), s.Prefix.Addr().BitLen()))))
		}
		c.emit(compare(expr.CmpOpEq, s.Prefix.Masked().Addr().AsSlice()))
	case ruleset.AnyFlag:
		c.load(ruleset.Masked{Field: s.Field, Mask: s.Flags})
		c.emit(compare(expr.CmpOpNeq, make([]byte, s.Field.Type.Size)))
	case ruleset.FlagsDiffer:
		c.match(ruleset.IsNot(ruleset.Masked{Field: s.Field, Mask: s.Among}, s.From))
	case ruleset.OneOf:
		c.oneOf(s)
	case ruleset.InSet:
		c.load(s.Key)
		c.emit(&expr.Lookup{SourceRegister: first, SetName: s.Set, Invert: s.Not})
	case ruleset.OverLimit:
		c.emit(&expr.Limit{Type: expr.LimitTypePkts, Over: true, Unit: expr.LimitTimeSecond,
			Rate: uint64(s.PerSecond), Burst: uint32(s.Burst)})
	case ruleset.Verdict:
		c.emit(&expr.Verdict{Kind: expr.VerdictKind(verdicts[s.Kind]), Chain: s.Chain})
	case ruleset.VerdictMap:
		c.load(s.Key)
		c.emit(&expr.Lookup{SourceRegister: first, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: s.Map})
	case ruleset.Assign:
		c.assign(s)
	case ruleset.Remember:
		c.remember(s)
	case ruleset.Count:
		c.emit(&expr.Objref{Type: objectCounter, Name: s.Counter})
	case ruleset.Copy:
		c.copy(s)
	case ruleset.Forward:
		c.load(s.Device.Value())
		c.emitOwn("fwd", func(a *attributes) { a.Uint32(unix.NFTA_FWD_SREG_DEV, first) })
	case ruleset.SourceNAT:
		c.sourceNAT(s)
	case ruleset.DestNAT:
		c.load(ruleset.Address(s.Address))
		c.emit(&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(families[c.table.Family]), RegAddrMin: first})
	default:
		c.batch.err = fmt.Errorf("no encoding for the statement %s", s)
	}
}

func compare(operator expr.CmpOp, data []byte) expr.Any {
	return &expr.Cmp{Op: operator, Register: first, Data: data}
}

func mask(register uint32, bits string) expr.Any {
	return &expr.Bitwise{SourceRegister: register, DestRegister: register,
		Len: uint32(len(bits)), Mask: []byte(bits), Xor: make([]byte, len(bits))}
}

func (c *compiler) match(m ruleset.Match) {
	field, isField := m.Left.(*ruleset.Field)
	if isField && (m.Operator == ruleset.Less || m.Operator == ruleset.Greater) {
		c.loadOrdered(field)
		c.emit(compare(operators[m.Operator], ordered(field, m.Right)))
		return
	}
	c.load(m.Left)
	c.emit(compare(operators[m.Operator], []byte(m.Right.Bytes)))
	if isField {
		c.checked = append(c.checked, m)
	}
}

// loadOrdered loads a field with its most significant byte first, because the kernel compares byte by byte.
func (c *compiler) loadOrdered(f *ruleset.Field) {
	c.load(f)
	if f.Type.HostOrder {
		c.emit(&expr.Byteorder{SourceRegister: first, DestRegister: first, Op: expr.ByteorderHton, Len: f.Type.Size, Size: f.Type.Size})
	}
}

// ordered returns a value of a field with its most significant byte first.
func ordered(f *ruleset.Field, v ruleset.Value) []byte {
	out := []byte(v.Bytes)
	if littleEndian := binary.NativeEndian.Uint16([]byte{1, 0}) == 1; f.Type.HostOrder && littleEndian {
		slices.Reverse(out)
	}
	return out
}

func (c *compiler) oneOf(s ruleset.OneOf) {
	set := ruleset.Set{Name: "__set%d", Key: []*ruleset.Field{s.Field}} // the kernel numbers them
	id := c.batch.addSet(c.table, set, unix.NFT_SET_ANONYMOUS|unix.NFT_SET_CONSTANT)
	var elements []ruleset.Element
	for _, v := range s.Values {
		elements = append(elements, ruleset.Element{Key: v})
	}
	c.batch.elements(unix.NFT_MSG_NEWSETELEM, c.table, set, id, elements)
	c.load(s.Field)
	c.emit(&expr.Lookup{SourceRegister: first, SetName: set.Name, SetID: id})
}

func (c *compiler) assign(s ruleset.Assign) {
	c.require(s.Field)
	c.load(s.To)
	if s.Field.Source == ruleset.Meta {
		c.emit(&expr.Meta{Key: expr.MetaKey(s.Field.Key), SourceRegister: true, Register: first})
		return
	}
	write := &expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: first,
		Base: expr.PayloadBase(s.Field.Source), Offset: s.Field.Key, Len: s.Field.Type.Size}
	if s.Field.Checksum != 0 {
		write.CsumType, write.CsumOffset = expr.CsumTypeInet, s.Field.Checksum
	}
	c.emit(write)
}

func (c *compiler) remember(s ruleset.Remember) {
	change := &expr.Dynset{Operation: changes[s.Change], SetName: s.Set, SrcRegKey: first, Timeout: s.Timeout}
	if s.Data == nil {
		c.load(s.Key)
	} else {
		change.SrcRegData = c.load(s.Key, s.Data)[1]
	}
	c.emit(change)
}

func (c *compiler) copy(s ruleset.Copy) {
	switch {
	case s.TEE:
		info := make([]byte, 40) // struct xt_tee_tginfo: gateway, interface, and a pointer for the kernel's use
		copy(info, s.Gateway.AsSlice())
		copy(info[16:], s.Device.Name)
		c.emit(&expr.Target{Name: "TEE", Rev: 1, Info: (*xt.Unknown)(&info)})
	case s.Gateway.IsValid():
		registers := c.load(ruleset.Address(s.Gateway), s.Device.Value())
		c.emit(&expr.Dup{RegAddr: registers[0], RegDev: registers[1], IsRegDevSet: true})
	default:
		c.load(s.Device.Value())
		c.emit(&expr.Dup{RegDev: first, IsRegDevSet: true})
	}
}

func (c *compiler) sourceNAT(s ruleset.SourceNAT) {
	nat := &expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(families[c.table.Family]), RegAddrMin: first}
	if s.LastPort == nil {
		nat.RegProtoMin = c.load(s.Address, s.Port)[1]
	} else {
		registers := c.load(s.Address, s.Port, s.LastPort)
		nat.RegProtoMin, nat.RegProtoMax = registers[1], registers[2]
	}
	c.emit(nat)
}
