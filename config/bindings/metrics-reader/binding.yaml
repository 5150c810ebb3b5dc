apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-metrics-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-metrics-reader}
subjects: [{kind: ServiceAccount, namespace: monitoring, name: prometheus-k8s}]
