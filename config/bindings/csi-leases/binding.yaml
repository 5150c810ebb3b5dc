apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-leases, namespace: rook-ceph}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-leases}
subjects: [{kind: ServiceAccount, namespace: holdfast-system, name: holdfast-manager}]
