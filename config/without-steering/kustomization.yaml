# Herald without the steering container, whose capability NET_ADMIN some clusters do not allow. See docs/steering.md.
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
