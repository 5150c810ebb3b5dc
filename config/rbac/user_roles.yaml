# Roles for people. Namespace admins decide which apps are guarded. Cluster admins decide which hosts may be switched
# off, and how.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-app-admin
  labels:
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [guardedstatefulapps]
  verbs: [get, list, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [guardedstatefulapps, fencingprofiles, hostincidents, hostattestations, guardconfigs]
  verbs: [get, list, watch]
---
# This role has what it takes to finish an incident. It writes no pods, Nodes, apps, profiles or GuardConfig.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-on-call
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [fencingprofiles, guardconfigs]
  verbs: [get, list, watch]
- apiGroups: [guard.holdfast.dev]
  resources: [guardedstatefulapps]
  verbs: [get, list, watch, override]
- apiGroups: [guard.holdfast.dev]
  resources: [hostattestations]
  verbs: [get, list, watch, create]
- apiGroups: [guard.holdfast.dev]
  resources: [hostincidents]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [nodes, pods, events]
  verbs: [get, list, watch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get]
- apiGroups: [storage.k8s.io]
  resources: [volumeattachments]
  verbs: [get, list]
- apiGroups: [csiaddons.openshift.io]
  resources: [networkfences]
  verbs: [get, list]
---
# This role allows overriding a refusal, for example to delete a held pod. Bind it only to a few named users.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-break-glass
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [guardedstatefulapps]
  verbs: [override]
---
# A HostAttestation can release a host's pods without proof by a device. Bind this role only to a few named users. It is
# not aggregated into any other role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-attester
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [hostattestations]
  verbs: [get, list, watch, create]
- apiGroups: [guard.holdfast.dev]
  resources: [guardedstatefulapps, hostincidents]
  verbs: [get, list, watch]
---
# This role allows announcing maintenance, during which no failover begins on the host. The user also needs the right to
# patch Nodes, as for kubectl drain. Add resourceNames to restrict the role to some hosts.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-maintainer
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [nodes]
  verbs: [maintain]
---
# For Prometheus.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-metrics-reader
rules:
- nonResourceURLs: [/metrics]
  verbs: [get]
---
# For the operator of medik8s, which aggregates roles with this label.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-remediation
  labels:
    rbac.ext-remediation/aggregate-to-ext-remediation: "true"
rules:
- apiGroups: [guard.holdfast.dev]
  resources: [hostremediationtemplates]
  verbs: [get, list, watch]
- apiGroups: [guard.holdfast.dev]
  resources: [hostremediations]
  verbs: [get, list, watch, create, update, patch, delete]
