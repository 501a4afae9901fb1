apiVersion: cilium.io/v2
kind: CiliumLoadBalancerIPPool
metadata: {name: lan}
spec: {blocks: [{cidr: 192.0.2.0/27}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: fixed, namespace: edge}
spec: {gatewayClassName: cilium, addresses: [{type: IPAddress, value: 192.0.2.10}]}
---
# Cilium prefers the annotation.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: both, namespace: edge}
spec:
  addresses: [{value: 192.0.2.11}]
  infrastructure: {annotations: {io.cilium/lb-ipam-ips: 192.0.2.12}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: names, namespace: edge}
spec: {addresses: [{type: Hostname, value: www.example.com}, {type: NamedAddress, value: front}, {type: IPAddress}]}
---
# Its Gateway is not in the input.
apiVersion: v1
kind: Service
metadata:
  name: cilium-gateway-shop
  namespace: edge
  annotations: {io.cilium/lb-ipam-ips: 192.0.2.13}
  ownerReferences: [{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, name: shop}]
spec: {type: LoadBalancer}
---
apiVersion: v1
kind: Service
metadata:
  name: cilium-ingress-blog
  namespace: edge
  annotations: {io.cilium/lb-ipam-ips: 192.0.2.14}
  ownerReferences: [{apiVersion: networking.k8s.io/v1, kind: Ingress, name: blog}]
spec: {type: LoadBalancer}
