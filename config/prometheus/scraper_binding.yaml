apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-scraper}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-metrics-reader}
subjects: [{kind: ServiceAccount, namespace: holdfast-system, name: holdfast-scraper}]
