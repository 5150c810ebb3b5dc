apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Holdfast may end the Leases of the control plane.
resources:
- binding.yaml
