# The registry on each node. noderegistry.go fills in the variables.
apiVersion: v1
kind: Namespace
metadata:
  name: herald-images # not Herald's own, where speakers can read Secrets
  labels:
    app.kubernetes.io/managed-by: herald-install
    # For the host network.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
---
apiVersion: v1
kind: Secret
metadata: {name: herald-registry, namespace: herald-images}
stringData:
  password: ${password}
  htpasswd: ${htpasswd}
  # The container runtime has no password, and any process on the node can connect.
  pull.yaml: |
    version: 0.1
    log: {level: warn, accesslog: {disabled: true}}
    http: {addr: "127.0.0.1:7485"}
    storage:
      filesystem: {rootdirectory: /var/lib/registry}
      maintenance: {readonly: {enabled: true}, uploadpurging: {enabled: false}}
  push.yaml: |
    version: 0.1
    log: {level: warn, accesslog: {disabled: true}}
    http: {addr: "127.0.0.1:7486"}
    storage:
      filesystem: {rootdirectory: /var/lib/registry}
    auth:
      htpasswd: {realm: herald, path: /config/htpasswd}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: herald-registry, namespace: herald-images}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: herald-registry}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: herald-registry
        heraldlb.io/settings: ${settings}
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      enableServiceLinks: false # the program reads variables that begin with REGISTRY_
      priorityClassName: system-node-critical # an eviction would delete the images
      terminationGracePeriodSeconds: 1
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
      - {operator: Exists}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: pull
        image: ${image}
        imagePullPolicy: IfNotPresent
        args: [serve, /config/pull.yaml]
        env: &env
        - {name: OTEL_TRACES_EXPORTER, value: none} # version 3 sends traces to localhost by default
        startupProbe: {httpGet: {host: 127.0.0.1, port: 7485}, periodSeconds: 1, failureThreshold: 120}
        livenessProbe: {httpGet: {host: 127.0.0.1, port: 7485}, periodSeconds: 20, timeoutSeconds: 10}
        securityContext: &restricted
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        resources: &resources
          requests: {cpu: 1m, memory: 16Mi}
          limits: {memory: 256Mi}
        volumeMounts:
        - {name: images, mountPath: /var/lib/registry, readOnly: true}
        - {name: config, mountPath: /config}
      - name: push
        image: ${image}
        imagePullPolicy: IfNotPresent
        args: [serve, /config/push.yaml]
        env: *env
        startupProbe: {httpGet: {host: 127.0.0.1, port: 7486}, periodSeconds: 1, failureThreshold: 120}
        livenessProbe: {httpGet: {host: 127.0.0.1, port: 7486}, periodSeconds: 20, timeoutSeconds: 10}
        securityContext: *restricted
        resources: *resources
        volumeMounts:
        - {name: images, mountPath: /var/lib/registry}
        - {name: config, mountPath: /config}
      volumes:
      - {name: images, emptyDir: {}}
      - name: config
        secret:
          secretName: herald-registry
          items: # all but the password
          - {key: pull.yaml, path: pull.yaml}
          - {key: push.yaml, path: push.yaml}
          - {key: htpasswd, path: htpasswd}
