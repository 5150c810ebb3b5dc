apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
  name: holdfast-break-glass
rules:
- apiGroups:
  - guard.holdfast.dev
  resources:
  - guardedstatefulapps
  - guardedstatefulapps/override
  verbs:
  - override
