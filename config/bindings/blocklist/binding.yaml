apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-blocklist}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-blocklist}
subjects: [{kind: ServiceAccount, namespace: holdfast-system, name: holdfast-manager}]
