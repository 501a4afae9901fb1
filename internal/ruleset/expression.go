package ruleset

import (
	"bytes"
	"fmt"
	"net/netip"
)

// Expression is something that a statement computes: a *Field, a Value, or one of the types in this file.
type Expression interface {
	fmt.Stringer
	expression()
}

func (*Field) expression()   {}
func (Value) expression()    {}
func (Concat) expression()   {}
func (Both) expression()     {}
func (Masked) expression()   {}
func (Inverted) expression() {}
func (Hash) expression()     {}
func (Random) expression()   {}
func (Mapped) expression()   {}

// Concat is a key of several fields.
type Concat []*Field

func (c Concat) String() string { return join(c, " . ") }

// Both is a key of two parts that need not be fields.
type Both struct{ First, Second Expression }

func (b Both) String() string { return fmt.Sprintf("%s . %s", b.First, b.Second) }

// Masked is a field with only some of its bits. It cannot be the key of a set, because versions of nft disagree about its type.
type Masked struct {
	Field *Field
	Mask  Value
}

func (m Masked) String() string { return fmt.Sprintf("%s & %s", m.Field, m.Mask) }

// Inverted is an address with each bit inverted.
type Inverted struct{ Field *Field }

func (i Inverted) String() string {
	ones, _ := netip.AddrFromSlice(bytes.Repeat([]byte{0xff}, int(i.Field.Type.Size)))
	return fmt.Sprintf("%s ^ %s", i.Field, ones)
}

// Hash is a Number below Modulus that depends only on some fields.
type Hash struct {
	Of      Concat
	Modulus int
	Seed    uint32
}

func (h Hash) String() string {
	return fmt.Sprintf("jhash %s mod %d seed %#x", h.Of, h.Modulus, h.Seed)
}

// Random is a random Number below Modulus.
type Random struct{ Modulus int }

func (r Random) String() string { return fmt.Sprint("numgen random mod ", r.Modulus) }

// Mapped is the value that a map has for a key. If it has none, the rule ends.
type Mapped struct {
	Key Expression
	Map string
}

func (m Mapped) String() string { return fmt.Sprintf("%s map @%s", m.Key, m.Map) }
