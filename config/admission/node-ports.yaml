# A Service loses its addresses of nodes if it has a port that it may not have there. These policies refuse the edits that
# would cause this. The API server evaluates the first one for each pool.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: herald-service-ports}
spec:
  failurePolicy: Ignore # a fault of this policy must not block the edits of all Services
  paramKind: {apiVersion: heraldlb.io/v1beta1, kind: IPAddressPool}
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
      has(params.spec.nodes) && object.spec.type == 'LoadBalancer' && oldObject.?status.?conditions.orValue([]).exists(c,
      c.type == 'heraldlb.io/Allocated' && c.message.matches('^(Holds [^;]*; u|U)ses addresses of nodes: '))
  variables:
  - name: hasPool
    expression: >-
      oldObject.status.conditions.exists(c, c.type == 'heraldlb.io/Allocated' &&
      (c.message.find('^(Holds [^;]*; u|U)ses addresses of nodes: [^;]*') + ' ').contains(' from pool ' + params.metadata.name + ' '))
  - name: pools # requested before [0] and after [1] the edit, as in internal/service/request.go
    expression: >-
      [oldObject, object].map(s, s.metadata.?annotations[?'heraldlb.io/address-pool']
      .or(s.metadata.?annotations[?'metallb.io/address-pool'])
      .or(s.metadata.?annotations[?'metallb.universe.tf/address-pool'])
      .orValue('').split(',').map(name, name.trim()).filter(name, name != ''))
  - name: addresses # the same for addresses, as text. Those of nodes cannot be requested
    expression: >-
      [oldObject, object].map(s, s.metadata.?annotations[?'heraldlb.io/addresses']
      .or(s.metadata.?annotations[?'metallb.io/loadBalancerIPs'])
      .or(s.metadata.?annotations[?'metallb.universe.tf/loadBalancerIPs'])
      .orValue('').trim() + s.spec.?loadBalancerIP.orValue(''))
  - name: leaves # for other pools, for an address, or by no longer requesting a pool that serves only on request
    expression: >-
      size(variables.pools[1]) > 0 ? !(params.metadata.name in variables.pools[1]) :
      !(variables.addresses[1] in ['', variables.addresses[0]]) ||
      size(variables.pools[0]) > 0 && !params.spec.?autoAssign.orValue(true)
  - name: needsPool # after the edit
    expression: variables.hasPool && !variables.leaves || variables.pools[1] == [params.metadata.name]
  - name: added
    expression: >-
      object.spec.ports.filter(p,
      variables.needsPool && !oldObject.spec.ports.exists(o, o.port == p.port && o.protocol == p.protocol))
  - name: ranges
    expression: params.spec.nodes.ports.map(entry, string(entry).split('-').map(n, int(n)))
  - name: unlisted
    expression: variables.added.filter(p, !variables.ranges.exists(r, r[0] <= p.port && p.port <= r[size(r) - 1]))
  - name: taken # by another Service with other pods
    expression: >-
      params.?status.?portsInUse.orValue([]).filter(u,
      variables.added.exists(p, p.port == u.port && p.protocol == u.protocol) &&
      !(u.service == object.metadata.namespace + '/' + object.metadata.name ||
      u.service.startsWith(object.metadata.namespace + '/') && has(u.selector) && u.selector == object.spec.?selector.orValue({})))
  validations:
  - expression: size(variables.unlisted) == 0
    reason: Forbidden
    messageExpression: >-
      'the Service would lose its addresses, because port ' + string(variables.unlisted[0].port) +
      ' is not in spec.nodes.ports of pool ' + params.metadata.name + ': add it there first, or use another port'
  - expression: size(variables.taken) == 0
    reason: Forbidden
    messageExpression: >-
      'the Service would lose its addresses, because Service ' + variables.taken[0].service + ' uses port ' +
      string(variables.taken[0].port) + ' there: use another port, or first remove it from that Service'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: herald-service-ports}
spec:
  policyName: herald-service-ports
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: herald-pool-ports}
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups: [heraldlb.io]
      apiVersions: ["*"]
      resources: [ipaddresspools]
      operations: [UPDATE]
      scope: '*'
  matchConditions:
  - name: release-not-allowed
    expression: >-
      has(object.spec.nodes) && object.metadata.?annotations[?'heraldlb.io/allow-release'].orValue('') != 'true'
  variables:
  - name: ranges
    expression: object.spec.nodes.ports.map(entry, string(entry).split('-').map(n, int(n)))
  - name: removed
    expression: >-
      oldObject.?status.?portsInUse.orValue([]).filter(u,
      u.?assigned.orValue(false) && !variables.ranges.exists(r, r[0] <= u.port && u.port <= r[size(r) - 1]))
  validations:
  - expression: size(variables.removed) == 0
    reason: Forbidden
    messageExpression: >-
      'Service ' + variables.removed[0].service + ' has port ' + string(variables.removed[0].port) +
      ', and would lose its addresses. Keep the port in spec.nodes.ports, change the Service first, or annotate the pool with ' +
      'heraldlb.io/allow-release: "true"'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: herald-pool-ports}
spec:
  policyName: herald-pool-ports
  validationActions: [Deny]
