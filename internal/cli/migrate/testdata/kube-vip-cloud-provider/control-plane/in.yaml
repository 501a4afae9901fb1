apiVersion: v1
kind: ConfigMap
metadata: {name: kubevip, namespace: kube-system}
data: {range-global: 192.0.2.20-192.0.2.29}
---
# The same pods serve Services and the API server.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-vip-ds, namespace: kube-system}
spec:
  template:
    spec:
      containers:
      - env:
        - {name: svc_enable, value: "true"}
        - {name: cp_enable, value: "true"}
        - {name: vip_routingtable, value: "true"}
