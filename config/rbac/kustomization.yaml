apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: herald-system
resources:
- controller.yaml
- controller-services.yaml
- reserved-ports.yaml
- speaker.yaml
- view.yaml
