apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Everything that a plain install needs: kubectl apply --server-side -k config/default
# The admission policies are not here: the manager installs them and proves that they work.
resources:
- ../operator
- ../witness
- ../flowcontrol
components:
- witness-image
labels:
- pairs: {app.kubernetes.io/part-of: holdfast}
patches:
- path: witness-image/env.yaml
# Without the CRDs, all records and admission policies would go, and pods could be released that still write.
# The namespace has the Secrets of the fence devices, and agents may run with the priority class.
- target: {kind: (CustomResourceDefinition|Namespace|PriorityClass)}
  patch: |-
    kind: any
    metadata:
      name: any
      annotations:
        argocd.argoproj.io/sync-options: Prune=false,Delete=false
        kustomize.toolkit.fluxcd.io/prune: disabled
