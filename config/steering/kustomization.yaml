# Herald with the steering container, which advertisements with `distribution: AllNodes` need. See docs/steering.md.
# `make manifests` renders it to manifests/herald-steering.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../default
patches:
- target: {kind: DaemonSet, name: herald-speaker}
  patch: |
    - op: add
      path: /spec/template/spec/volumes
      value: [{name: steering, emptyDir: {medium: Memory, sizeLimit: 1Mi}}]
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts
      value: [{name: steering, mountPath: /run/herald}]
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: HERALD_STEERING_SOCKET, value: /run/herald/steering.sock}
    - op: add
      path: /spec/template/spec/containers/-
      value:
        name: steering
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        args: [steer]
        env: [{name: HERALD_HEALTH_BIND, value: "127.0.0.1:7482"}]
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
          capabilities: {drop: [ALL], add: [NET_ADMIN]}
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 256Mi}
