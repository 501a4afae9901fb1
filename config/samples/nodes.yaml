# A pool for machines that can get no second address: Services use those of the nodes. It needs no advertisement.
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata:
  name: nodes
spec:
  autoAssign: false # without this line, Services need not request the pool
  nodes:
    ports: ["80", "443", "8000-8099"]
    selectors:
    - matchLabels: {kubernetes.io/os: linux}
    addressType: InternalIP
