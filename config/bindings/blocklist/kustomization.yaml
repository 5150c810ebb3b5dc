apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Holdfast may put a node that is proven off on Ceph's blocklist.
resources:
- binding.yaml
