# kube-proxy forwards a new port of a Service at once. On the addresses of nodes, it would take that port away from SSH or
# Kubernetes until a controller reacts, and the Service would then lose its addresses. This policy refuses such an edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: herald-reserved-ports}
spec:
  failurePolicy: Ignore # a fault of this policy must not block the edits of all Services
  matchConstraints: # with all defaults, so that another client can apply this too
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      resources: [services]
      operations: [UPDATE]
      scope: '*'
  matchConditions:
  - name: has-addresses-of-nodes
    expression: >-
      object.spec.type == 'LoadBalancer' && oldObject.?status.?conditions.orValue([]).exists(c,
      c.type == 'heraldlb.io/Allocated' && c.message.matches('^(Holds [^;]*; u|U)ses addresses of nodes: '))
  variables:
  - name: reserved # inclusive ranges, as in internal/config/pool_nodes.go
    expression: >-
      [[22, 22], [179, 179], [2379, 2382], [3784, 3784], [4784, 4784], [4789, 4789], [6081, 6081], [6443, 6444],
      [7480, 7482], [7947, 7948], [8472, 8472], [9345, 9345], [10248, 10259]]
  - name: refused
    expression: >-
      object.spec.ports.filter(p, variables.reserved.exists(r, r[0] <= p.port && p.port <= r[1]) &&
      !oldObject.spec.ports.exists(o, o.port == p.port && o.protocol == p.protocol))
  validations:
  - expression: size(variables.refused) == 0
    reason: Forbidden
    messageExpression: >-
      'the Service has addresses of nodes, where SSH, Kubernetes or Herald needs port ' + string(variables.refused[0].port) +
      ': use another port, or first move the Service to another pool'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: herald-reserved-ports}
spec:
  policyName: herald-reserved-ports
  validationActions: [Deny]
