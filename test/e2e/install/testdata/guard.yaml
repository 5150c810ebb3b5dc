# The lab's fence devices and its ledger under guard, with no field that is newer than commit 4637911.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, metadata: {name: host-1, namespace: holdfast-system}, stringData: {username: admin, password: lab-host-1}}
- {apiVersion: v1, kind: Secret, metadata: {name: host-2, namespace: holdfast-system}, stringData: {username: admin, password: lab-host-2}}
- {apiVersion: v1, kind: Secret, metadata: {name: host-3, namespace: holdfast-system}, stringData: {username: admin, password: lab-host-3}}
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: FencingProfile
metadata: {name: lab}
spec:
  nodeSelector: {matchLabels: {kubernetes.io/os: linux}}
  levels:
  - methods:
    - name: ipmi
      ipmi:
        hosts:
        - {nodeName: host-1, address: 10.90.0.201, credentialsSecretRef: {name: host-1}}
        - {nodeName: host-2, address: 10.90.0.202, credentialsSecretRef: {name: host-2}}
        - {nodeName: host-3, address: 10.90.0.203, credentialsSecretRef: {name: host-3}}
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: ledger, namespace: shop}
spec:
  workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: ledger}
  health:
    probes: [{name: http, httpGet: {port: http, path: /readyz}}]
