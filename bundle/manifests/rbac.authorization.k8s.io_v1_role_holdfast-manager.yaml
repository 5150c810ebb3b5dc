apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: holdfast
  name: holdfast-manager
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
  - update
  - patch
  - delete
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - create
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - list
  - create
  - update
  - delete
- apiGroups:
  - ""
  resourceNames:
  - holdfast-fencer
  - holdfast-canary
  - holdfast-authority
  resources:
  - serviceaccounts/token
  verbs:
  - create
