apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# config/manifests with the container for fence agents: make bundle FENCE_AGENTS=true
resources:
- ../../manifests
components:
- ../container
