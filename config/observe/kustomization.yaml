# Herald with --observe: it only reports what it would do. To activate it, apply another manifest.
# `make manifests` renders it to manifests/herald-observe.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
- pairs: {app.kubernetes.io/part-of: herald}
resources:
- ../namespace
- ../crd
- ../admission
- ../rbac
- ../controller
- ../speaker
components:
- ../without-steering/component
patches:
- target: {kind: Deployment, name: herald-controller}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: HERALD_OBSERVE, value: "true"}}
- target: {kind: DaemonSet, name: herald-speaker}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: HERALD_OBSERVE, value: "true"}}
