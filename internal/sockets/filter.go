package sockets

import (
	"encoding/binary"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
)

// MaxSpans is the maximum number of address ranges in a filter. Each range needs three instructions per field, for
// every packet that passes the prologue. With two fields, 32 ranges need 200 instructions. This is much less than the
// smallest common value of net.core.optmem_max allows.
const MaxSpans = 32

// AddressFilter is a set of addresses, for a kernel filter (classic BPF) that makes a packet socket receive only packets
// about them. The zero value is empty.
//
// The filter stays small for any number of addresses, because it compares ranges. It may pass packets about other
// addresses, so the reader must check each packet, but it must never drop one about these addresses.
type AddressFilter struct {
	addrs   map[netip.Addr]struct{}
	spans   []span // sorted and disjoint
	removed int    // number of addresses that were removed since the spans were last computed from addrs
}

// span is an inclusive range of keys.
type span struct{ lo, hi uint32 }

// key returns what the filter compares: an IPv4 address, or the last 32 bits of an IPv6 address. Addresses of Services
// are close together, because they come from pools. Those of other hosts are scattered.
func key(addr netip.Addr) uint32 {
	if addr.Is4() {
		b := addr.As4()
		return binary.BigEndian.Uint32(b[:])
	}
	b := addr.As16()
	return binary.BigEndian.Uint32(b[12:])
}

func (f *AddressFilter) IsEmpty() bool { return len(f.addrs) == 0 }

func (f *AddressFilter) Has(addr netip.Addr) bool {
	_, ok := f.addrs[addr]
	return ok
}

// Add adds an address, and reports whether the ranges have changed.
func (f *AddressFilter) Add(addr netip.Addr) (changed bool) {
	if f.addrs == nil {
		f.addrs = map[netip.Addr]struct{}{}
	}
	f.addrs[addr] = struct{}{}
	k := key(addr)
	i, found := slices.BinarySearchFunc(f.spans, k, func(s span, k uint32) int {
		switch {
		case s.hi < k:
			return -1
		case s.lo > k:
			return 1
		}
		return 0
	})
	if found {
		return false
	}
	f.spans = slices.Insert(f.spans, i, span{k, k})
	f.merge()
	return true
}

// merge joins adjacent ranges. While there are too many, it also joins the closest ones.
func (f *AddressFilter) merge() {
	for {
		at, least := 0, uint32(math.MaxUint32)
		for i := 1; i < len(f.spans); i++ {
			if gap := f.spans[i].lo - f.spans[i-1].hi; gap < least {
				at, least = i, gap
			}
		}
		if at == 0 || least > 1 && len(f.spans) <= MaxSpans {
			return
		}
		f.spans[at-1].hi = f.spans[at].hi
		f.spans = slices.Delete(f.spans, at, at+1)
	}
}

// Remove removes an address, and reports whether the ranges have changed. They are computed again after half of the
// addresses were removed, so that the cost per address does not grow with their number.
func (f *AddressFilter) Remove(addr netip.Addr) (changed bool) {
	if !f.Has(addr) {
		return false
	}
	delete(f.addrs, addr)
	if f.removed++; f.removed <= len(f.addrs) {
		return false
	}
	f.spans, f.removed = nil, 0
	for left := range f.addrs {
		f.Add(left)
	}
	return true
}

// RemoveOthers removes all addresses except these, and reports whether the ranges have changed.
func (f *AddressFilter) RemoveOthers(addrs map[netip.Addr]struct{}) (changed bool) {
	for addr := range f.addrs {
		if _, stays := addrs[addr]; !stays {
			changed = f.Remove(addr) || changed
		}
	}
	return changed
}

// Program returns a filter that accepts packets if one of some 32-bit fields is in one of the ranges. A field is an IPv4
// address or the end of an IPv6 address. The filter cuts packets to size bytes. It starts with the instructions of
// prologue, which can drop packets for other reasons.
func (f *AddressFilter) Program(prologue []bpf.Instruction, fields []uint32, size uint32) []bpf.Instruction {
	if len(f.spans) == 0 {
		return []bpf.Instruction{bpf.RetConstant{Val: 0}}
	}
	out := slices.Clone(prologue)
	for _, at := range fields {
		out = append(out, bpf.LoadAbsolute{Off: at, Size: 4})
		for _, s := range f.spans {
			out = append(out,
				bpf.JumpIf{Cond: bpf.JumpLessThan, Val: s.lo, SkipTrue: 2},
				bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: s.hi, SkipTrue: 1},
				bpf.RetConstant{Val: size},
			)
		}
	}
	return append(out, bpf.RetConstant{Val: 0})
}

// Require returns instructions that drop a packet unless the last loaded value is one of these.
func Require(values ...uint32) []bpf.Instruction {
	var out []bpf.Instruction
	for i, v := range values {
		out = append(out, bpf.JumpIf{Cond: bpf.JumpEqual, Val: v, SkipTrue: uint8(len(values) - i)})
	}
	return append(out, bpf.RetConstant{Val: 0})
}

// Untagged returns instructions that drop the packets of VLANs. They arrive again on the interface of their VLAN.
func Untagged() []bpf.Instruction {
	const id = 0xfff // the rest of a tag is the priority
	load := []bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtVLANTag}, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: id}}
	return append(load, Require(0)...)
}
