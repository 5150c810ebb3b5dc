# The last resort: a person confirms that one node is dead for one boot.
apiVersion: guard.holdfast.dev/v1alpha1
kind: HostAttestation
metadata:
  name: node-1-burnt
spec:
  nodeName: node-1
  bootID: 2f0b7f6e-9f4e-4c55-8a8e-0d7f6f1c9e11
  reason: "Power supply burnt, both cords pulled at 14:05, ticket 4711"
  expiresInSeconds: 1800
