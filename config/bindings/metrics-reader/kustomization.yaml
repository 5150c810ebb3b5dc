apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Prometheus may read the metrics. Patch the subject in your overlay.
resources:
- binding.yaml
