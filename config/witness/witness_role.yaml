# This is the only permission that the witness agents have in the whole cluster. A request for another node's certificate
# is denied.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-witness
rules:
# Each witness agent requests its own certificate.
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
# The witness agents have this permission in the namespace `holdfast-witness`. The admission policy
# `holdfast-witness-lease` lets each witness agent write only the Lease of its own node.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-witness
  namespace: holdfast-witness
rules:
# A witness agent renews its Lease to show that its node is still running. See
# docs/guides/witness-agents.md#witness-agents-and-a-faulty-fence-device.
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
