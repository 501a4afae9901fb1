apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata:
  name: lan
spec:
  addresses:
  - 192.0.2.48/28
