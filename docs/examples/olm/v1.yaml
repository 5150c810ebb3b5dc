# Installs Holdfast with OLM v1. The ClusterCatalog needs the name of your registry.
apiVersion: olm.operatorframework.io/v1
kind: ClusterCatalog
metadata: {name: holdfast}
spec:
  source: {type: Image, image: {ref: "REGISTRY/catalog:v0.11.0"}}
---
apiVersion: v1
kind: Namespace
metadata: {name: holdfast-system, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: installer, namespace: holdfast-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-installer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: installer, namespace: holdfast-system}]
---
# Without a version, the extension follows the newest one in the catalog.
apiVersion: olm.operatorframework.io/v1
kind: ClusterExtension
metadata: {name: holdfast}
spec:
  namespace: holdfast-system
  serviceAccount: {name: installer}
  source:
    sourceType: Catalog
    catalog:
      packageName: holdfast
