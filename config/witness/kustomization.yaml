apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The witness agents' namespace, and the rights in it. This is part of config/default. An OLM bundle cannot contain a
# namespace, so with OLM apply it yourself:
# kubectl kustomize config/witness | sed 's/holdfast-system/NAMESPACE/g' | kubectl apply --server-side -f -
resources:
- namespace.yaml
- resource_quota.yaml
- service_account.yaml
- witness_role.yaml
- lease_policy.yaml
- manager_role.yaml
- authority_role.yaml
# If the agents lost their rights, hosts with a watchdog would reset themselves.
commonAnnotations:
  argocd.argoproj.io/sync-options: Prune=false,Delete=false
  kustomize.toolkit.fluxcd.io/prune: disabled
