apiVersion: cilium.io/v2
kind: CiliumLoadBalancerIPPool
metadata: {name: lan}
spec: {blocks: [{cidr: 192.0.2.48/28}]}
---
# It requests and holds two addresses of one family.
apiVersion: v1
kind: Service
metadata: {name: resolver, namespace: dns, annotations: {lbipam.cilium.io/ips: "192.0.2.53,192.0.2.54"}}
spec: {type: LoadBalancer, ipFamilies: [IPv4], ports: [{port: 53}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.53}, {ip: 192.0.2.54}]}}
