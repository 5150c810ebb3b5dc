# The witness agents' certificate authority may create and read its Secret, and answer requests for its own signer only.
# RBAC cannot restrict a create request to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-authority
  namespace: holdfast-system
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [holdfast-witness-authority]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-authority
  namespace: holdfast-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-authority
subjects:
- kind: ServiceAccount
  name: holdfast-authority
  namespace: holdfast-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-authority
rules:
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests/approval, certificatesigningrequests/status]
  verbs: [update]
- apiGroups: [certificates.k8s.io]
  resources: [signers]
  resourceNames: [guard.holdfast.dev/witness]
  verbs: [approve, sign]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-authority
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-authority
subjects:
- kind: ServiceAccount
  name: holdfast-authority
  namespace: holdfast-system
