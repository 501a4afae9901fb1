package network

import (
	"net/netip"
)

// AddressFilter is a set of addresses in a fixed size: a Bloom filter with one hash function. It can also contain addresses that were not added,
// and the more were added, the more it does.
type AddressFilter [32]byte

// Add adds an address.
func (f *AddressFilter) Add(addr netip.Addr) {
	bit := bitOf(addr)
	f[bit/8] |= 1 << (bit % 8)
}

// Or returns the addresses of both filters.
func (f AddressFilter) Or(other AddressFilter) AddressFilter {
	for i := range f {
		f[i] |= other[i]
	}
	return f
}

// Xor returns the addresses about which two filters disagree.
func (f AddressFilter) Xor(other AddressFilter) AddressFilter {
	for i := range f {
		f[i] ^= other[i]
	}
	return f
}

// MayHave reports whether an address may have been added.
func (f *AddressFilter) MayHave(addr netip.Addr) bool {
	bit := bitOf(addr)
	return f[bit/8]&(1<<(bit%8)) != 0
}

// bitOf is part of the protocol between speakers. Addresses that differ only in their last byte have different bits.
func bitOf(addr netip.Addr) (bit byte) {
	for _, b := range addr.As16() {
		bit = 31*bit + b
	}
	return bit
}
