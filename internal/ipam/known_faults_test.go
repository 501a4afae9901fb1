package ipam

import (
	"net/netip"
	"slices"
	"testing"
)

// The manual promises that all Services get their addresses again when deleted pools are back. These faults break that.
// Their stories expect the wrong result. When a fault is fixed, correct its story, and delete its case in knownFault.
const (
	oldAddressReturns   = "restored pools give a Service the address that it was releasing"
	wrongSharerReturns  = "restored pools give a shared address to the Service that had to leave it"
	formerHolderReturns = "restored pools give an address to a Service that lost it with an earlier deletion"
)

func TestKnownFaultOldAddressReturns(t *testing.T) {
	tell(t, []step{
		{"a pool", "pools lan: 192.0.2.1-192.0.2.2; old: 192.0.2.9", ""},
		{"a has an address", "allocate a 4 pool=old", "192.0.2.9@old"},
		{"and gets another one", "allocate a 4 address=192.0.2.2", "192.0.2.2@lan leaving 192.0.2.9@old"},
		{"the pools are deleted before its status is written", "pools", "a: 192.0.2.2@lan 192.0.2.9@old"},
		{"a waits for any address", "allocate a 4", "NoPools"},
		{"they are back", "pools lan: 192.0.2.1-192.0.2.2; old: 192.0.2.9", ""},
		{"known fault: a should have 192.0.2.2", "serve", "a: 192.0.2.9@old"},
	})
}

func TestKnownFaultWrongSharerReturns(t *testing.T) {
	tell(t, []step{
		{"a pool has one address", "pools lan: 192.0.2.1", ""},
		{"a gets it", "allocate a 4 key=k ports=80", "192.0.2.1@lan"},
		{"b shares it", "allocate b 4 key=k ports=81", "192.0.2.1@lan"},
		{"a drops its key, and has to move", "allocate a 4", "192.0.2.1@lan SharingConflict"},
		{"the pool is deleted", "pools", "a: 192.0.2.1@lan; b: 192.0.2.1@lan"},
		{"a waits", "allocate a 4", "NoPools"},
		{"b too", "allocate b 4 key=k ports=81", "NoPools"},
		{"the pool is back", "pools lan: 192.0.2.1", ""},
		{"known fault: b should have 192.0.2.1", "allocate b 4 key=k ports=81", "PoolExhausted"},
	})
}

func TestKnownFaultFormerHolderReturns(t *testing.T) {
	tell(t, []step{
		{"a pool has one address", "pools lan: 192.0.2.1", ""},
		{"a gets it", "allocate a 4", "192.0.2.1@lan"},
		{"the pool is deleted", "pools", "a: 192.0.2.1@lan"},
		{"a waits", "allocate a 4", "NoPools"},
		{"a node uses the address", "use n1 192.0.2.1", ""},
		{"when the pool returns, only for requests", "pools lan: 192.0.2.1 manual", ""},
		{"the node gets another address", "use n1 192.0.2.9", ""},
		{"b requests the pool", "allocate b 4 pool=lan", "192.0.2.1@lan"},
		{"it is deleted again", "pools", "b: 192.0.2.1@lan"},
		{"b waits", "allocate b 4 pool=lan", "PoolNotFound"},
		{"it is back", "pools lan: 192.0.2.1 manual", ""},
		{"known fault: b should have 192.0.2.1", "allocate b 4 pool=lan", "PoolExhausted"},
	})
}

// knownFault returns the fault by which a Service would lose an address if the pools were deleted and restored now, or "".
func (m *model) knownFault(s *modelService, addr netip.Addr) string {
	holders, _ := m.tenants(addr)
	switch {
	case slices.ContainsFunc(s.leaving, func(a netip.Addr) bool { return a.Is4() == addr.Is4() }):
		return oldAddressReturns
	case !share(holders, s, &s.req.Sharing):
		return wrongSharerReturns
	}
	for _, last := range m.last {
		if last.withdrawn && last.addr == addr {
			return formerHolderReturns
		}
	}
	return ""
}
