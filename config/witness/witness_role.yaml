# An agent's only cluster-wide right is to request its own certificate. A request for another host's is denied.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-witness
rules:
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests]
  verbs: [create, get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-witness
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-witness
subjects:
- kind: ServiceAccount
  name: holdfast-witness
  namespace: holdfast-witness
---
# An agent also writes a Lease with its Node's name. The Lease shows that the host is alive while the agent hears few
# other agents or none. lease_policy.yaml refuses writes to the Leases of other hosts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-witness
  namespace: holdfast-witness
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-witness
  namespace: holdfast-witness
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-witness
subjects:
- kind: ServiceAccount
  name: holdfast-witness
  namespace: holdfast-witness
