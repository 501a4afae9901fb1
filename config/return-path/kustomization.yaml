# Herald with a container that sends replies back on the path of their requests, without steering. See docs/return-path.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../steering
patches:
- target: {kind: DaemonSet, name: herald-speaker}
  patch: |
    - op: replace
      path: /spec/template/spec/containers/1/args
      value: [steer, --steer-connections=false]
