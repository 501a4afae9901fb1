# Announces the pool "web" and all pools of the zone "dmz" with ARP and NDP, from the nodes of two racks, preferably
# from those with the faster network.
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata: {name: web}
spec:
  ipAddressPools: [web]
  ipAddressPoolSelectors:
  - matchLabels: {zone: dmz}
  nodeSelectors:
  - matchLabels: {rack: a}
  - matchLabels: {rack: b}
  preferredNodeSelectors:
  - weight: 50
    preference:
      matchLabels: {network: 25g}
  interfaces: [eth1, bond*]
  serviceSelectors:
  - matchLabels: {announce: l2}
  rebalance: OnPreference
  distribution: AllNodes
  followPods: true
  returnPath: Symmetric
