# The manager may maintain only the agents' DaemonSet and ConfigMap here. It uses server-side apply, so resourceNames
# also restricts their creation.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-witness-manager
  namespace: holdfast-witness
rules:
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [holdfast-witness]
  verbs: [get, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [holdfast-witness]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-witness-manager
  namespace: holdfast-witness
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-witness-manager
subjects:
- kind: ServiceAccount
  name: holdfast-manager
  namespace: holdfast-system
