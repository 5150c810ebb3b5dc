# The manager has these rights only in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-manager
  namespace: holdfast-system
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create, update, patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
- apiGroups: [""]
  resources: [pods]
  verbs: [create]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list, create, update, delete]
- apiGroups: [""]
  resources: [serviceaccounts/token]
  resourceNames: [holdfast-fencer, holdfast-canary, holdfast-authority]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-manager
  namespace: holdfast-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-manager
subjects:
- kind: ServiceAccount
  name: holdfast-manager
  namespace: holdfast-system
