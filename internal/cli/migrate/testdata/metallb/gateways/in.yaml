apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan}
spec: {addresses: [192.0.2.0/27]}
---
# Herald reads this annotation as it is.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: annotated, namespace: edge}
spec: {infrastructure: {annotations: {metallb.io/loadBalancerIPs: 192.0.2.10}}}
---
# spec.addresses only became spec.externalIPs, and MetalLB assigned another address.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: nat, namespace: edge, uid: a}
spec: {gatewayClassName: eg, addresses: [{value: 203.0.113.1}]}
---
apiVersion: v1
kind: Service
metadata:
  name: envoy-edge-nat
  namespace: envoy-gateway-system
  uid: b
  labels: {gateway.envoyproxy.io/owning-gateway-name: nat, gateway.envoyproxy.io/owning-gateway-namespace: edge}
spec: {type: LoadBalancer, externalIPs: [203.0.113.1]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.11}]}}
---
# The cluster has no Service for it.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: on-nodes, namespace: edge, uid: c}
spec: {addresses: [{value: 198.51.100.1}]}
