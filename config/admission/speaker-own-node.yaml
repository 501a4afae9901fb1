# A speaker can write only the Speaker and the AnnouncementSlices of its own node, which its token names.
# The condition does not check the namespace of the account, because `namespace:` of a kustomization does not change expressions.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: herald-speaker-own-node}
spec:
  failurePolicy: Fail
  matchConstraints: # with all defaults, so that another client can apply this too
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups: [heraldlb.io]
      apiVersions: ["*"]
      resources: [speakers, speakers/status, announcementslices]
      operations: [CREATE, UPDATE, DELETE]
      scope: '*'
  matchConditions:
  - name: a-speaker
    expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:herald-speaker$')"
  variables:
  - name: node
    expression: >-
      'authentication.kubernetes.io/node-name' in request.userInfo.extra
      ? request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : ''
  - name: object
    expression: "object != null ? object : oldObject"
  - name: prefix
    expression: "variables.node + '-'"
  validations:
  - expression: "variables.node != ''"
    reason: Forbidden
    message: this token contains no node name; speakers must use the token of their pod, which contains it since Kubernetes 1.32
  - expression: "request.resource.resource != 'speakers' || variables.object.metadata.name == variables.node"
    reason: Forbidden
    messageExpression: "'the speaker of node ' + variables.node + ' can write only the Speaker with the same name'"
  - expression: >-
      request.resource.resource != 'announcementslices' ||
      variables.object.nodeName == variables.node && (oldObject == null || oldObject.nodeName == variables.node) &&
      (request.operation == 'DELETE' || variables.object.metadata.name.startsWith(variables.prefix) &&
      variables.object.metadata.name.substring(size(variables.prefix)).matches('^(0|[1-9][0-9]{0,3})$'))
    reason: Forbidden
    messageExpression: >-
      'the speaker of node ' + variables.node + ' can write only AnnouncementSlices with this nodeName, named ' +
      variables.prefix + ' and a number from 0 to 9999'
  - expression: >-
      object == null || !has(object.metadata.finalizers) || object.metadata.finalizers.all(f,
      oldObject != null && has(oldObject.metadata.finalizers) && f in oldObject.metadata.finalizers)
    reason: Forbidden
    message: speakers cannot add finalizers, which would keep their objects after the Node is deleted
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: herald-speaker-own-node}
spec:
  policyName: herald-speaker-own-node
  validationActions: [Deny]
