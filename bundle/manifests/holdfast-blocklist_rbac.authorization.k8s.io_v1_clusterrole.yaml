apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
  name: holdfast-blocklist
rules:
- apiGroups:
  - csiaddons.openshift.io
  resources:
  - csiaddonsnodes
  verbs:
  - list
- apiGroups:
  - csiaddons.openshift.io
  resources:
  - networkfences
  verbs:
  - get
  - list
  - create
  - patch
  - delete
