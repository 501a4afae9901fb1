# Rendered from config/configmap by `make manifests`: edit there.
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/part-of: herald
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
  name: herald-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - herald-controller
  resources:
  - leases
  verbs:
  - get
  - update
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
- apiGroups:
  - ""
  resourceNames:
  - herald-gossip
  resources:
  - secrets
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-configmap
  namespace: herald-system
rules:
- apiGroups:
  - ""
  resourceNames:
  - herald-config
  - herald-config-accepted
  - herald-config-status
  resources:
  - configmaps
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resourceNames:
  - herald-config-accepted
  - herald-config-status
  resources:
  - configmaps
  verbs:
  - update
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
rules:
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - daemonsets
  verbs:
  - list
- apiGroups:
  - ""
  resources:
  - namespaces
  - pods
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker-configmap
  namespace: herald-system
rules:
- apiGroups:
  - ""
  resourceNames:
  - herald-config
  - herald-config-accepted
  resources:
  - configmaps
  verbs:
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-view
  namespace: herald-system
rules:
- apiGroups:
  - ""
  resources:
  - pods
  - pods/log
  verbs:
  - get
  - list
- apiGroups:
  - ""
  resourceNames:
  - herald-config
  - herald-config-accepted
  - herald-config-status
  resources:
  - configmaps
  verbs:
  - get
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
rules:
- apiGroups:
  - ""
  resources:
  - services
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - services/status
  verbs:
  - patch
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - nodes
  verbs:
  - list
  - watch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
rules:
- apiGroups:
  - ""
  resources:
  - services
  - nodes
  verbs:
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-view
rules:
- apiGroups:
  - heraldlb.io
  resources:
  - '*'
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - services
  - nodes
  - namespaces
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - deployments
  - daemonsets
  verbs:
  - get
  - list
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - list
  - watch
- apiGroups:
  - cilium.io
  resources:
  - ciliumloadbalancerippools
  verbs:
  - list
- apiGroups:
  - crd.projectcalico.org
  resources:
  - ippools
  verbs:
  - list
- apiGroups:
  - crd.projectcalico.org
  resourceNames:
  - default
  resources:
  - kubecontrollersconfigurations
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - cilium-config
  resources:
  - configmaps
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-controller
subjects:
- kind: ServiceAccount
  name: herald-controller
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-configmap
  namespace: herald-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-controller-configmap
subjects:
- kind: ServiceAccount
  name: herald-controller
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-speaker
subjects:
- kind: ServiceAccount
  name: herald-speaker
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker-configmap
  namespace: herald-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-speaker-configmap
subjects:
- kind: ServiceAccount
  name: herald-speaker
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-controller
subjects:
- kind: ServiceAccount
  name: herald-controller
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-speaker
subjects:
- kind: ServiceAccount
  name: herald-speaker
  namespace: herald-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: herald
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/name: herald
  template:
    metadata:
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/name: herald
        heraldlb.io/manifest-revision: "6"
    spec:
      containers:
      - env:
        - name: HERALD_METRICS_BIND
          value: :7480
        - name: HERALD_CONFIG_SOURCE
          value: configmap
        image: localhost/herald-controller:dev
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 10
        name: controller
        ports:
        - containerPort: 7480
          name: metrics
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 2
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 48Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-cluster-critical
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: herald-controller
      terminationGracePeriodSeconds: 10
      tolerations:
      - effect: NoSchedule
        key: node-role.kubernetes.io/control-plane
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: controller
            app.kubernetes.io/name: herald
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: herald
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/name: herald
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-services
  namespace: herald-system
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:herald-controller$')
    name: the-controller
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - services/status
      scope: '*'
  validations:
  - expression: object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
      && (object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      || has(oldObject.metadata.deletionTimestamp) && object.metadata.?finalizers.orValue([])
      == oldObject.metadata.?finalizers.orValue([]).filter(f, f != 'service.kubernetes.io/load-balancer-cleanup'))
      && object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
    message: Herald's controller cannot change labels, finalizers or owners of Services
    reason: Forbidden
  - expression: variables.has.all(k, k in variables.own || k in variables.had && variables.had[k]
      == variables.has[k]) && variables.had.all(k, k in variables.own || k in variables.has)
    message: Herald's controller can change only the annotations heraldlb.io/pool
      and heraldlb.io/allocated-addresses of Services
    reason: Forbidden
  variables:
  - expression: oldObject.metadata.?annotations.orValue({})
    name: had
  - expression: object.metadata.?annotations.orValue({})
    name: has
  - expression: '[''heraldlb.io/pool'', ''heraldlb.io/allocated-addresses'']'
    name: own
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-reserved-ports
  namespace: herald-system
spec:
  failurePolicy: Ignore
  matchConditions:
  - expression: 'object.spec.type == ''LoadBalancer'' && oldObject.?status.?conditions.orValue([]).exists(c,
      c.type == ''heraldlb.io/Allocated'' && c.message.matches(''^(Holds [^;]*; u|U)ses
      addresses of nodes: ''))'
    name: has-addresses-of-nodes
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - services
      scope: '*'
  validations:
  - expression: size(variables.refused) == 0
    messageExpression: '''the Service has addresses of nodes, where SSH, Kubernetes
      or Herald needs port '' + string(variables.refused[0].port) + '': use another
      port, or first move the Service to another pool'''
    reason: Forbidden
  variables:
  - expression: '{22: true, 179: true, 2379: true, 2380: true, 2381: true, 2382: true,
      3784: true, 4784: true, 4789: true, 6081: true, 6443: true, 6444: true, 7480:
      true, 7481: true, 7482: true, 7947: true, 7948: true, 8472: true, 9345: true,
      10248: true, 10249: true, 10250: true, 10251: true, 10252: true, 10253: true,
      10254: true, 10255: true, 10256: true, 10257: true, 10258: true, 10259: true}'
    name: reserved
  - expression: oldObject.spec.ports.filter(p, p.port in variables.reserved)
    name: before
  - expression: object.spec.ports.filter(p, p.port in variables.reserved)
    name: after
  - expression: variables.after.filter(p, !variables.before.exists(o, o.port == p.port
      && o.protocol == p.protocol))
    name: refused
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-services
  namespace: herald-system
spec:
  policyName: herald-controller-services
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-reserved-ports
  namespace: herald-system
spec:
  policyName: herald-reserved-ports
  validationActions:
  - Deny
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  labels:
    app.kubernetes.io/component: speaker
    app.kubernetes.io/name: herald
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
spec:
  selector:
    matchLabels:
      app.kubernetes.io/component: speaker
      app.kubernetes.io/name: herald
  template:
    metadata:
      labels:
        app.kubernetes.io/component: speaker
        app.kubernetes.io/name: herald
        heraldlb.io/manifest-revision: "6"
    spec:
      containers:
      - env:
        - name: HERALD_NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: HERALD_METRICS_BIND
          value: :7481
        - name: HERALD_STEERING_SOCKET
          value: /run/herald/steering.sock
        - name: HERALD_POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: HERALD_CONFIG_SOURCE
          value: configmap
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 10
        name: speaker
        ports:
        - containerPort: 7481
          name: metrics
        - containerPort: 7947
          name: gossip-tcp
          protocol: TCP
        - containerPort: 7947
          name: gossip-udp
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add:
            - NET_RAW
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/herald
          name: steering
      - args:
        - steer
        env:
        - name: HERALD_HEALTH_BIND
          value: 127.0.0.1:7482
        - name: HERALD_RETURN_PATH
          value: "false"
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 7482
          periodSeconds: 5
          terminationGracePeriodSeconds: 1
          timeoutSeconds: 3
        name: steering
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add:
            - NET_ADMIN
            - NET_RAW
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsGroup: 0
        volumeMounts:
        - mountPath: /run/herald
          name: steering
        - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
          name: steering
          readOnly: true
          subPath: no-token
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-node-critical
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: herald-speaker
      terminationGracePeriodSeconds: 10
      tolerations:
      - effect: NoSchedule
        operator: Exists
      - effect: NoExecute
        operator: Exists
      volumes:
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: steering
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 1
    type: RollingUpdate
