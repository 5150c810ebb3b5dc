# The API server is busy when many hosts are lost at once. Requests of ordinary service accounts are then the first to
# wait (Kubernetes' FlowSchema service-accounts). The leader's Lease cannot wait: it is renewed every second, and
# the leader exits after four seconds without a renewal.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: holdfast-leader-election
spec:
  priorityLevelConfiguration: {name: leader-election}
  matchingPrecedence: 300
  distinguisherMethod: {type: ByUser}
  rules:
  - subjects:
    - {kind: ServiceAccount, serviceAccount: {namespace: holdfast-system, name: holdfast-manager}}
    resourceRules:
    - {apiGroups: [coordination.k8s.io], resources: [leases], namespaces: [holdfast-system], verbs: [get, create, update]}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: holdfast
spec:
  priorityLevelConfiguration: {name: workload-high}
  matchingPrecedence: 1000
  distinguisherMethod: {type: ByUser}
  rules:
  - subjects:
    - {kind: ServiceAccount, serviceAccount: {namespace: holdfast-system, name: "*"}}
    - {kind: ServiceAccount, serviceAccount: {namespace: holdfast-witness, name: holdfast-witness}}
    resourceRules:
    - {apiGroups: ["*"], resources: ["*"], namespaces: ["*"], clusterScope: true, verbs: ["*"]}
    nonResourceRules:
    - {nonResourceURLs: ["*"], verbs: ["*"]}
