# The ServiceAccount `holdfast-manager` has these permissions in the namespace `holdfast-witness`. The manager uses
# server-side apply, so the limit to names also holds when it creates the objects.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-witness-manager
  namespace: holdfast-witness
rules:
# The manager runs the witness agents as a DaemonSet.
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [holdfast-witness]
  verbs: [get, create, patch, delete]
# The manager gives the witness agents each other's addresses and the certificate of their certificate authority.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [holdfast-witness]
  verbs: [create, patch]
# The manager deletes the Lease of a witness agent whose node has been removed.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [delete]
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
