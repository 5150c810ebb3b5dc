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
metadata: {name: installer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: installer, namespace: holdfast-system}]
---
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
      version: 0.1.0
