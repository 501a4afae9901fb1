# The default installation, and the base of the others. `kubectl apply -k config` is the same.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
- pairs: {app.kubernetes.io/part-of: herald}
resources:
- ../namespace
- ../crd
- ../admission
- ../pods
- ../rbac
- ../controller
- ../speaker
