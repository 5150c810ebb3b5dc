# Two rules that refuse a failover, and one for which every new pod needs Kyverno.
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata: {name: strict}
spec:
  background: false
  rules:
  - name: deletions
    match: {any: [{resources: {kinds: [Pod], names: ["ledger-*"], operations: [DELETE]}}]}
    exclude: &kubernetes {any: [{subjects: [{kind: Group, name: "system:serviceaccounts:kube-system"}, {kind: User, name: "system:kube-controller-manager"}]}]}
    validate: {failureAction: Enforce, message: only Kubernetes deletes a ledger, deny: {}}
  - name: taints
    match: {any: [{resources: {kinds: [Node], operations: [UPDATE]}}]}
    exclude: *kubernetes
    validate:
      failureAction: Enforce
      allowExistingViolations: false
      message: only Kubernetes changes taints
      deny:
        conditions:
          all: [{key: "{{ to_string(request.object.spec.taints || `[]`) }}", operator: NotEquals, value: "{{ to_string(request.oldObject.spec.taints || `[]`) }}"}]
  - name: names
    match: {any: [{resources: {kinds: [Pod], names: [forbidden], operations: [CREATE]}}]}
    validate: {failureAction: Enforce, message: that name is forbidden, deny: {}}
---
# Mutations have a webhook configuration of their own.
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata: {name: stamps}
spec:
  background: false
  rules:
  - name: stamps
    match: {any: [{resources: {kinds: [Pod], names: [stamped], operations: [CREATE, UPDATE]}}]}
    mutate: {patchStrategicMerge: {metadata: {labels: {stamped-by: kyverno}}}}
---
# The two sorts of policies that Kyverno's global conditions do not reach.
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata: {name: own-conditions}
spec:
  background: false
  webhookConfiguration:
    matchConditions: [{name: only-the-shop, expression: 'request.namespace == "shop"'}]
  rules:
  - name: marks
    match: {any: [{resources: {kinds: [Pod], operations: [UPDATE], selector: {matchLabels: {marked: "yes"}}}}]}
    validate: {failureAction: Enforce, allowExistingViolations: false, message: nobody marks a pod, deny: {}}
---
apiVersion: policies.kyverno.io/v1
kind: ValidatingPolicy
metadata: {name: in-cel}
spec:
  validationActions: [Deny]
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods]}]
  matchConditions: [{name: only-the-shop, expression: 'request.namespace == "shop"'}]
  validations: [{expression: '!has(object.metadata.labels) || !("painted" in object.metadata.labels)', message: nobody paints a pod}]
---
# This policy has no conditions. Kyverno rewrites the first that it gets, so that it fails for a deletion.
apiVersion: policies.kyverno.io/v1
kind: ValidatingPolicy
metadata: {name: deletions-in-cel}
spec:
  validationActions: [Deny]
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}]
  validations: [{expression: 'request.userInfo.username != "vandal"', message: a vandal deletes nothing}]
