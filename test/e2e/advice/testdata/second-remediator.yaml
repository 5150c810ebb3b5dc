apiVersion: fence-agents-remediation.medik8s.io/v1alpha1
kind: FenceAgentsRemediationTemplate
metadata: {name: rack-a, namespace: medik8s}
spec: {template: {spec: {}}}
