# Controllers connect to the API server, on the port of its Service or its own. Clients read their metrics and health probes. Policies do not apply
# to speakers, which use the host network: protect them with the nodes' firewall.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: herald-controller, namespace: herald-system}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - {protocol: TCP, port: 7480}
  egress:
  - ports:
    - {protocol: TCP, port: 443}
    - {protocol: TCP, port: 6443}
