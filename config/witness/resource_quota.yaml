# Agents run as system-node-critical. Clusters such as GKE admit that class outside kube-system only in a namespace that
# has a quota with this scope. The quota has no limit, so it never refuses an agent.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: holdfast-witness
  namespace: holdfast-witness
spec:
  scopeSelector:
    matchExpressions:
    - scopeName: PriorityClass
      operator: In
      values: [system-node-critical]
