apiVersion: guard.holdfast.dev/v1alpha1
kind: HostRemediation
metadata:
  name: node-1
  namespace: default
