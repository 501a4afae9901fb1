# Announces the pool "web" to the router of each rack as one prefix per IP family, with communities.
apiVersion: heraldlb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: web}
spec:
  ipAddressPools: [web]
  ipAddressPoolSelectors:
  - matchLabels: {zone: dmz}
  nodeSelectors:
  - matchLabels: {rack: a}
  serviceSelectors:
  - matchLabels: {announce: bgp}
  peers: [rack-router]
  distribution: AllNodes
  followPods: true
  returnPath: Symmetric
  aggregationLength: 24
  aggregationLengthV6: 64
  localPref: 200
  med: 50
  asPathPrepend: 1
  communities: ["64512:100", "large:64512:1:2", "soo:192.0.2.1:7", no-export, customer]
