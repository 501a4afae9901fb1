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
  variables: # each reads the ports once. An expression that costs too much fails, and the edit would pass
  - name: reserved # as in internal/config/pool_nodes.go
    expression: >-
      {22: true, 179: true, 2379: true, 2380: true, 2381: true, 2382: true, 3784: true, 4784: true, 4789: true,
      6081: true, 6443: true, 6444: true, 7480: true, 7481: true, 7482: true, 7947: true, 7948: true, 8472: true,
      9345: true, 10248: true, 10249: true, 10250: true, 10251: true, 10252: true, 10253: true, 10254: true,
      10255: true, 10256: true, 10257: true, 10258: true, 10259: true}
  - name: before
    expression: oldObject.spec.ports.filter(p, p.port in variables.reserved)
  - name: after
    expression: object.spec.ports.filter(p, p.port in variables.reserved)
  - name: refused
    expression: variables.after.filter(p, !variables.before.exists(o, o.port == p.port && o.protocol == p.protocol))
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
