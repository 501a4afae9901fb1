# Herald with the return path: replies take the path of their requests. See docs/return-path.md.
# `make manifests` renders it to manifests/herald-with-return-path.yaml and manifests/herald-steering.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../default
patches:
- target: {kind: DaemonSet, name: herald-speaker}
  patch: |
    - {op: test, path: /spec/template/spec/containers/1/env/1/name, value: HERALD_RETURN_PATH}
    - {op: remove, path: /spec/template/spec/containers/1/env/1}
