apiVersion: apps/v1
kind: Deployment
metadata:
  name: herald-controller
  labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
spec:
  replicas: 2 # one is active, the other takes over within seconds
  selector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
  template:
    metadata:
      labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller, heraldlb.io/manifest-revision: "6"}
    spec:
      serviceAccountName: herald-controller
      priorityClassName: system-cluster-critical
      terminationGracePeriodSeconds: 10
      nodeSelector: {kubernetes.io/os: linux}
      topologySpreadConstraints: # on two nodes if possible
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
        matchLabelKeys: [pod-template-hash] # ignore pods of the previous version
      tolerations:
      - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: controller
        image: localhost/herald-controller:dev
        imagePullPolicy: IfNotPresent
        env:
        - name: HERALD_METRICS_BIND
          value: ":7480"
        ports:
        - {name: metrics, containerPort: 7480}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        livenessProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 3}
        readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, failureThreshold: 2}
        resources:
          requests: {cpu: 50m, memory: 48Mi}
          limits: {memory: 256Mi}
---
# Evict only one controller at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: herald-controller
  labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # controllers without a configuration are not ready, and must not block a drain
  selector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
