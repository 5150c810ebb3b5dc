apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Holdfast may end the Leases of CSI controllers. Set their namespace in your overlay.
resources:
- binding.yaml
