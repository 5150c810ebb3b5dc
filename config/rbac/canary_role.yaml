# The canary tests the admission policies with the rights on pods that an attacker might have. It has them only in
# Holdfast's namespace, where the canary pods are.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-canary
  namespace: holdfast-system
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [create, patch, delete]
- apiGroups: [""]
  resources: [pods/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-canary
  namespace: holdfast-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-canary
subjects:
- kind: ServiceAccount
  name: holdfast-canary
  namespace: holdfast-system
