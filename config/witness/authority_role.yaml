# Access to the Secret with the gossip keys. RBAC cannot restrict a create request to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-witness-authority
  namespace: holdfast-witness
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [holdfast-witness-gossip]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-witness-authority
  namespace: holdfast-witness
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-witness-authority
subjects:
- kind: ServiceAccount
  name: holdfast-authority
  namespace: holdfast-system
