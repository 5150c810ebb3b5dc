apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# config/without-witness with the container for fence agents: make deploy WITNESS_RIGHTS=false FENCE_AGENTS=true
resources:
- ../../without-witness
components:
- ../container
