# The router of each rack. Its address and AS number are in an annotation and a label of each Node.
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: rack-router}
spec:
  peerAddressFrom: {nodeAnnotation: example.com/rack-router}
  peerPort: 179
  dynamicASN: external
  myASNFrom: {nodeLabel: example.com/asn}
  localASN: 64999
  sourceInterface: eth0
  holdTime: 9s
  keepaliveTime: 3s
  connectTime: 5s
  passwordSecret: {name: rack-router}
  ttlSecurity: {minimumTtl: 255}
  gracefulRestart:
    enabled: true
    restartTime: 1m
    longLivedStaleTime: 1h
  nodeSelectors:
  - matchExpressions:
    - {key: example.com/asn, operator: Exists}
  bfdProfile: fast
  bfdStrictMode: true
  families: [IPv4, IPv6]
  passive: false
  disabled: false
---
# A route server, several hops away.
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: route-server}
spec:
  peerAddress: 2001:db8:ffff::1
  peerASN: 64513
  myASN: 64512
  sourceAddress: 2001:db8:1::10
  routerID: 192.0.2.10
  ebgpMultiHop: true
  nodeSelectors:
  - matchLabels: {kubernetes.io/hostname: edge-1}
---
# An unnumbered peer: the router at the other end of the interface.
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: uplink}
spec:
  interface: eth2
  dynamicASN: external
  myASN: 64512
  nodeSelectors:
  - matchLabels: {uplink: direct}
---
# A routing daemon on each node, such as BIRD or FRR.
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: daemon}
spec:
  peerAddressFrom: {nodeAddress: IPv4}
  peerASN: 64512
  myASN: 64600
  nodeSelectors:
  - matchLabels: {uplink: daemon}
---
# The default gateway of each node.
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: gateway}
spec:
  peerAddressFrom: {defaultGateway: IPv6}
  dynamicASN: external
  myASN: 64512
  nodeSelectors:
  - matchLabels: {uplink: gateway}
