apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata:
  name: global
spec:
  addresses:
  - 192.0.2.20-192.0.2.29
---
apiVersion: heraldlb.io/v1beta1
kind: L2Advertisement
metadata:
  name: global
spec:
  ipAddressPools:
  - global
