# A case begins when its namespace has the ConfigMap kube-root-ca.crt. This keeps that back until the namespace is guarded.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: await-guard}
spec:
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: e2e-framework, operator: Exists}]
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], resources: [configmaps], resourceNames: [kube-root-ca.crt], operations: [CREATE]}
  validations:
  - expression: has(namespaceObject.metadata.annotations) && 'guard.holdfast.dev/claims' in namespaceObject.metadata.annotations
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: await-guard}
spec: {policyName: await-guard, validationActions: [Deny]}
