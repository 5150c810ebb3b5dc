apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# How the Prometheus operator scrapes the managers, and its alerts. No part of config/default: docs/runbooks/monitoring.md says how to install it.
resources:
- scraper_account.yaml
- scraper_token.yaml
- scraper_binding.yaml
- service.yaml
- service_monitor.yaml
- alerts.yaml
labels:
- pairs: {app.kubernetes.io/part-of: holdfast}
