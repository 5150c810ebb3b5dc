# An agent may write only the Lease of the Node that its pod runs on. The request's token names that Node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: holdfast-witness-lease
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: holdfast-witness
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      apiVersions: [v1]
      resources: [leases]
      operations: [CREATE, UPDATE]
  validations:
  - expression: >-
      'authentication.kubernetes.io/node-name' in request.userInfo.extra
      && request.userInfo.extra['authentication.kubernetes.io/node-name'].exists(n, n == request.name)
    messageExpression: >-
      'the Lease of ' + request.name + ' is written by the agent on that Node only, with the token of its pod'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: holdfast-witness-lease
spec:
  policyName: holdfast-witness-lease
  validationActions: [Deny]
