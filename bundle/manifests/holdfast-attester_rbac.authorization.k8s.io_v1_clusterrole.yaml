apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
  name: holdfast-attester
rules:
- apiGroups:
  - guard.holdfast.dev
  resources:
  - hostattestations
  verbs:
  - get
  - list
  - watch
  - create
- apiGroups:
  - guard.holdfast.dev
  resources:
  - guardedstatefulapps
  - hostincidents
  verbs:
  - get
  - list
  - watch
