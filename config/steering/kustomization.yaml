# The same as ../default. `make manifests` renders it to manifests/herald-steering.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../default
