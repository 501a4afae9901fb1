# A pool whose addresses come from the DHCP server of the nodes' network, and the advertisement that announces them.
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata:
  name: dhcp
spec:
  dhcp: {}
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata:
  name: dhcp
spec:
  ipAddressPools: [dhcp]
