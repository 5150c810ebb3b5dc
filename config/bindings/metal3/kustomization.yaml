apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The fence driver metal3 may use the BareMetalHosts. Set their namespace in your overlay.
resources:
- binding.yaml
