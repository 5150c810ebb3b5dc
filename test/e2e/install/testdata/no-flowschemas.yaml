apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-flowschemas}
spec:
  matchConstraints:
    resourceRules:
    - {apiGroups: [flowcontrol.apiserver.k8s.io], apiVersions: ["*"], resources: [flowschemas], operations: [CREATE]}
  validations:
  - {expression: "false", message: this platform takes no FlowSchemas}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-flowschemas}
spec: {policyName: no-flowschemas, validationActions: [Deny]}
