apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: herald-speaker
  labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker, heraldlb.io/manifest-revision: "6"}
    spec:
      serviceAccountName: herald-speaker
      hostNetwork: true
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 10
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: # run on all nodes, like other network agents
      - {operator: Exists, effect: NoSchedule}
      - {operator: Exists, effect: NoExecute}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: speaker
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        env:
        - name: HERALD_NODE_NAME
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: spec.nodeName}}
        - name: HERALD_METRICS_BIND
          value: ":7481"
        - name: HERALD_STEERING_SOCKET
          value: /run/herald/steering.sock
        - name: HERALD_POD_NAME
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}
        ports:
        - {name: metrics, containerPort: 7481}
        - {name: gossip-tcp, containerPort: 7947, protocol: TCP}
        - {name: gossip-udp, containerPort: 7947, protocol: UDP}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL], add: [NET_RAW]}
        livenessProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 3}
        readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, failureThreshold: 2}
        resources: # no CPU limit: a throttled speaker appears dead to others; see docs/bgp.md for memory
          requests: {cpu: 50m, memory: 64Mi}
          limits: {memory: 512Mi}
        volumeMounts:
        - {name: steering, mountPath: /run/herald}
      - name: steering
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        args: [steer]
        env:
        - {name: HERALD_HEALTH_BIND, value: "127.0.0.1:7482"}
        - {name: HERALD_RETURN_PATH, value: "false"}
        # A container that hangs is restarted within 20 s, before its addresses move.
        livenessProbe:
          httpGet: {host: 127.0.0.1, port: 7482, path: /healthz}
          periodSeconds: 5
          timeoutSeconds: 3
          terminationGracePeriodSeconds: 1
        volumeMounts:
        - {name: steering, mountPath: /run/herald}
        # In place of the pod's token for the API server, which this container does not need.
        - {name: steering, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, subPath: no-token, readOnly: true}
        securityContext:
          runAsGroup: 0 # reads which tables iptables-legacy has
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL], add: [NET_ADMIN, NET_RAW]}
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 256Mi}
      volumes:
      - {name: steering, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
