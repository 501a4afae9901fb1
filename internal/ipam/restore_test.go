package ipam

import "testing"

func TestRestoredServicesGetTheirAddresses(t *testing.T) {
	tell(t, []step{
		{"a is restored before the pools", "allocate a 4", "NoPools"},
		{"and b, which had the first address", "allocate b 4 restored=192.0.2.1", "NoPools"},
		{"the controller's first write removes the annotation", "allocate b 4", "NoPools"},
		{"the pools are restored", "pools lan: 192.0.2.1-192.0.2.9 2001:db8::/120; manual: 198.51.100.1 manual; " +
			"team: 203.0.113.1 namespaces=team; old: 203.0.113.9 drain", ""},
		{"a is older, but leaves b its address", "serve", "a: 192.0.2.2@lan; b: 192.0.2.1@lan"},
		{"both families return", "allocate c 46 restored=192.0.2.7,2001:db8::7", "192.0.2.7@lan 2001:db8::7@lan"},
		{"a copy of c gets no address of c", "allocate d 4 restored=192.0.2.7", "192.0.2.3@lan"},
		{"a pool that serves on request counts", "allocate e 4 restored=198.51.100.1", "198.51.100.1@manual"},
		{"a pool of another team does not", "allocate f 4 restored=203.0.113.1", "192.0.2.4@lan"},
		{"nor one that is draining", "allocate g 4 restored=203.0.113.9", "192.0.2.5@lan"},
		{"a node has an address", "use n1 192.0.2.9", ""},
		{"and keeps it", "allocate h 4 restored=192.0.2.9", "192.0.2.6@lan"},
		{"a request wins", "allocate i 6 address=2001:db8::9 restored=2001:db8::8", "2001:db8::9@lan"},
		{"an address that a Service has stays", "allocate a 4 restored=192.0.2.8", "192.0.2.2@lan"},
		{"Services that shared an address", "allocate j 4 key=k ports=53 restored=192.0.2.8", "192.0.2.8@lan"},
		{"share it again", "allocate k 4 key=k ports=53/UDP restored=192.0.2.8", "192.0.2.8@lan"},
	})
}
