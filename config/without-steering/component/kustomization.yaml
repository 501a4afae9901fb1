# Removes the steering container from any of the installations: add it to the `components` of your kustomization.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: herald-speaker}
    spec:
      template:
        spec:
          containers:
          - name: speaker
            env: [{name: HERALD_STEERING_SOCKET, $patch: delete}]
            volumeMounts: [{mountPath: /run/herald, $patch: delete}]
          - {name: steering, $patch: delete}
          volumes: [{name: steering, $patch: delete}]
  target: {kind: DaemonSet, name: herald-speaker}
