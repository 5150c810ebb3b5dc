apiVersion: guard.holdfast.dev/v1alpha1
kind: HostRemediationTemplate
metadata:
  name: holdfast
  namespace: default
spec:
  template:
    spec: {}
