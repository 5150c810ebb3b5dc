# The account of the Node Health Check operator, and the kinds of a second remediator, which has no controller.
apiVersion: v1
kind: Namespace
metadata: {name: medik8s}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: node-healthcheck-controller-manager, namespace: medik8s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: node-healthcheck}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: manager-role}
subjects: [{kind: ServiceAccount, name: node-healthcheck-controller-manager, namespace: medik8s}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: second-remediator
  labels: {rbac.ext-remediation/aggregate-to-ext-remediation: "true"}
rules: [{apiGroups: [fence-agents-remediation.medik8s.io], resources: ["*"], verbs: ["*"]}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: fenceagentsremediations.fence-agents-remediation.medik8s.io}
spec:
  group: fence-agents-remediation.medik8s.io
  names: {kind: FenceAgentsRemediation, plural: fenceagentsremediations}
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: fenceagentsremediationtemplates.fence-agents-remediation.medik8s.io}
spec:
  group: fence-agents-remediation.medik8s.io
  names: {kind: FenceAgentsRemediationTemplate, plural: fenceagentsremediationtemplates}
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
