# Herald without the steering container, and so without the capability NET_ADMIN. See docs/steering.md.
# `make manifests` renders it to manifests/herald-without-steering.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../default
components:
- component
