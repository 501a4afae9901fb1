apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: public, namespace: edge}
spec: {infrastructure: {annotations: {purelb.io/service-group: routed, purelb.io/addresses: 203.0.113.7}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: mesh, namespace: edge, annotations: {purelb.io/service-group: routed}}
spec: {gatewayClassName: istio}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: mislaid, namespace: edge, annotations: {purelb.io/service-group: routed}}
spec: {gatewayClassName: eg}
