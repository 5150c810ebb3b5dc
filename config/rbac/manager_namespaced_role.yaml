# The ServiceAccount `holdfast-manager` has these further permissions in the namespace `holdfast-system`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-manager
  namespace: holdfast-system
rules:
# The manager's replicas elect their leader, and store which nodes have answered them. See
# docs/concepts/overview.md#when-silence-counts. The leader deletes the record of a removed node.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create, update, patch, delete]
# The leader election records Events.
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
# The manager creates the *canary pods*, which never run and on which it tests the admission policies.
- apiGroups: [""]
  resources: [pods]
  verbs: [create]
# The manager keeps a copy of the GuardConfig for backups. See docs/guides/settings.md#backup-and-restore-of-the-settings.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list, create, update, delete]
# The manager requests tokens in order to act as these three ServiceAccounts.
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
