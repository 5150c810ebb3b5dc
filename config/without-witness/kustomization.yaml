apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# config/default without the witness agents' namespace and rights. The manager then cannot run anything as root on a node.
resources:
- ../default
patches:
- target: {namespace: holdfast-witness}
  patch: '{$patch: delete, kind: any, metadata: {name: any}}'
- target: {name: holdfast-witness.*}
  patch: '{$patch: delete, kind: any, metadata: {name: any}}'
