apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-metal3, namespace: metal3}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-metal3}
subjects: [{kind: ServiceAccount, namespace: holdfast-system, name: holdfast-fencer}]
