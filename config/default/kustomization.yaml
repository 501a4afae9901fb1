# The default installation, and the base of the others. `kubectl apply -k config` is the same.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../without-steering
components:
- ../steering-container
