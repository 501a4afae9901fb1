package ipam

import "testing"

func TestSeveralRequestedAddresses(t *testing.T) {
	const a, b, c, d = "192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"
	const hasA, hasB, hasC, hasD = a + "@lan", b + "@lan", c + "@lan", d + "@lan"
	tell(t, []step{
		{"a pool has four addresses", "pools lan: " + a + "-" + d, ""},
		{"s gets any", "allocate s 4", hasA},
		{"t requests the last", "allocate t 4 address=" + d, hasD},
		{"s adds two", "allocate s 4 address=" + b + "," + a + "," + c, hasB + " " + hasA + " " + hasC},
		{"a mistake in its annotation releases none", "allocate s 4 fault", hasB + " " + hasA + " " + hasC + " InvalidAddress"},
		{"nor does a request that cannot be met", "allocate s 4 address=" + a + "," + d, hasA + " " + hasB + " " + hasC + " AddressInUse"},
		{"the controller restarts", "restart", ""},
		{"and reads the pool", "pools lan: " + a + "-" + d, ""},
		{"t keeps its address", "seat t 4 held=" + hasD, ""},
		{"s keeps all three", "seat s 4 held=" + hasA + "," + hasB + "," + hasC, ""},
		{"and waits again", "allocate s 4 address=" + a + "," + d, hasA + " " + hasB + " " + hasC + " AddressInUse"},
		{"t is deleted", "release t", hasD},
		{"s gets the address, and only now releases two", "serve", "s: " + hasA + " " + hasD + " leaving " + hasB + " " + hasC},
	})
}

func TestAddressesFromSeveralPools(t *testing.T) {
	const config = "pools lan: 192.0.2.1-192.0.2.4 quota=2; dmz: 203.0.113.1-203.0.113.4; home: dhcp=2"
	tell(t, []step{
		{"there are three pools", config, ""},
		{"s gets an address of two", "allocate s 4 pool=lan,dmz", "192.0.2.1@lan 203.0.113.1@dmz"},
		{"their order changes no address", "allocate s 4 pool=dmz,lan", "203.0.113.1@dmz 192.0.2.1@lan"},
		{"each address counts for the quota", "allocate s 4 pool=dmz,lan,lan,lan",
			"203.0.113.1@dmz 192.0.2.1@lan 192.0.2.2@lan QuotaExceeded"},
		{"DHCP serves only the first pool", "allocate t 4 pool=dmz,home", "203.0.113.2@dmz PoolNotAllowed"},
		{"there it places an order", "allocate t 4 pool=home,dmz", "203.0.113.2@dmz WaitingForDHCP"},
		{"and gets the lease", "supply t 198.51.100.7", "198.51.100.7@home 203.0.113.2@dmz"},
	})
}
