apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- node-ports.yaml
- pool-in-use.yaml
- speaker-own-node.yaml
