package e2etest

import "fmt"

// poolManifest returns the manifest of an IPAddressPool with a spec. Only Services that request the pool get its addresses.
func poolManifest(name, spec string) []byte {
	return fmt.Appendf(nil, "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: %s}\nspec: {autoAssign: false, %s}\n", name, spec)
}

// dualStackPool returns the manifest of a pool with one IPv4 and one IPv6 address of the LAN, which end with the same
// number. Pools of the samples do not contain them.
func dualStackPool(name string, number int) []byte {
	return poolManifest(name, fmt.Sprintf(`addresses: ["192.0.2.%d/32", "2001:db8:1::%[1]d/128"]`, number))
}

// l2Advertisement returns the manifest of an L2Advertisement for the pool with the same name.
func l2Advertisement(name, spec string) []byte {
	return fmt.Appendf(nil, "---\napiVersion: heraldlb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: %s}\nspec: {ipAddressPools: [%[1]s], %s}\n", name, spec)
}

// preferNode returns the part of an L2Advertisement's spec that prefers a node for new addresses.
func preferNode(node string) string {
	return fmt.Sprintf(`preferredNodeSelectors: [{weight: 10, preference: {matchLabels: {kubernetes.io/hostname: %s}}}]`, node)
}

// bgpObjects has every node announce the addresses of the pool routed to the lab's router. They belong to no LAN.
const bgpObjects = `
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: routed, annotations: {heraldlb.io/allow-release: "true"}}
spec: {addresses: [203.0.113.0/24, 2001:db8:9::/112], autoAssign: false}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: routed}
spec: {ipAddressPools: [routed]}
---` + bfdProfiles

const bfdProfiles = `
apiVersion: heraldlb.io/v1beta1
kind: BFDProfile
metadata: {name: routed}
spec: {transmitInterval: 100, receiveInterval: 100, detectMultiplier: 3}
---
apiVersion: heraldlb.io/v1beta1
kind: BFDProfile
metadata: {name: default}
spec: {transmitInterval: 300, receiveInterval: 300, detectMultiplier: 3}
---
`

// bgpPeer returns the manifest of a BGPPeer for one of the ports of the lab's router. The router detects the death of a node
// only by BFD if there is a profile. Otherwise it does so within seconds, by the hold time.
func bgpPeer(port int, bfdProfile string) []byte {
	detect := "holdTime: 3s"
	if bfdProfile != "" {
		detect = "holdTime: 90s, bfdProfile: " + bfdProfile
	}
	return fmt.Appendf(nil, `apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: router}
spec: {peerAddress: 192.0.2.1, peerPort: %d, peerASN: 64513, myASN: 64512, connectTime: 2s, families: [IPv4, IPv6], gracefulRestart: {restartTime: 60s}, %s}
`, port, detect)
}
