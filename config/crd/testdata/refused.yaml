# Objects that are invalid on their own. The API server rejects each with an error that contains the text "schema", and
# config.New with a problem that contains the text "config".

- name: "no address"
  kind: IPAddressPool
  spec: {addresses: []}
  schema: "at least 1 items"
  config: "has no address"
- name: "neither addresses nor DHCP"
  kind: IPAddressPool
  spec: {autoAssign: true}
  schema: "set addresses, or write dhcp: {}"
  config: "or write dhcp"
- name: "addresses and nodes"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.1], nodes: {ports: ["80"]}}
  schema: "all Services use the same addresses"
  config: "all Services use the same addresses"
- name: "a port with a name"
  kind: IPAddressPool
  spec: {nodes: {ports: [http]}}
  schema: "should match"
  config: "must be a port"
- name: "addresses and DHCP"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.1], dhcp: {}}
  schema: "the server chooses the addresses"
  config: "the server chooses the addresses"
- name: "a host name with a domain"
  kind: IPAddressPool
  spec: {dhcp: {hostname: "{name}.lan"}}
  schema: "should match"
  config: "without dots"
- name: "a loopback address"
  kind: IPAddressPool
  spec: {addresses: [127.0.0.1]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "an address of this network"
  kind: IPAddressPool
  spec: {addresses: [0.0.0.1]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "an IPv4 prefix for host parts"
  kind: IPAddressPool
  spec: {addresses: ['::1:0/112'], prefixWithin: 192.0.2.0/24}
  schema: "must be an IPv6 prefix of at most 64 bits"
  config: "must be an IPv6 prefix of at most 64 bits"
- name: "a prefix for host parts that is no prefix"
  kind: IPAddressPool
  spec: {addresses: ['::1:0/112'], prefixWithin: 'fd00::'}
  schema: "must be an IPv6 prefix of at most 64 bits"
  config: "must be an IPv6 prefix of at most 64 bits"
- name: "a host name"
  kind: IPAddressPool
  spec: {addresses: [example.com]}
  schema: "must be an address, a prefix such as"
  config: "must be an address, a prefix such as"
- name: "a range of three"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.1-192.0.2.2-192.0.2.3]}
  schema: "must be an address, a prefix such as"
  config: "not an IP address"
- name: "an IPv4-mapped prefix"
  kind: IPAddressPool
  spec: {addresses: ['::ffff:192.0.2.0/120']}
  schema: "must be an address, a prefix such as"
  config: "IPv4-mapped"
- name: "an IPv4-mapped range"
  kind: IPAddressPool
  spec: {addresses: ['::ffff:192.0.2.1-::ffff:192.0.2.9']}
  schema: "not IPv4-mapped"
  config: "IPv4-mapped"
- name: "a zone"
  kind: IPAddressPool
  spec: {addresses: ['2001:db8::1%eth0-2001:db8::2%eth0']}
  schema: "without zone"
  config: "zone"
- name: "host bits"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.1/24]}
  schema: "bits set beyond its length"
  config: "bits set beyond its length"
- name: "mixed families"
  kind: IPAddressPool
  spec: {addresses: ['192.0.2.1-2001:db8::1']}
  schema: "mixes IPv4 and IPv6"
  config: "mixes IPv4 and IPv6"
- name: "everything"
  kind: IPAddressPool
  spec: {addresses: [0.0.0.0/0]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "everything of IPv6"
  kind: IPAddressPool
  spec: {addresses: ['::/0']}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "loopback"
  kind: IPAddressPool
  spec: {addresses: [127.0.0.1-127.0.0.9]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "link-local"
  kind: IPAddressPool
  spec: {addresses: ['fe80::/64']}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "multicast"
  kind: IPAddressPool
  spec: {addresses: [224.0.0.0/24]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "a range that ends before it starts"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.20-192.0.2.10]}
  schema: "the range ends before it starts"
  config: "ends before it starts"
- name: "a range into multicast"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.1-224.0.0.5]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "a range across loopback"
  kind: IPAddressPool
  spec: {addresses: [126.0.0.1 - 128.0.0.1]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "a prefix around loopback"
  kind: IPAddressPool
  spec: {addresses: [126.0.0.0/7]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "a prefix of this network"
  kind: IPAddressPool
  spec: {addresses: [0.1.0.0/16]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "a prefix that ends in the broadcast address"
  kind: IPAddressPool
  spec: {addresses: [240.0.0.0/4]}
  schema: "Services cannot use"
  config: "Services cannot use"
- name: "an exclude that is nothing"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], exclude: [x1]}
  schema: "must be an address, a prefix"
  config: "must be an address, a prefix"
- name: "an exclude with host bits"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], exclude: [192.0.2.1/25]}
  schema: "bits set beyond its length"
  config: "bits set beyond its length"
- name: "an exclude of both families"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], exclude: ['192.0.2.1-::1']}
  schema: "mixes IPv4 and IPv6"
  config: "mixes IPv4 and IPv6"
- name: "an exclude that ends before it starts"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], exclude: [192.0.2.20-192.0.2.10]}
  schema: "the range ends before it starts"
  config: "ends before it starts"
- name: "no excludes"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], exclude: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "a range that egress excepts"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], egress: {except: [198.51.100.1-198.51.100.9]}}
  schema: "must be an address or a prefix"
  config: "must be an address or a prefix"
- name: "an exception of egress with host bits"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], egress: {except: [198.51.100.1/24]}}
  schema: "bits set beyond its length"
  config: "bits set beyond its length"
- name: "no exceptions of egress"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], egress: {except: []}}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "an unknown policy of egress"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], egress: {policy: Always}}
  schema: "supported values"
  config: "must be None, Preferred or Required"
- name: "a quota of none"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], namespaceQuota: 0}
  schema: "greater than or equal to 1"
  config: "would allow no addresses"
- name: "a negative priority"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], serviceAllocation: {priority: -1}}
  schema: "greater than or equal to 0"
  config: "is negative"
- name: "no namespaces"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], serviceAllocation: {namespaces: []}}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "no namespace selectors"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], serviceAllocation: {namespaceSelectors: []}}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "no service selectors"
  kind: IPAddressPool
  spec: {addresses: [192.0.2.0/24], serviceAllocation: {serviceSelectors: []}}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "no pools"
  kind: L2Advertisement
  spec: {ipAddressPools: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "no nodes"
  kind: L2Advertisement
  spec: {nodeSelectors: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "no interfaces"
  kind: L2Advertisement
  spec: {interfaces: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "an interface with a slash"
  kind: L2Advertisement
  spec: {interfaces: [eth0/1]}
  schema: "must be the name of an interface or a pattern"
  config: "must be the name of an interface or a pattern"
- name: "an interface with a space"
  kind: L2Advertisement
  spec: {interfaces: ['eth0 eth1']}
  schema: "must be the name of an interface or a pattern"
  config: "must be the name of an interface or a pattern"
- name: "a set that does not end"
  kind: L2Advertisement
  spec: {interfaces: ['eth[0-3']}
  schema: "must be the name of an interface or a pattern"
  config: "must be the name of an interface or a pattern"
- name: "a weight of none"
  kind: L2Advertisement
  spec: {preferredNodeSelectors: [{weight: 0, preference: {}}]}
  schema: "greater than or equal to 1"
  config: "from 1 to 100"
- name: "too great a weight"
  kind: L2Advertisement
  spec: {preferredNodeSelectors: [{weight: 101, preference: {}}]}
  schema: "less than or equal to 100"
  config: "from 1 to 100"
- name: "a rebalance that is none"
  kind: L2Advertisement
  spec: {rebalance: Always}
  schema: "supported values: \"Never\", \"OnPreference\""
  config: "must be Never or OnPreference"
- name: "an aggregate of everything"
  kind: BGPAdvertisement
  spec: {aggregationLength: 0}
  schema: "greater than or equal to 1"
  config: "from 1 to 32"
- name: "an aggregate longer than an address"
  kind: BGPAdvertisement
  spec: {aggregationLengthV6: 129}
  schema: "less than or equal to 128"
  config: "from 1 to 128"
- name: "a local preference of 33 bits"
  kind: BGPAdvertisement
  spec: {localPref: 4294967296}
  schema: "less than or equal to 4294967295"
  config: "from 0 to 4294967295"
- name: "a negative MED"
  kind: BGPAdvertisement
  spec: {med: -1}
  schema: "greater than or equal to 0"
  config: "from 0 to 4294967295"
- name: "endless prepending"
  kind: BGPAdvertisement
  spec: {asPathPrepend: 33}
  schema: "less than or equal to 32"
  config: "from 0 to 32"
- name: "no peers"
  kind: BGPAdvertisement
  spec: {peers: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "no communities"
  kind: BGPAdvertisement
  spec: {communities: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "half a community"
  kind: BGPAdvertisement
  spec: {communities: ['64512:']}
  schema: "must be a community such as 64512:100"
  config: "use two numbers"
- name: "a community beyond 16 bits"
  kind: BGPAdvertisement
  spec: {communities: ['64512:65536']}
  schema: "65535 at most"
  config: "65535 at most"
- name: "a large community of two parts"
  kind: BGPAdvertisement
  spec: {communities: ['large:1:2']}
  schema: "large:64512:1:2"
  config: "large:64512:1:2"
- name: "a large community beyond 32 bits"
  kind: BGPAdvertisement
  spec: {communities: ['large:1:2:4294967296']}
  schema: "4294967295 at most"
  config: "4294967295 at most"
- name: "an extended community beyond 16 bits, after an AS number of 32"
  kind: BGPAdvertisement
  spec: {communities: ['rt:65536:65536']}
  schema: "65535 at most"
  config: "65535 at most"
- name: "an extended community beyond 32 bits"
  kind: BGPAdvertisement
  spec: {communities: ['soo:65535:4294967296']}
  schema: "65535 at most"
  config: "65535 at most"
- name: "an extended community with a broken address"
  kind: BGPAdvertisement
  spec: {communities: ['rt:192.0.2.256:1']}
  schema: "an IPv4 address"
  config: "an IPv4 address"
- name: "an extended community of a type that routers decide on themselves"
  kind: BGPAdvertisement
  spec: {communities: ['color:0:1']}
  schema: "an extended one as rt:64512:100"
  config: "an extended one as rt:64512:100"
- name: "a link bandwidth of an AS number of 32 bits"
  kind: BGPAdvertisement
  spec: {communities: ['lb:65536:1']}
  schema: "a link bandwidth has"
  config: "not a link bandwidth"
- name: "a link bandwidth of nothing"
  kind: BGPAdvertisement
  spec: {communities: ['lb:64512:0']}
  schema: "a link bandwidth has"
  config: "not a link bandwidth"
- name: "no names"
  kind: Community
  spec: {communities: []}
  schema: ""
  config: "the list is empty"
- name: "a name with a space"
  kind: Community
  spec: {communities: [{name: 'a b', value: '1:2'}]}
  schema: "a name begins with a letter"
  config: "a name begins with a letter"
- name: "a well-known name"
  kind: Community
  spec: {communities: [{name: no-export, value: '1:2'}]}
  schema: "is a well-known community"
  config: "is a well-known community"
- name: "a name twice"
  kind: Community
  spec: {communities: [{name: a, value: '1:2'}, {name: a, value: '1:3'}]}
  schema: "a name is listed twice"
  config: "is listed twice"
- name: "a value that is a name"
  kind: Community
  spec: {communities: [{name: a, value: no-export}]}
  schema: "must be a community such as 64512:100"
  config: "use two numbers"
- name: "a value beyond 16 bits"
  kind: Community
  spec: {communities: [{name: a, value: '65536:1'}]}
  schema: "65535 at most"
  config: "65535 at most"
- name: "a large value beyond 32 bits"
  kind: Community
  spec: {communities: [{name: a, value: 'large:4294967296:1:1'}]}
  schema: "4294967295 at most"
  config: "4294967295 at most"
- name: "an extended value beyond 16 bits, after an AS number of 32"
  kind: Community
  spec: {communities: [{name: a, value: 'rt:65536:65536'}]}
  schema: "up to 65535"
  config: "up to 65535"
- name: "an extended value beyond 16 bits, after an address"
  kind: Community
  spec: {communities: [{name: a, value: 'soo:192.0.2.1:65536'}]}
  schema: "65535 at most"
  config: "65535 at most"
- name: "a value of a link bandwidth of an AS number of 32 bits"
  kind: Community
  spec: {communities: [{name: a, value: 'lb:65536:1'}]}
  schema: "a link bandwidth has"
  config: "not a link bandwidth"
- name: "packets in no time"
  kind: BFDProfile
  spec: {receiveInterval: 9}
  schema: "greater than or equal to 10"
  config: "from 10 to 60000"
- name: "packets once in a while"
  kind: BFDProfile
  spec: {transmitInterval: 60001}
  schema: "less than or equal to 60000"
  config: "from 10 to 60000"
- name: "down at the first loss"
  kind: BFDProfile
  spec: {detectMultiplier: 1}
  schema: "greater than or equal to 2"
  config: "from 2 to 255"
- name: "a TTL that one router leaves no more"
  kind: BFDProfile
  spec: {minimumTtl: 255}
  schema: "less than or equal to 254"
  config: "from 1 to 254"
- name: "no router"
  kind: BGPPeer
  spec: {myASN: 64512, peerASN: 64513}
  schema: "name the peer by one of"
  config: "name the peer by one of"
- name: "two ways to the router"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, peerAddressFrom: {nodeAnnotation: a}}
  schema: "name the peer by one of"
  config: "name the peer by one of"
- name: "an unnumbered peer with an annotation"
  kind: BGPPeer
  spec: {interface: eth0, peerAddressFrom: {nodeAnnotation: a}, myASN: 64512, peerASN: 64513}
  schema: "name the peer by one of"
  config: "name the peer by one of"
- name: "a name for the router"
  kind: BGPPeer
  spec: {peerAddress: tor.example.com, myASN: 64512, peerASN: 64513}
  schema: "must be an IP address"
  config: "is not an IP address"
- name: "a zone in the address"
  kind: BGPPeer
  spec: {peerAddress: 'fe80::1%eth0', myASN: 64512, peerASN: 64513}
  schema: "without zone"
  config: "has a zone"
- name: "a multicast router"
  kind: BGPPeer
  spec: {peerAddress: 224.0.0.5, myASN: 64512, peerASN: 64513}
  schema: "must be the address of one router"
  config: "use the address of one router"
- name: "a global address and an interface"
  kind: BGPPeer
  spec: {interface: eth0, peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513}
  schema: "interface goes with a peerAddress exactly when"
  config: "interface goes with a peerAddress exactly when"
- name: "a link-local address alone"
  kind: BGPPeer
  spec: {peerAddress: 'fe80::1', myASN: 64512, peerASN: 64513}
  schema: "interface goes with a peerAddress exactly when"
  config: "interface goes with a peerAddress exactly when"
- name: "an interface with a slash"
  kind: BGPPeer
  spec: {interface: a/b, myASN: 64512, peerASN: 64513}
  schema: "must be the name of an interface"
  config: "must be the name of an interface"
- name: "an annotation that is no key"
  kind: BGPPeer
  spec: {peerAddressFrom: {nodeAnnotation: 'a b'}, myASN: 64512, peerASN: 64513}
  schema: "must be the key of a label or annotation"
  config: "must be the key of a label or annotation"
- name: "no source of the peer's address"
  kind: BGPPeer
  spec: {peerAddressFrom: {}, myASN: 64512, peerASN: 64513}
  schema: "set one of nodeAnnotation, nodeAddress and defaultGateway"
  config: "set one of nodeAnnotation, nodeAddress and defaultGateway"
- name: "the node and its gateway"
  kind: BGPPeer
  spec: {peerAddressFrom: {nodeAddress: IPv4, defaultGateway: IPv4}, myASN: 64512, peerASN: 64513}
  schema: "set one of nodeAnnotation, nodeAddress and defaultGateway"
  config: "set one of nodeAnnotation, nodeAddress and defaultGateway"
- name: "a gateway of no IP family"
  kind: BGPPeer
  spec: {peerAddressFrom: {defaultGateway: both}, myASN: 64512, peerASN: 64513}
  schema: "Unsupported value"
  config: "must be IPv4 or IPv6"
- name: "no ASN of the peer"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 1}
  schema: "set either peerASN or dynamicASN"
  config: "set either peerASN or dynamicASN"
- name: "two ASNs of the peer"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, dynamicASN: external}
  schema: "set either peerASN or dynamicASN"
  config: "set either peerASN or dynamicASN"
- name: "a dynamic ASN that is none"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 1, dynamicASN: any}
  schema: "supported values"
  config: "must be internal or external"
- name: "ASN 0"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 1, peerASN: 0}
  schema: "greater than or equal to 1"
  config: "from 1 to 4294967294"
- name: "the last ASN"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 4294967295, peerASN: 1}
  schema: "less than or equal to 4294967294"
  config: "from 1 to 4294967294"
- name: "no ASN of the nodes"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, peerASN: 1}
  schema: "set either myASN or myASNFrom"
  config: "set either myASN or myASNFrom"
- name: "two ASNs of the nodes"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, myASNFrom: {nodeLabel: asn}}
  schema: "set either myASN or myASNFrom"
  config: "set either myASN or myASNFrom"
- name: "an ASN from two places"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, peerASN: 1, myASNFrom: {nodeLabel: asn, nodeAnnotation: asn}}
  schema: "set either nodeAnnotation or nodeLabel"
  config: "set either nodeAnnotation or nodeLabel"
- name: "a local ASN that is the own"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, localASN: 64512}
  schema: "localASN is the same as myASN"
  config: "localASN is the same as myASN"
- name: "port 0"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, peerPort: 0}
  schema: "greater than or equal to 1"
  config: "from 1 to 65535"
- name: "a source that is no address"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, sourceAddress: eth0}
  schema: "must be an IP address of the node"
  config: "must be an IP address of the node"
- name: "a source of the other family"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, sourceAddress: '2001:db8::1'}
  schema: "must have the same IP family"
  config: "must have the same IP family"
- name: "two sources"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, sourceAddress: 192.0.2.2, sourceInterface: eth0}
  schema: "set either sourceAddress or sourceInterface"
  config: "set either sourceAddress or sourceInterface"
- name: "a source interface with a space"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, sourceInterface: 'a b'}
  schema: "must be the name of an interface"
  config: "must be the name of an interface"
- name: "a router ID of IPv6"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, routerID: '2001:db8::1'}
  schema: "must be an IPv4 address"
  config: "must be an IPv4 address"
- name: "an unspecified router ID"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, routerID: 0.0.0.0}
  schema: "must be an IPv4 address"
  config: "must be an IPv4 address"
- name: "a hold time below 3 s"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, holdTime: 2s}
  schema: "holdTime is 0s, or from 3s to 65535s"
  config: "holdTime is 0s, or from 3s to 65535s"
- name: "a hold time beyond its field"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, holdTime: 65536s}
  schema: "holdTime is 0s, or from 3s to 65535s"
  config: "whole seconds from 0s to 65535s"
- name: "the longest hold time that can be written"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, holdTime: 9999h99999m99999999s}
  schema: "holdTime is 0s, or from 3s to 65535s"
  config: "whole seconds from 0s to 65535s"
- name: "a hold time with half a second"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, holdTime: 3500ms}
  schema: "must be whole seconds"
  config: "whole seconds"
- name: "a keepalive time of none"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, keepaliveTime: 0s}
  schema: "keepaliveTime is 1s at least"
  config: "whole seconds from 1s"
- name: "too few keepalives"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, holdTime: 9s, keepaliveTime: 4s}
  schema: "a third of holdTime or less"
  config: "must be a third of holdTime"
- name: "too few keepalives for the default"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, keepaliveTime: 31s}
  schema: "a third of holdTime or less"
  config: "must be a third of holdTime"
- name: "no time between attempts"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, connectTime: 0s}
  schema: "connectTime is from 1s to 65535s"
  config: "whole seconds from 1s to 65535s"
- name: "no password"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, passwordSecret: {name: ''}}
  schema: "at least 1 chars"
  config: "the name is empty"
- name: "strict mode of nothing"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, bfdStrictMode: true}
  schema: "bfdStrictMode needs a bfdProfile"
  config: "bfdStrictMode needs a bfdProfile"
- name: "near and far at once"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, ttlSecurity: {}, ebgpMultiHop: true}
  schema: "are mutually exclusive"
  config: "are mutually exclusive"
- name: "a TTL of none"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, ttlSecurity: {minimumTtl: 0}}
  schema: "greater than or equal to 1"
  config: "from 1 to 255"
- name: "a distant peer on the link"
  kind: BGPPeer
  spec: {interface: eth0, ebgpMultiHop: true, myASN: 64512, peerASN: 64513}
  schema: "one hop away"
  config: "one hop away"
- name: "a restart that never ends"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, gracefulRestart: {restartTime: 4096s}}
  schema: "restartTime is from 1s to 4095s"
  config: "whole seconds from 1s to 4095s"
- name: "routes that live for ever"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, gracefulRestart: {longLivedStaleTime: 16777216s}}
  schema: "longLivedStaleTime is from 1s to 16777215s"
  config: "whole seconds from 1s to 16777215s"
- name: "long-lived routes without restart"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, gracefulRestart: {enabled: false, longLivedStaleTime: 1h}}
  schema: "needs graceful restart to be enabled"
  config: "needs graceful restart to be enabled"
- name: "no families"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, families: []}
  schema: "at least 1 items"
  config: "the list is empty"
- name: "a family that is none"
  kind: BGPPeer
  spec: {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, families: [IPv5]}
  schema: "supported values"
  config: "must be IPv4 or IPv6"
