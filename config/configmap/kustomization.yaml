# The configuration is the ConfigMap herald-config, without CRDs. The ConfigMap is not included, so applying this again does not change it.
# `make manifests` renders it to manifests/herald-configmap.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
- pairs: {app.kubernetes.io/part-of: herald}
resources:
- ../namespace
- ../rbac
- ../controller
- ../speaker
- rbac.yaml
patches:
- target: {kind: Deployment, name: herald-controller}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: HERALD_CONFIG_SOURCE, value: configmap}}
- target: {kind: DaemonSet, name: herald-speaker}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: HERALD_CONFIG_SOURCE, value: configmap}}
# A test fails when the rule is no longer the one to be removed.
- target: {kind: ClusterRole, name: herald-controller}
  patch: |
    - {op: test, path: /rules/6/resources/0, value: nodesummaries}
    - {op: remove, path: /rules/6}
    - {op: test, path: /rules/5/resources/0, value: speakers}
    - {op: remove, path: /rules/5}
    - {op: test, path: /rules/4/resources/0, value: ipaddresspools/status}
    - {op: remove, path: /rules/4}
    - {op: test, path: /rules/3/resources/0, value: ipaddresspools}
    - {op: remove, path: /rules/3}
- target: {kind: ClusterRole, name: herald-speaker}
  patch: |
    - {op: test, path: /rules/5/resources/0, value: announcementslices}
    - {op: remove, path: /rules/5}
    - {op: test, path: /rules/4/resources/0, value: speakers/status}
    - {op: remove, path: /rules/4}
    - {op: test, path: /rules/3/resources/0, value: speakers}
    - {op: remove, path: /rules/3}
    - {op: test, path: /rules/2/resources/0, value: ipaddresspools}
    - {op: remove, path: /rules/2}
