apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# config/default with a container for fence agents beside the manager: kubectl apply --server-side -k config/fence-agents
resources:
- ../default
components:
- container
