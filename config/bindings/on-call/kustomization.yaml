apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The people on call may finish an incident. Patch the subject in your overlay.
resources:
- binding.yaml
