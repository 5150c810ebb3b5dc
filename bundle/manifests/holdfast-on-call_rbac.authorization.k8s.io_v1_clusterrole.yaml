apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
  name: holdfast-on-call
rules:
- apiGroups:
  - guard.holdfast.dev
  resources:
  - fencingprofiles
  - guardconfigs
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - guard.holdfast.dev
  resources:
  - guardedstatefulapps
  verbs:
  - get
  - list
  - watch
  - override
- apiGroups:
  - guard.holdfast.dev
  resources:
  - guardedstatefulapps/override
  verbs:
  - override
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
  - hostincidents
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - ""
  resources:
  - nodes
  - pods
  - events
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
  - list
- apiGroups:
  - storage.k8s.io
  resources:
  - volumeattachments
  verbs:
  - get
  - list
- apiGroups:
  - csiaddons.openshift.io
  resources:
  - networkfences
  verbs:
  - get
  - list
