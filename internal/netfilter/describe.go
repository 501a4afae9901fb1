package netfilter

import (
	"github.com/google/nftables/userdata"

	"heraldlb.io/herald/internal/ruleset"
)

// This file has what the kernel stores for nft without reading it. Without that, nft cannot print the declaration of a set.

// The kinds of expressions, as nft numbers them (enum expr_types).
const (
	kindVerdict = 1
	kindPayload = 7
	kindMeta    = 9
	kindConcat  = 13
	kindNumgen  = 23
)

// keyType returns the type of a key of one or more fields.
func keyType(key []*ruleset.Field) (t ruleset.Type) {
	if len(key) == 1 {
		return key[0].Type
	}
	const bitsPerType = 6
	for _, f := range key {
		t.ID = t.ID<<bitsPerType | f.Type.ID
		t.Size += 4 * words(f.Type.Size)
	}
	return t
}

// words returns how many registers of four bytes a value needs.
func words(size uint32) uint32 { return (size + 3) / 4 }

// describe returns the user data of a set.
func describe(s ruleset.Set) (out []byte) {
	if len(s.Key) == 1 {
		out = userdata.AppendUint32(out, userdata.NFTNL_UDATA_SET_KEYBYTEORDER, byteOrder(s.Key[0]))
	}
	if s.Data != nil && s.Data != ruleset.Verdicts {
		out = userdata.AppendUint32(out, userdata.NFTNL_UDATA_SET_DATABYTEORDER, byteOrder(s.Data))
	}
	if s.NeedsTypeof() {
		out = userdata.Append(out, userdata.NFTNL_UDATA_SET_KEY_TYPEOF, describeKey(s.Key))
		if s.Data != nil {
			out = userdata.Append(out, userdata.NFTNL_UDATA_SET_DATA_TYPEOF, describeField(s.Data))
		}
	}
	if s.Comment != "" {
		out = userdata.AppendString(out, userdata.NFTNL_UDATA_SET_COMMENT, s.Comment)
	}
	return out
}

func byteOrder(f *ruleset.Field) uint32 {
	const hostOrder, networkOrder = 1, 2
	if f.Type.HostOrder {
		return hostOrder
	}
	return networkOrder
}

func describeKey(key []*ruleset.Field) []byte {
	if len(key) == 1 {
		return describeField(key[0])
	}
	var parts []byte
	for i, f := range key {
		parts = userdata.Append(parts, userdata.Type(i), describeField(f))
	}
	return describeExpression(kindConcat, parts)
}

func describeField(f *ruleset.Field) []byte {
	const counting = 0 // NFT_NG_INCREMENTAL
	switch {
	case f == ruleset.Verdicts:
		return describeExpression(kindVerdict, nil)
	case f == ruleset.Numbers:
		return describeExpression(kindNumgen, numbered(counting, f.Key, 0)) // its modulus and offset
	case f.Source == ruleset.Meta:
		return describeExpression(kindMeta, numbered(f.Key))
	case f.Header == 0: // nft counts the headers from 1, and offset and length in bits
		return describeExpression(kindPayload, numbered(0, 0, uint32(f.Source)+1, 8*f.Key, 8*f.Type.Size))
	}
	details := numbered(f.Header, f.Position)
	if f.Type.Name == "" {
		const length = 4 // NFTNL_UDATA_SET_KEY_PAYLOAD_LEN
		details = userdata.AppendUint32(details, length, 8*f.Type.Size)
	}
	return describeExpression(kindPayload, details)
}

func describeExpression(kind uint32, details []byte) []byte {
	return userdata.Append(numbered(kind), 1, details)
}

// numbered returns attributes whose types count from 0.
func numbered(values ...uint32) (out []byte) {
	for i, v := range values {
		out = userdata.AppendUint32(out, userdata.Type(i), v)
	}
	return out
}
