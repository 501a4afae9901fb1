# A Gateway shares its address with a Service.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: public, namespace: edge}
spec:
  infrastructure: {annotations: {kube-vip.io/loadbalancerIPs: 192.0.2.10}}
  listeners: [{name: http, protocol: HTTP, port: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: ssh, namespace: git, annotations: {kube-vip.io/loadbalancerIPs: 192.0.2.10}}
spec: {type: LoadBalancer, ports: [{port: 22}]}
