apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-control-plane-leases, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-control-plane-leases}
subjects: [{kind: ServiceAccount, namespace: holdfast-system, name: holdfast-manager}]
