# For illustration only. The manager creates HostIncidents; the API server refuses them from other callers.
apiVersion: guard.holdfast.dev/v1alpha1
kind: HostIncident
metadata:
  name: node-1-4f2a9c31
spec:
  nodeName: node-1
  nodeUID: 7c1f6f0e-54a3-4a0e-9d55-3f6f7f5ad0c1
  bootID: 2f0b7f6e-9f4e-4c55-8a8e-0d7f6f1c9e11
  systemUUID: 4c4c4544-0042-3510-8052-b4c04f4a4e32
  episode: 1
